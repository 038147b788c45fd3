package txn

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/liveness"
	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/cleanup"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

// Registry is the part of *live.Registry that a DB uses.
type Registry interface {
	View() *live.View
	WaitRev(ctx context.Context, rev int64) (*live.View, error)
	PutLock(ctx context.Context, l live.Lock) (rev int64, err error)
	DeleteLock(ctx context.Context, id live.LockID) (rev int64, err error)
	DeleteDecision(ctx context.Context, key string) (rev int64, err error)
}

// Peers connects a DB to the DBs of other nodes. All fields are required.
type Peers struct {
	Router   *route.Router
	Registry Registry
	Manager  *manager.Client
	// Catalog returns the revision that Options.Table has reached, and that of its last change.
	Catalog func() (reached, changed int64)
	// WaitCatalog waits until Options.Table has reached a revision.
	WaitCatalog func(ctx context.Context, rev int64) error
	// Alone means that the coordinator is registered as the only one, until Share.
	Alone bool
}

// peerState is what a DB keeps in order to work with others.
type peerState struct {
	// shared is set once other coordinators may exist. Until then every group is led here.
	shared atomic.Bool
	// knownRev is the newest revision that this node knows to have been announced.
	knownRev atomic.Int64
	// safepoints is the manager's newest answer, or nil. safepoint is the lowest timestamp in it, and only rises.
	safepoints atomic.Pointer[manager.Horizon]
	safepoint  atomic.Uint64
	heartbeat  *manager.Heartbeat
	// answered is when the manager last answered a heartbeat.
	answered atomic.Pointer[time.Time]
	// freshTerms maps a group to the term in which this leader has taken a timestamp; see site.Verify.
	freshTerms sync.Map
	// knownDrops is a value of replica.Host.Drops after which this node has taken a timestamp.
	knownDrops atomic.Uint64
	// coordinators is the last result of noteCoordinators.
	coordinators atomic.Pointer[live.View]

	mu sync.Mutex
	// open has the transactions and sessions that may hold something at a group's leader. The value
	// is the Advisory of a session, and nil for a transaction.
	open map[replica.TxnID]*Advisory

	stop   context.CancelFunc
	loops  sync.WaitGroup
	remove []func() // of handlers
}

// shared reports whether other coordinators may exist, and groups may be led elsewhere.
func (db *DB) shared() bool { return db.peers.shared.Load() }

func (db *DB) self() live.Coordinator {
	return live.Coordinator{Node: db.opts.Node, Epoch: db.opts.Epoch}
}

// leader returns a group, wherever it is led.
func (db *DB) leader(id schema.GroupID) *route.Group { return db.router.Group(id) }

// Network returns a network that reaches every node, this one included.
func (db *DB) Network() wire.Network { return db.router.Network() }

// startPeers serves other nodes and starts the background work that they need.
func (db *DB) startPeers() {
	p, o := &db.peers, db.opts.Peers
	ctx, stop := context.WithCancel(db.halted)
	p.stop, p.remove = stop, slices.Concat(db.Leaders.Serve(), cleanup.Serve(db.router), []func(){
		db.Garbage.Serve(),
		db.router.Handle(remotescan.Method(methodForgotten), serveForgotten),
		db.router.Handle(remotescan.Method(methodHashKeys), db.serveHashKeys),
	})
	if o == nil {
		return
	}
	p.open, p.heartbeat = map[replica.TxnID]*Advisory{}, o.Manager.Heartbeat(db.self())
	mux := db.router.Mux()
	p.remove = append(p.remove, db.sites.Serve()...)
	p.remove = append(p.remove,
		db.router.Handle(remotescan.Method(methodChanges), db.serveChanges),
		db.router.Handle(remotescan.Method(methodChangedRows), db.serveChangedRows),
		db.validation.Serve(),
		mux.Handle(methodAwaitClaim, db.serveAwaitClaim),
		mux.Handle(methodOldestBlocker, db.serveOldestBlocker),
		mux.Handle(methodLease, db.serveLease),
		mux.Handle(methodRunning, db.serveRunning),
		manager.ServeWaits(mux, db.waitEdges, db.opts.Host.UnlockEnded),
		liveness.ServeEnded(mux, db.self(), db.isOpen, func() int64 {
			_, changed := o.Catalog()
			return changed
		}))
	stopJobs := db.Background().Start(ctx,
		background.Job{Name: "heartbeats", Class: admission.Vital, Every: manager.BeatEvery, Run: db.ifShared(func(ctx context.Context) {
			_ = db.beat(ctx, p.heartbeat.Tick) // Connected tells of lasting failures
		})},
		// Only a change of the metadata brings new work. The periodic runs repeat what has failed.
		background.Job{Name: "table_locks", Class: admission.Vital, Watch: db.watchRegistry(), Every: claimsRetry, Run: db.ifShared(db.tendClaims)},
		background.Job{Name: "remote_write_sets", Class: admission.Vital, Every: time.Second, Run: db.ifShared(func(context.Context) {
			db.buffers.EvictSiteIndexes(writebuf.SiteIndexIdle)
		})})
	p.remove = append(p.remove, stopJobs, func() { db.buffers.EvictSiteIndexes(0) })
}

// watchRegistry returns the Watch of a job that runs after each change of the registry.
func (db *DB) watchRegistry() func(context.Context) error {
	registry := db.opts.Peers.Registry
	seen := registry.View().Rev()
	return func(ctx context.Context) error {
		view, err := registry.WaitRev(ctx, seen+1)
		if err == nil {
			seen = view.Rev()
		}
		return err
	}
}

// ifShared makes a job's run of a function that has no work while this node is alone.
func (db *DB) ifShared(f func(context.Context)) func(context.Context) (bool, error) {
	return background.Do(func(ctx context.Context) {
		if !db.shared() {
			return
		}
		if now := time.Now(); db.peers.answered.Load() == nil {
			db.peers.answered.CompareAndSwap(nil, &now) // the first heartbeat gets its time too
		}
		f(ctx)
	})
}

func (p *peerState) close() {
	p.stop()
	for _, remove := range p.remove {
		remove()
	}
	p.loops.Wait()
}

// Share makes a DB that was alone work with others. It returns when no table lock is left that
// only this node knows, after which other coordinators may begin.
func (db *DB) Share(ctx context.Context) error {
	for !db.claims.stopPrivate(&db.peers.shared) {
		if err := tick.Sleep(ctx, claimsEvery); err != nil {
			return err
		}
	}
	return nil
}

// register notes that an id may hold something at a leader, until unregister.
func (db *DB) register(id replica.TxnID, a *Advisory) {
	if p := &db.peers; db.opts.Peers != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.open[id] = a
	}
}

func (db *DB) unregister(id replica.TxnID) {
	p := &db.peers
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, id)
}

func (db *DB) isOpen(id replica.TxnID) bool {
	p := &db.peers
	p.mu.Lock()
	defer p.mu.Unlock()
	_, open := p.open[id]
	return open
}

// beat reports this node's horizon to the manager and acts on the answer.
func (db *DB) beat(ctx context.Context, send func(context.Context, manager.Horizon) (manager.Beat, error)) error {
	b, err := send(ctx, db.readers.horizon())
	if err != nil {
		// The majority may have a new manager by now, which gives the same locks to others.
		if ctx.Err() == nil && !db.Connected() {
			db.loseAdvisory(math.MaxUint64)
		}
		return txnerr.FromGroup(err)
	}
	p := &db.peers
	now := time.Now()
	p.answered.Store(&now)
	db.readers.lift(b.Highest)
	// Every answer stays true, so it does no harm if a concurrent beat stores an older one.
	if old := p.safepoints.Load(); old == nil || old.All <= b.Safepoint.All {
		p.safepoints.Store(&b.Safepoint)
	}
	lowest := uint64(b.Safepoint.Of(0))
	for old := p.safepoint.Load(); old < lowest && !p.safepoint.CompareAndSwap(old, lowest); {
		old = p.safepoint.Load()
	}
	db.loseAdvisory(b.Term)
	return nil
}

// loseAdvisory ends the sessions that hold advisory locks of a term before the given one.
func (db *DB) loseAdvisory(term uint64) {
	p := &db.peers
	var lost []*Advisory
	p.mu.Lock()
	for _, a := range p.open {
		if a != nil && a.endedBefore(term) {
			lost = append(lost, a)
		}
	}
	p.mu.Unlock()
	for _, a := range lost {
		a.lost()
	}
}

// connectedFor is how long a node counts as connected after an answer from the manager. It is
// longer than an election.
const connectedFor = 4 * time.Second

// Connected reports whether the manager has answered lately, which shows that this node belongs to
// a working majority.
func (db *DB) Connected() bool {
	at := db.peers.answered.Load()
	return !db.shared() || at == nil || time.Since(*at) < connectedFor
}

// horizon returns the timestamp below which no transaction of any node reads or inserts.
func (db *DB) horizon() schema.Timestamp { return max(db.tableHorizon().Of(0), db.Safepoint()) }

// tableHorizon is horizon for each table. The caller does not change the result's map.
func (db *DB) tableHorizon() manager.Horizon {
	// Another coordinator begins only after shared is set, and so above the local horizon read here.
	if local := db.readers.horizon(); !db.shared() {
		return local
	}
	if h := db.peers.safepoints.Load(); h != nil {
		return *h
	}
	return manager.Horizon{}
}

// announce returns when every later timestamp comes with a revision of at least rev.
func (db *DB) announce(ctx context.Context, rev int64) error {
	if err := db.opts.Oracle.Announce(ctx, rev); err != nil {
		return txnerr.FromGroup(err)
	}
	db.noteRev(rev)
	return nil
}

func (db *DB) noteRev(rev int64) {
	known := &db.peers.knownRev
	for old := known.Load(); old < rev && !known.CompareAndSwap(old, rev); {
		old = known.Load()
	}
}

// neededRev returns a revision that another node must have reached before it acts for this one.
func (db *DB) neededRev() int64 {
	rev := db.peers.knownRev.Load()
	if p := db.opts.Peers; p != nil {
		_, changed := p.Catalog()
		rev = max(rev, changed)
	}
	return rev
}

var errBehind = fmt.Errorf("%w: this node's copy of the metadata is out of date", ErrNoGroup)

// awaitViews waits until the shards, the catalog and the table locks have reached a revision, and
// returns the view of the shards.
func (db *DB) awaitViews(ctx context.Context, rev int64) (v *cluster.View, err error) {
	v, p := db.opts.Cluster.View(), db.opts.Peers
	// In a cluster the catalog and the table locks have their own watches, which may lag behind that of
	// the shards.
	if v.Rev() >= rev && (!db.shared() || db.viewsReached(v.Rev())) {
		return v, nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, route.RetryFor, errBehind)
	defer cancel()
	if v, err = db.opts.Cluster.WaitRev(ctx, rev); err != nil || !db.shared() {
		return v, err
	}
	registry, err := p.Registry.WaitRev(ctx, v.Rev())
	if err != nil {
		return nil, err
	}
	// The catalog must not lag behind the others. A table's shards and its lock go after its
	// descriptor has changed, and a statement must not see the former without the latter.
	if err := p.WaitCatalog(ctx, max(v.Rev(), registry.ChangedRev())); err != nil {
		return nil, err
	}
	// A writer that has waited for the lock of a move must find the shards in their new group.
	if _, err := db.opts.Cluster.WaitRev(ctx, registry.ChangedRev()); err != nil {
		return nil, err
	}
	db.applyClaims(registry)
	return v, nil
}

func (db *DB) viewsReached(rev int64) bool {
	registry := db.opts.Peers.Registry.View()
	catalog, _ := db.opts.Peers.Catalog()
	return min(registry.Rev(), catalog) >= rev && db.tables.AppliedRev() >= registry.ChangedRev()
}

// Sync returns when this node knows every change of the catalog that any node has acknowledged.
// Statement does the same. It costs nothing on a single node.
func (db *DB) Sync(ctx context.Context) error {
	if !db.shared() {
		return nil
	}
	_, _, err := db.stamp(ctx, 1)
	return err
}

// eachNode calls a method on every node that has a coordinator, concurrently.
func (db *DB) eachNode(ctx context.Context, method string, request []byte) error {
	nodes := db.opts.Peers.Registry.View().Coordinators()
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, c := range nodes {
		all.Go(func() {
			// A node that is down has nothing to do now, and catches up by itself.
			if _, err := db.Network().Call(ctx, c.Node, method, request); err != nil && !Misrouted(err) {
				errs[i] = Errors().Decode(err)
			}
		})
	}
	all.Wait()
	return errors.Join(append(errs, context.Cause(ctx))...)
}
