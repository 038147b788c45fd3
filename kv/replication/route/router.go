package route

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/batch"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

const (
	// RetryFor is how long a caller looks for a leader. It covers an election and a repeated one.
	RetryFor = 5 * time.Second
	// minPause and maxPause bound the pause between two attempts.
	minPause, maxPause = 2 * time.Millisecond, 100 * time.Millisecond
	// watchEvery is how often an unanswered call checks whether the leader has changed, and bounds
	// how long the replicas are waited for when they are asked.
	watchEvery = 300 * time.Millisecond
)

// Options configures a Router. Only Host is required; without the others, every group must be led
// on this node.
type Options struct {
	Host *replica.Host
	Self schema.NodeID
	// Network reaches other nodes, and Mux receives their calls.
	Network wire.Network
	Mux     *wire.Mux
	// Replicas returns the nodes that have a replica of a group, according to the metadata.
	Replicas func(schema.GroupID) []schema.NodeID
	// Banned reports whether a node must not be taken for a leader. Default: none is banned.
	Banned func(schema.NodeID) bool
	// MayBundle reports whether all nodes serve bundles (cluster.LevelBundles). Default: they do not.
	MayBundle func() bool
}

// Router finds the leaders of groups. It is safe for concurrent use.
type Router struct {
	opts    Options
	network wire.Network // reaches this node too
	groups  sync.Map     // schema.GroupID → *Group
	remove  []func()     // of the handlers in opts.Mux
	// handlers maps the name of each Method to its wire.Handler.
	handlers sync.Map
	// deciding maps a replica.TxnID to its *replica.DecideRequest while the anchor may call back.
	deciding sync.Map
}

// New returns a router that serves the groups of this node to others until Close.
func New(o Options) *Router {
	if o.Mux == nil {
		o.Mux = new(wire.Mux)
	}
	if o.Banned == nil {
		o.Banned = func(schema.NodeID) bool { return false }
	}
	r := &Router{opts: o, network: wire.WithSelf(o.Self, o.Mux, o.Network)}
	r.serve()
	return r
}

// Close stops serving other nodes, and waits for their running calls.
func (r *Router) Close() {
	for _, remove := range r.remove {
		remove()
	}
}

// Self returns this node.
func (r *Router) Self() schema.NodeID { return r.opts.Self }

// Network returns a network that reaches every node, this one included.
func (r *Router) Network() wire.Network { return r.network }

// Mux returns the handlers of this node.
func (r *Router) Mux() *wire.Mux { return r.opts.Mux }

// Group returns the handle of a group. It is the same pointer every time.
func (r *Router) Group(id schema.GroupID) *Group {
	g, ok := r.groups.Load(id)
	if !ok {
		g, _ = r.groups.LoadOrStore(id, &Group{router: r, id: id, asking: make(chan struct{}, 1)})
	}
	return g.(*Group) //nolint:errcheck // the map holds only *Group
}

// Groups returns the handles of some groups.
func (r *Router) Groups(ids []schema.GroupID) []*Group {
	groups := make([]*Group, len(ids))
	for i, id := range ids {
		groups[i] = r.Group(id)
	}
	return groups
}

// Participant is Group in the form that replica.Options takes.
func (r *Router) Participant(id schema.GroupID) replica.Participant { return r.Group(id) }

// Group is a replication group, wherever it is led. It is safe for concurrent use.
type Group struct {
	router *Router
	id     schema.GroupID
	hint   atomic.Pointer[leadership] // what other nodes have said last
	// asking holds a token while the replicas are being asked, and guards askedAt.
	asking  chan struct{}
	askedAt time.Time
	// isSilent says that the last check of references has had no answer, and isProbing that another is under way.
	isSilent, isProbing atomic.Bool
	marks               batch.Queue[markBatch]
}

// leadership names the leader of a term. The zero value means that none is known.
type leadership struct {
	node schema.NodeID
	term uint64
}

// ID returns the group's id.
func (g *Group) ID() schema.GroupID { return g.id }

// Local returns the replica on this node if operations should go to it, and otherwise nil.
func (g *Group) Local() *replica.Group {
	local := g.router.opts.Host.Group(g.id)
	if local == nil || local.Serving() == 0 && g.router.opts.Network != nil && !local.Sole() {
		return nil
	}
	return local
}

// localLeadership returns what the replica on this node knows.
func (g *Group) localLeadership() leadership {
	if local := g.router.opts.Host.Group(g.id); local != nil && local.Leader() != 0 {
		return leadership{schema.ReplicaNode(local.Leader()), local.Witness().Term}
	}
	return leadership{}
}

// known returns the newest leader that this node has heard of.
func (g *Group) known() leadership {
	best := g.localLeadership()
	if hint := g.hint.Load(); hint != nil && hint.term > best.term {
		best = *hint
	}
	if g.router.opts.Banned(best.node) {
		return leadership{term: best.term}
	}
	return best
}

// Leader returns the node that probably leads the group. It fails if no replica knows a leader.
func (g *Group) Leader(ctx context.Context) (schema.NodeID, error) {
	if g.Local() != nil {
		return g.router.opts.Self, nil
	}
	if g.known().node == 0 {
		g.Refresh(ctx)
	}
	if node := g.known().node; node != 0 {
		return node, nil
	}
	return 0, fmt.Errorf("%w: group %d has no leader", replica.ErrNotLeader, g.id)
}

// Refresh asks the group's replicas who leads it. Concurrent callers share one round of questions.
func (g *Group) Refresh(ctx context.Context) {
	o := &g.router.opts
	if o.Network == nil {
		return
	}
	called := time.Now()
	select {
	case g.asking <- struct{}{}:
		defer func() { <-g.asking }()
	case <-ctx.Done():
		return
	}
	if g.askedAt.After(called) {
		return
	}
	defer func() { g.askedAt = time.Now() }()
	ctx, cancel := context.WithTimeout(ctx, watchEvery)
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()
	nodes := o.Replicas(g.id)
	answers := make(chan leadership, len(nodes))
	for _, node := range nodes {
		all.Go(func() { answers <- g.ask(ctx, node) })
	}
	before := g.known()
	for range nodes {
		// News from one replica is enough. Waiting for all would mean waiting for a frozen one.
		if a := <-answers; a.node != 0 && a.term > before.term {
			g.hint.Store(&a)
			return
		}
	}
}

func (g *Group) ask(ctx context.Context, node schema.NodeID) leadership {
	var w wire.Writer
	w.Uint(uint64(g.id))
	response, err := g.router.network.Call(ctx, node, methodLeader, w.B)
	r := wire.NewReader(response)
	l := leadership{schema.NodeID(r.Uint()), r.Uint()}
	if err != nil || r.Done() != nil {
		return leadership{}
	}
	return l
}

// errDeposed cancels a call to a node that no longer leads.
var errDeposed = errors.New("another node leads the group now")

// Watch calls cancel if another node than the given one turns out to lead the group. The returned
// function stops watching.
func (g *Group) Watch(ctx context.Context, node schema.NodeID, cancel context.CancelCauseFunc) (stop func()) {
	w := new(Watcher)
	w.Start(ctx, g, node, cancel)
	return w.Stop
}

// Watcher is the state of Group.Watch. A caller saves allocations by making it a field of a struct.
type Watcher struct {
	mu    sync.Mutex
	timer *time.Timer // nil after Stop
}

// Start is Group.Watch. It must be called only once.
func (w *Watcher) Start(ctx context.Context, g *Group, node schema.NodeID, cancel context.CancelCauseFunc) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(watchEvery, func() {
		g.Refresh(ctx)
		w.mu.Lock()
		defer w.mu.Unlock()
		switch leader := g.known().node; {
		case w.timer == nil || ctx.Err() != nil:
		case leader != 0 && leader != node:
			cancel(errDeposed)
		default:
			w.timer.Reset(watchEvery)
		}
	})
}

// Stop ends the watch.
func (w *Watcher) Stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer.Stop()
	w.timer = nil
}

// Backoff paces the attempts to reach a leader. The zero value is ready to use.
type Backoff struct {
	deadline time.Time
	pause    time.Duration
}

// Wait pauses after a failed attempt, and reports whether another one should follow.
func (b *Backoff) Wait(ctx context.Context) bool {
	if b.pause == 0 {
		b.deadline, b.pause = time.Now().Add(RetryFor), minPause
		return ctx.Err() == nil // the first failure usually comes with news of the leader
	}
	if time.Now().After(b.deadline) {
		return false
	}
	pause := b.pause
	b.pause = min(2*pause, maxPause)
	return tick.Sleep(ctx, pause) == nil
}
