package manager

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/live"
)

const (
	methodWaits    = "node.waits"
	methodDeadlock = "manager.deadlock"
	// gatherTimeout bounds the wait for a node's edges. A cycle through a silent node is missed
	// until that node answers, or its locks are released.
	gatherTimeout = 500 * time.Millisecond
	// victimGrace is how long a victim's waits are ignored, because it has yet to hear the verdict.
	// Without it, every member of a cycle that asks at the same time would give up.
	victimGrace = 500 * time.Millisecond
)

// Edge is a wait for a row lock or a table lock.
type Edge struct {
	replica.WaitEdge
	// For is the cluster-wide table lock that the waiter wants, and Behind the one that blocks it.
	// Each is the revision of its request, or 0 if the lock is of another kind.
	For, Behind int64
}

// ServeWaits lets the manager read the waits of this node, until remove is called. Before a reading
// that is to confirm a cycle, it calls unlockEnded, which is replica.Host.UnlockEnded.
func ServeWaits(mux *wire.Mux, edges func() []Edge, unlockEnded func(context.Context)) (remove func()) {
	return mux.Handle(methodWaits, func(ctx context.Context, request []byte) ([]byte, error) {
		if len(request) > 0 {
			unlockEnded(ctx)
		}
		var w wire.Writer
		wire.WriteList(&w, edges(), func(e Edge) {
			w.Uint(uint64(e.Waiter))
			w.Uint(uint64(e.Blocker))
			w.Bool(e.Queued)
			w.Int(e.For)
			w.Int(e.Behind)
		})
		return w.B, nil
	})
}

// gather returns the waits of all nodes that answer in time. With confirm, the nodes first release
// the locks of ended transactions.
func gather(ctx context.Context, router *route.Router, v *live.View, confirm bool) []Edge {
	var request []byte
	if confirm {
		request = []byte{1} // nodes of earlier releases ignore the request
	}
	ctx, cancel := context.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	edges := make([][]Edge, len(v.Coordinators()))
	var all sync.WaitGroup
	for i, c := range v.Coordinators() {
		all.Go(func() {
			response, err := router.Network().Call(ctx, c.Node, methodWaits, request)
			r := wire.NewReader(response)
			session := func() replica.SessionID { return replica.SessionID(r.Uint()) }
			list := wire.ReadList(r, func() Edge {
				return Edge{replica.WaitEdge{Waiter: session(), Blocker: session(), Queued: r.Bool()}, r.Int(), r.Int()}
			})
			if err == nil && r.Done() == nil {
				edges[i] = list
			}
		})
	}
	all.Wait()
	return slices.Concat(edges...)
}

// Waits returns the waits of all nodes that answer in time.
func (c *Client) Waits(ctx context.Context) []Edge {
	return gather(ctx, c.router, c.registry.View(), false)
}

// Deadlock implements replica.Options.Deadlock. For a session that waits for a cluster-wide table
// lock, yield means that it should withdraw its request for a moment. If the manager cannot be
// reached there is no verdict, and the waiter asks again later.
func (c *Client) Deadlock(ctx context.Context, waiter replica.SessionID) (yield bool, err error) {
	if len(c.registry.View().Coordinators()) == 1 && c.registry.View().Alone() {
		return false, nil
	}
	if !c.suspects.includes(ctx, waiter) {
		return false, nil
	}
	err = c.system.Call(ctx, route.Reading(methodDeadlock),
		func(w *wire.Writer) { w.Uint(uint64(waiter)) },
		func(r *wire.Reader) { yield = r.Bool() })
	if deadlock, ok := errors.AsType[*replica.DeadlockError](err); ok {
		return false, deadlock
	}
	return yield, nil
}

// detector searches for cycles, one search at a time.
type detector struct {
	gather func(ctx context.Context, confirm bool) []Edge

	turn       chan struct{} // holds a token during a search, and guards the fields below
	graph      graph
	gatheredAt time.Time // when the gathering of graph began
	victims    map[replica.SessionID]time.Time
}

func (d *detector) init(gather func(ctx context.Context, confirm bool) []Edge) {
	d.gather, d.turn, d.victims = gather, make(chan struct{}, 1), map[replica.SessionID]time.Time{}
}

func (d *detector) serve(ctx context.Context, _ *replica.Group, in *wire.Reader, out *wire.Writer) error {
	waiter := replica.SessionID(in.Uint())
	if err := in.Done(); err != nil {
		return err
	}
	yield, err := d.search(ctx, waiter)
	out.Bool(yield)
	return err
}

func (d *detector) search(ctx context.Context, waiter replica.SessionID) (yield bool, err error) {
	asked := time.Now()
	select {
	case d.turn <- struct{}{}:
		defer func() { <-d.turn }()
	case <-ctx.Done():
		return false, context.Cause(ctx)
	}
	// Waiters that asked during one gathering share the next.
	if !d.gatheredAt.After(asked) {
		began := time.Now()
		edges := d.gather(ctx, false)
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		d.graph, d.gatheredAt = newGraph(edges), began
	}
	maps.DeleteFunc(d.victims, func(_ replica.SessionID, at time.Time) bool { return time.Since(at) > victimGrace })
	if d.graph.cycle(waiter, true, d.victims) == nil {
		return false, nil
	}
	// The nodes were read at different moments. Edges that are in two readings existed together
	// between them, so only those count.
	first := d.graph
	stable := newGraph(slices.DeleteFunc(d.gather(ctx, true), func(e Edge) bool { return !slices.Contains(first.from[e.Waiter], e) }))
	if cycle := stable.cycle(waiter, false, d.victims); cycle != nil {
		d.victims[waiter] = time.Now()
		e := &replica.DeadlockError{}
		for _, edge := range cycle {
			if edge.Waiter < 1<<63 || edge.Waiter == waiter { // others stand for a session's transaction
				e.Circle = append(e.Circle, edge.Waiter)
			}
		}
		e.Circle = append(e.Circle, waiter)
		return false, e
	}
	cycle := stable.cycle(waiter, true, d.victims)
	return cycle != nil && (cycle[0].Queued || stable.pending[cycle[len(cycle)-1].Behind]), nil
}

// graph is a set of waits.
type graph struct {
	from map[replica.SessionID][]Edge
	// pending has the requests for table locks that have not been granted on every node.
	pending map[int64]bool
}

func newGraph(edges []Edge) graph {
	g := graph{map[replica.SessionID][]Edge{}, map[int64]bool{}}
	for _, e := range edges {
		g.from[e.Waiter] = append(g.from[e.Waiter], e)
		if e.For != 0 {
			g.pending[e.For] = true
		}
	}
	return g
}

// cycle returns a cycle that starts and ends at a session, or nil. Unless soft is set, it ignores
// waits behind somebody who is only waiting too, since reordering the queue would end those.
func (g graph) cycle(start replica.SessionID, soft bool, ignored map[replica.SessionID]time.Time) []Edge {
	// Breadth-first search; cameBy has the edge by which each session was reached.
	cameBy := map[replica.SessionID]Edge{}
	for queue := []replica.SessionID{start}; len(queue) > 0; queue = queue[1:] {
		if _, skip := ignored[queue[0]]; skip {
			continue
		}
		for _, e := range g.from[queue[0]] {
			if _, seen := cameBy[e.Blocker]; seen || !soft && (e.Queued || g.pending[e.Behind]) {
				continue
			}
			if e.Blocker != start {
				cameBy[e.Blocker] = e
				queue = append(queue, e.Blocker)
				continue
			}
			cycle := []Edge{e}
			for e.Waiter != start {
				e = cameBy[e.Waiter]
				cycle = append(cycle, e)
			}
			slices.Reverse(cycle)
			return cycle
		}
	}
	return nil
}
