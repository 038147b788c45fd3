package sim

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/schema"
)

// This file simulates the connections that carry calls: those between nodes, and those from a node
// to etcd. Like a real connection, they deliver a request at most once. A request arrives twice when
// the caller repeats it after a broken connection, and the first copy may then be the later one.

// brokenAfter is how long a caller waits on a connection that is cut before it gives up.
const brokenAfter = time.Second

var errReset = fmt.Errorf("%w: simulated", wire.ErrBroken)

// unluckyMethods are the methods of which a world picks one to fail far more often than the others.
// Some rules matter only if one kind of request is late at just the right moment.
var unluckyMethods = []string{
	"group.stage", "group.stage", "group.unlock", "group.unlock", "group.lock", "site.lock-row", "group.commit",
	"group.prepare", "group.decide", "group.resolve", "group.confirm", "manager.beat", forwardMethod, "",
}

// trip is what happens to one call.
type trip struct {
	// there and back are the delays of the request and of the response.
	there, back time.Duration
	// reset means that the caller sees the connection break at once. The request still arrives,
	// unless it is lost.
	reset, lost bool
}

// plan chooses the faults of a call, and takes the call into counts.Trace.
func (n *network) plan(from, to schema.NodeID, method string) (t trip) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mix(uint64(time.Now().UnixNano()), uint64(from), uint64(to), xxhash.Sum64String(method))
	n.n.Calls++
	t.there, t.back = time.Millisecond, time.Millisecond
	if method == n.delayed {
		n.delayed, t.reset, t.there = "", true, lateBy
	}
	if from == n.slowAsker && strings.HasPrefix(method, "oracle.") {
		n.slowAsker, t.there = 0, lateBy/2
	}
	if n.fair {
		return t
	}
	upTo := func(ms int) time.Duration { return time.Duration(n.rng.IntN(ms)) * time.Millisecond }
	odds := 200
	if method == n.unlucky || strings.HasPrefix(method, "move.") {
		odds = 12
	}
	switch n.rng.IntN(odds) {
	case 0:
		t.reset, t.lost = true, true
	case 1:
		t.reset = true
	case 2, 3:
		t.reset, t.there = true, upTo(400)
	case 4:
		t.there += upTo(200)
	case 5:
		t.back += upTo(200)
	}
	if t.reset {
		n.n.Broken++
	}
	return t
}

// lateBy is the delay of a call that delayNext has chosen.
const lateBy = 200 * time.Millisecond

// delayNext breaks the next call of a method, and lets its request arrive late.
func (n *network) delayNext(method string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delayed = method
}

// delayTimestamp slows a node's next call of the oracle, without breaking it.
func (n *network) delayTimestamp(from schema.NodeID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.slowAsker = from
}

// passes reports whether a message gets from one node to another now. Node 0 is etcd.
func (n *network) passes(from, to schema.NodeID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.deaf[from]&1 == 0 && n.deaf[to]&2 == 0
}

// sleep waits, and returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// link is the connections of one boot of a node. It implements wire.Network and etcd.Link.
type link struct {
	*network
	from *boot
}

// exchange runs serve at another node, and returns nil when its answer has come back. serve
// returns false if the node has crashed meanwhile. After an error, serve may still run.
func (l link) exchange(ctx context.Context, to schema.NodeID, method string, serve func(context.Context) bool) error {
	if l.from.dead.Load() {
		sleep(ctx, 10*time.Millisecond) // or its retries would keep time from passing
		return errReset
	}
	method = strings.TrimSuffix(method, route.BundleSuffix) // a bundle gets the faults of its calls
	if p := l.paused.Load(); p != nil && p.method == method && l.paused.CompareAndSwap(p, nil) {
		p.run()
	}
	t := l.plan(l.from.id, to, method)
	// The handler hears only after a while that the caller has gone.
	handler, cancel := context.WithCancel(l.open)
	done := make(chan error, 1)
	l.calls.Go(func() {
		defer cancel()
		time.Sleep(t.there)
		arrived := !t.lost && l.passes(l.from.id, to)
		answered := arrived && serve(handler)
		time.Sleep(t.back)
		switch {
		case !arrived || !l.passes(to, l.from.id):
			sleep(handler, brokenAfter)
			done <- errReset
		case !answered || l.from.dead.Load():
			done <- errReset
		default:
			done <- nil
		}
	})
	if t.reset {
		time.AfterFunc(t.there+100*time.Millisecond, cancel)
		time.Sleep(2 * time.Millisecond)
		return errReset
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		time.AfterFunc(t.there+t.back, cancel)
		return wire.Broken(ctx)
	}
}

// peers is a link as wire.Network.
type peers struct{ link }

// to returns a network that reaches the handlers of a boot without faults.
func to(b *boot) wire.Loopback {
	return func(schema.NodeID) *wire.Mux {
		if b == nil {
			return nil // the node is down, and refuses connections
		}
		return &b.mux
	}
}

func (p peers) Call(ctx context.Context, node schema.NodeID, method string, request []byte) ([]byte, error) {
	request = bytes.Clone(request)
	var response []byte
	var failure error
	if err := p.exchange(ctx, node, method, func(ctx context.Context) bool {
		b := p.w.node(node).up()
		response, failure = to(b).Call(ctx, node, method, request)
		return b == nil || !b.dead.Load()
	}); err != nil {
		return nil, err
	}
	return response, failure
}

func (p peers) Stream(ctx context.Context, node schema.NodeID, method string, request []byte) (wire.Stream, error) {
	// Other streams only read, so a request that arrives after its caller has gone has no effect.
	request = bytes.Clone(request)
	var hasFailed atomic.Bool
	if err := p.exchange(ctx, node, method, func(ctx context.Context) bool {
		if b := p.w.node(node).up(); b != nil && method == forwardMethod && hasFailed.Load() {
			_, _ = b.mux.Serve(ctx, method, request, deafPipe{}, func() {})
		}
		return true
	}); err != nil {
		hasFailed.Store(true)
		return nil, err
	}
	b := p.w.node(node).up()
	s, err := to(b).Stream(ctx, node, method, request)
	if err != nil {
		return nil, err
	}
	return &stream{Stream: s, ctx: ctx, method: method, link: p.link, site: b}, nil
}

// forwardMethod is the only stream that writes.
const forwardMethod = "forward.run"

// deafPipe belongs to a handler that does not know yet that its caller has gone.
type deafPipe struct{}

func (deafPipe) Send([]byte) error     { return nil }
func (deafPipe) Recv() ([]byte, error) { return nil, errReset }

// stream is a stream that may break before any of its messages, or before its end.
type stream struct {
	wire.Stream
	ctx    context.Context
	method string
	link   link
	site   *boot
}

func (s *stream) Recv() ([]byte, error) {
	message, err := s.Stream.Recv()
	l := s.link
	if s.method == forwardMethod {
		if hook := l.beforeReply.Swap(nil); hook != nil {
			if (*hook)(); s.ctx.Err() != nil { // the end of a real stream drops the messages on their way
				return nil, wire.Broken(s.ctx)
			}
		}
	}
	if s.site.dead.Load() || l.from.dead.Load() || !l.passes(s.site.id, l.from.id) || l.chance(100) {
		return nil, errReset
	}
	return message, err
}

// etcdLink is a link as etcd.Link.
type etcdLink struct{ link }

func (l etcdLink) Call(ctx context.Context, apply func()) error {
	if !l.from.started.Load() {
		apply() // a node that cannot reach etcd would only start later
		return nil
	}
	return l.exchange(ctx, 0, "etcd", func(context.Context) bool { apply(); return true })
}

func (l etcdLink) AwaitEvents(ctx context.Context) {
	if !l.from.started.Load() {
		return
	}
	delay := time.Millisecond
	if l.chance(10) {
		delay = time.Duration(l.pick(100)) * time.Millisecond
	}
	for sleep(ctx, delay) && (!l.passes(0, l.from.id) || l.isStalled(l.from.id)) {
		delay = 20 * time.Millisecond
	}
}

// perfectLink is an etcd.Link without faults or delays.
type perfectLink struct{}

func (perfectLink) Call(_ context.Context, apply func()) error { apply(); return nil }
func (perfectLink) AwaitEvents(context.Context)                {}
