package route

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// This file lets the calls that one step of a transaction makes to the groups of one node travel as
// one request, a bundle. The node runs them concurrently, and answers each with its own result.

const (
	// BundleSuffix turns the name of a method into that of a bundle of its calls.
	BundleSuffix = ".bundle"
	// methodMixed has bundles whose calls each begin with the name of their method.
	methodMixed = "group.mixed"
	// maxConcurrent bounds the groups that ForEach works on at a time.
	maxConcurrent = 64
	// maxBundled bounds the calls of a bundle, so that their answers fit into wire.MaxMessage.
	maxBundled = 16
	// maxBundledBytes is the size above which a request travels alone, because it would delay the others.
	maxBundledBytes = 64 << 10
	// gatherFor is how long a call waits for the rest of its bundle. That matters only if a group's
	// leader has just changed, and its call is therefore late or never comes.
	gatherFor = 50 * time.Millisecond
)

// ForEach calls f concurrently for each of the groups. The first error cancels the others, and is returned.
//
// The first remote call that f makes to its group joins the bundle of the leader's node, so f should
// make it promptly. Its answer comes with the slowest of that bundle. Repetitions travel alone.
func ForEach(ctx context.Context, groups []*Group, f func(ctx context.Context, i int) error) error {
	if len(groups) == 0 {
		return nil
	}
	if len(groups) == 1 {
		return f(ctx, 0)
	}
	var senders sync.WaitGroup
	defer senders.Wait()
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(maxConcurrent)
	router := groups[0].router
	byNode := router.splitByLeader(groups)
	// The other nodes come first, because their answers take longest.
	for _, node := range slices.Backward(slices.Sorted(maps.Keys(byNode))) {
		for members := range slices.Chunk(byNode[node], maxBundled) {
			if node == 0 || len(members) == 1 {
				for _, i := range members {
					all.Go(func() error { return f(ctx, i) })
				}
				continue
			}
			b := &bundle{network: router.network, node: node, calls: make(chan *bundledCall, len(members))}
			senders.Go(func() { b.gather(ctx) })
			for _, i := range members {
				all.Go(func() error {
					s := &seat{group: groups[i], bundle: b}
					defer s.take(nil)
					return f(context.WithValue(ctx, seatKey{}, s), i)
				})
			}
		}
	}
	return all.Wait()
}

// ForAll is ForEach for steps that must reach every group, whatever becomes of the others. It returns
// the error of each group.
func ForAll(ctx context.Context, groups []*Group, f func(ctx context.Context, i int) error) []error {
	errs := make([]error, len(groups))
	_ = ForEach(ctx, groups, func(ctx context.Context, i int) error {
		errs[i] = f(ctx, i)
		return nil
	})
	return errs
}

// splitByLeader returns the positions of the groups that each other node is believed to lead. Node 0
// has those whose calls cannot be bundled.
func (r *Router) splitByLeader(groups []*Group) map[schema.NodeID][]int {
	mayBundle := r.opts.MayBundle != nil && r.opts.MayBundle()
	byNode := map[schema.NodeID][]int{}
	for i, g := range groups {
		var node schema.NodeID
		if mayBundle && g.Local() == nil {
			node = g.known().node
		}
		byNode[node] = append(byNode[node], i)
	}
	return byNode
}

// bundle collects the calls for one node.
type bundle struct {
	network wire.Network
	node    schema.NodeID
	// calls has room for one value from each seat. A seat that makes no call sends nil.
	calls chan *bundledCall
}

type bundledCall struct {
	method  string
	request []byte
	// answer has room for its one value, because the caller may have given up.
	answer chan callResult
}

type callResult struct {
	response []byte
	err      error
}

// seat is the place of one group's call in a bundle.
type seat struct {
	group   *Group
	bundle  *bundle
	isTaken atomic.Bool
}

type seatKey struct{}

// take puts a call into the bundle, or gives the seat up if the call is nil. It reports whether the seat was free.
func (s *seat) take(c *bundledCall) bool {
	if s.isTaken.Swap(true) {
		return false
	}
	s.bundle.calls <- c
	return true
}

// send is wire.Network.Call, through a bundle if the context has a seat for the call.
func (g *Group) send(ctx context.Context, node schema.NodeID, method string, request []byte) ([]byte, error) {
	if s, ok := ctx.Value(seatKey{}).(*seat); ok && s.group == g {
		c := &bundledCall{method, request, make(chan callResult, 1)}
		if node != s.bundle.node || len(request) > maxBundledBytes {
			s.take(nil)
		} else if s.take(c) {
			select {
			case a := <-c.answer:
				return a.response, a.err
			case <-ctx.Done(): // the bundle goes on for the other groups
				return nil, wire.Broken(ctx)
			}
		}
	}
	return g.router.network.Call(ctx, node, method, request)
}

// gather sends the calls once all seats are taken, and returns when they are answered.
func (b *bundle) gather(ctx context.Context) {
	var senders sync.WaitGroup
	defer senders.Wait()
	timer := time.NewTimer(gatherFor)
	defer timer.Stop()
	var waiting []*bundledCall
	flush := func() {
		if calls := waiting; len(calls) > 0 {
			senders.Go(func() { b.send(ctx, calls) })
		}
		waiting = nil
	}
	for free := cap(b.calls); free > 0; {
		select {
		case c := <-b.calls:
			if free--; c == nil {
				continue
			}
			waiting = append(waiting, c)
			timer.Reset(gatherFor)
		case <-timer.C:
			flush()
		}
	}
	if len(waiting) > 0 {
		b.send(ctx, waiting)
	}
}

// send makes some calls in one request. If that request fails, each of them does.
func (b *bundle) send(ctx context.Context, calls []*bundledCall) {
	if c := calls[0]; len(calls) == 1 {
		response, err := b.network.Call(ctx, b.node, c.method, c.request)
		c.answer <- callResult{response, err}
		return
	}
	var request wire.Writer
	method := calls[0].method
	if slices.ContainsFunc(calls, func(c *bundledCall) bool { return c.method != method }) {
		method = methodMixed
	}
	wire.WriteList(&request, calls, func(c *bundledCall) {
		var named wire.Writer
		if method != methodMixed {
			named.B = c.request
		} else {
			named.String(c.method)
			named.Raw(c.request)
		}
		request.Bytes(named.B)
	})
	response, err := b.network.Call(ctx, b.node, method+BundleSuffix, request.B)
	var results []callResult
	if err == nil {
		results, err = readResults(response, len(calls))
	}
	for i, c := range calls {
		if err != nil {
			c.answer <- callResult{err: err}
		} else {
			c.answer <- results[i]
		}
	}
}

// serveNamed serves one call of a bundle of methodMixed.
func (r *Router) serveNamed(ctx context.Context, message []byte) ([]byte, error) {
	in := wire.NewReader(message)
	serve, _ := r.handlers.Load(in.String())
	if h, ok := serve.(wire.Handler); ok {
		return h(ctx, in.Rest())
	}
	return nil, Errors().Encode(replica.ErrNotLeader) // this node is starting or stopping
}

// serveBundle returns the handler for bundles of the calls that h serves.
func serveBundle(h wire.Handler) wire.Handler {
	return func(ctx context.Context, message []byte) ([]byte, error) {
		in := wire.NewReader(message)
		requests := wire.ReadList(in, in.Bytes)
		if err := in.Done(); err != nil {
			return nil, err
		}
		if len(requests) == 0 || len(requests) > maxBundled {
			return nil, wire.ErrCorrupt
		}
		results := make([]callResult, len(requests))
		run := func(i int) { results[i].response, results[i].err = h(ctx, requests[i]) }
		var all sync.WaitGroup
		for i := 1; i < len(requests); i++ {
			all.Go(func() { run(i) })
		}
		run(0)
		all.Wait()
		if ctx.Err() != nil {
			// An error may stem from the cancellation, and must not pass for a refusal. The transport
			// reports a broken call instead.
			return nil, ctx.Err()
		}
		return writeResults(results), nil
	}
}

func writeResults(results []callResult) []byte {
	var w wire.Writer
	for _, r := range results {
		if w.Bool(r.err == nil); r.err == nil {
			w.Bytes(r.response)
		} else {
			failure := wire.FailureOf(r.err)
			w.String(failure.Text)
			w.Bytes(failure.Data)
		}
	}
	return w.B
}

func readResults(message []byte, count int) ([]callResult, error) {
	r := wire.NewReader(message)
	results := make([]callResult, count)
	for i := range results {
		if r.Bool() {
			results[i].response = r.Bytes()
		} else {
			results[i].err = &wire.Failure{Text: r.String(), Data: r.Bytes()}
		}
	}
	if err := r.Done(); err != nil {
		return nil, fmt.Errorf("%w: the answer to a bundle: %w", wire.ErrBroken, err)
	}
	return results, nil
}
