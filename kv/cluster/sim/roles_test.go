package sim

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/cluster/balancer"
	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/cluster/heal"
	"github.com/dejaq/fasti/kv/cluster/move"
	"github.com/dejaq/fasti/kv/cluster/rescue"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/liveness"
	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

// This file connects the packages of a cluster's node in the way of package server/node, which
// cannot run here because it opens sockets and files.

// pollEvery is how often a node checks whether it has to start or stop a role.
const pollEvery = 50 * time.Millisecond

// zombieFor is how long a coordinator serves on after its death if world.zombies is set.
const zombieFor = 1500 * time.Millisecond

var discard = slog.New(slog.DiscardHandler)

// roles is what one boot of a node runs above its replicas: the balancer's agent, a coordinator,
// and the manager while the node leads the system group.
type roles struct {
	w *world
	b *boot

	store    *etcd.Store
	cluster  *cluster.Cluster
	catalog  *catalog.Catalog
	registry *live.Registry

	// ready is closed when the next four fields are set. The replicas start earlier.
	ready   chan struct{}
	router  *route.Router
	oracle  *route.Oracle
	judge   *liveness.Judge
	manager *manager.Client

	healer  *heal.Healer
	rescues *rescue.Service
	feeds   *feed.Service
	agent   *balancer.Agent
	stop    context.CancelFunc
	loops   sync.WaitGroup

	mu          sync.Mutex
	coordinator *coordinator // nil while there is none
}

// coordinator is one life of a node's coordinator.
type coordinator struct {
	live.Coordinator
	db    *txn.DB
	mover *move.Mover
	feeds *feed.Service
	// ctx ends when the node closes the coordinator's sessions, which users counts.
	ctx   context.Context
	users sync.WaitGroup
}

// openRoles connects a boot to the metadata, and completes the options of its replicas.
func (w *world) openRoles(b *boot, o *replica.Options) *roles {
	r, ctx := &roles{w: w, b: b, ready: make(chan struct{})}, context.Background()
	var err error
	r.store, err = w.meta.etcd.Connect(etcdLink{link{w.net, b}}, etcd.Options{OnFatal: func(err error) { panic(err) }})
	require.NoError(w.t, err)
	r.cluster, err = cluster.Open(ctx, r.store, cluster.Options{
		Node: b.id, Groups: len(w.nodes), Info: cluster.Node{Data: true, Meta: true}, NewID: func() string { return "sim" },
	})
	require.NoError(w.t, err)
	r.catalog, err = catalog.Open(ctx, r.store, catalog.Options{})
	require.NoError(w.t, err)
	r.registry, err = live.Open(ctx, r.store)
	require.NoError(w.t, err)

	balancer.Configure(o, r.cluster.View())
	o.HasOtherVoters = func(id schema.GroupID) bool { return len(r.nodesOf(id)) > 1 }
	o.Banned = r.registry.Banned
	o.DeadlockTimeout = 200 * time.Millisecond
	o.Gone = func(node schema.NodeID, epoch uint64) bool {
		select {
		case <-r.ready:
			return r.judge.Gone(live.Coordinator{Node: node, Epoch: epoch})
		default:
			return false
		}
	}
	o.Committed = func(ctx context.Context, id replica.TxnID) (bool, error) {
		<-r.ready
		return r.judge.Committed(ctx, id)
	}
	o.Ended = func(ctx context.Context, ids []replica.TxnID) []replica.TxnID {
		<-r.ready
		return r.judge.Ended(ctx, ids)
	}
	o.Participant = func(id schema.GroupID) replica.Participant {
		<-r.ready
		return r.router.Participant(id)
	}
	o.Deadlock = func(ctx context.Context, waiter replica.SessionID) (bool, error) {
		<-r.ready
		return r.manager.Deadlock(ctx, waiter)
	}
	return r
}

// start starts the roles, once the replicas are open.
func (r *roles) start(clock func() time.Time) {
	b := r.b
	r.router = route.New(route.Options{
		Host: b.host, Self: b.id, Mux: &b.mux, Network: peers{link{r.w.net, b}}, Replicas: r.nodesOf, Banned: r.registry.Banned,
		MayBundle: func() bool { return b.id != 3 }, // one node calls as an earlier release does
	})
	r.oracle = r.router.NewOracle(route.OracleOptions{
		Clock: clock, Timeline: r.w.timeline(), Revision: r.store.Revision, IsAlive: liveness.IsAlive(r.registry),
		Seen: func() int64 { return max(r.catalog.View().DefinitionsRev(), r.registry.View().ChangedRev()) },
	})
	r.judge = liveness.New(liveness.Options{
		Registry: r.registry, Router: r.router, Announce: r.oracle.Announce,
		CheckTables: func(context.Context, int64, []replica.TableVersion) error { return nil }, // the table never changes
		Metadata:    r.metadataAt,
	})
	r.manager = manager.NewClient(r.router, r.registry)
	b.host.SetGuard(r.judge)
	b.host.SetEndBookings(liveness.EndBookings(r.oracle))
	b.host.SetOracle(r.oracle)
	close(r.ready)
	b.started.Store(true)

	room := func() int64 { return r.w.meta.room(b.id) }
	r.healer = heal.New(heal.Options{
		Cluster: r.cluster, Host: b.host, Data: b.data, Network: r.router.Network(), Mux: &b.mux, Room: room, Logger: discard,
		SyncDisk: func() error { return r.w.meta.syncDisk(b.id) }, Resign: func(context.Context, []schema.NodeID) {},
	})
	r.agent = balancer.StartAgent(balancer.AgentOptions{
		Cluster: r.cluster, Host: b.host, Mux: &b.mux, Logger: slog.New(moveCounter{slog.DiscardHandler, r.w}),
		Room: room, Health: r.healer.Health,
	})
	ctx, stop := context.WithCancel(context.Background())
	r.stop = stop
	r.rescues = rescue.New(rescue.Options{Cluster: r.cluster, Registry: r.registry, Host: b.host, Router: r.router, Oracle: r.oracle, Table: r.catalog.Stored})
	r.feeds = feed.New(feed.Options{
		Host: b.host, Router: r.router, Oracle: r.oracle, Meta: r.store, Cluster: r.cluster, Registry: r.registry, Logger: discard,
		HasDatabase: r.catalog.HasDatabase, Limit: func() int64 { return cmp.Or(r.w.slotLimit.Load(), math.MaxInt64) },
	})
	r.loops.Go(func() { every(ctx, rescue.RestartEvery, func(ctx context.Context) { _ = r.rescues.Restart(ctx) }) })
	r.loops.Go(func() { r.healer.Run(ctx) })
	r.loops.Go(func() { balancer.NewReporter(r.cluster, b.host, discard).Run(ctx) })
	r.loops.Go(func() { every(ctx, pollEvery, r.noticeDeaths) })
	r.loops.Go(func() { every(ctx, pollEvery, r.coordinate) })
	r.loops.Go(func() {
		attempt := uint64(0)
		every(ctx, pollEvery, func(ctx context.Context) {
			if term := r.systemTerm(); term != 0 {
				attempt++
				r.manage(ctx, term, term<<16|attempt)
			}
		})
	})
}

// metadataAt implements liveness.Options.Metadata.
func (r *roles) metadataAt(ctx context.Context, rev int64) (int64, *cluster.View, error) {
	ctx, cancel := context.WithTimeout(ctx, route.RetryFor)
	defer cancel()
	tables, err := r.catalog.WaitRev(ctx, rev)
	if err != nil {
		return 0, nil, err
	}
	shards, err := r.cluster.WaitRev(ctx, rev)
	return tables.DefinitionsRev(), shards, err
}

// moveCounter reads the log of an agent for counts.Moves.
type moveCounter struct {
	slog.Handler
	w *world
}

func (moveCounter) Enabled(context.Context, slog.Level) bool { return true }

func (c moveCounter) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "deleted a replica" {
		c.w.count(&c.w.Moves)
	}
	return nil
}

// every calls f until ctx ends, with a pause after each call.
func every(ctx context.Context, pause time.Duration, f func(context.Context)) {
	for f(ctx); sleep(ctx, pause); {
		f(ctx)
	}
}

// close stops the roles. It does not hand anything over, as a crash would not.
func (r *roles) close() {
	r.stop()
	require.NoError(r.w.t, r.store.Close())
	r.loops.Wait()
	r.agent.Close()
	r.rescues.Close()
	r.feeds.Close()
	r.oracle.Close()
	r.router.Close()
	r.registry.Close()
	require.NoError(r.w.t, r.catalog.Close())
	require.NoError(r.w.t, r.cluster.Close())
}

func (r *roles) nodesOf(id schema.GroupID) (nodes []schema.NodeID) {
	if g := r.cluster.View().Group(id); g != nil {
		for _, x := range g.Replicas {
			nodes = append(nodes, x.Node)
		}
	}
	return nodes
}

func (r *roles) noticeDeaths(ctx context.Context) {
	if died, _ := r.judge.Update(ctx); died {
		r.b.host.Sweep()
	}
}

// systemTerm returns the term in which this node leads the system group, or 0.
func (r *roles) systemTerm() uint64 {
	if g := r.b.host.Group(schema.SystemGroup); g != nil {
		return g.Serving()
	}
	return 0
}

// manage runs the manager until a term of the system group ends.
func (r *roles) manage(ctx context.Context, term, epoch uint64) {
	if r.cluster.Lead(ctx, epoch) != nil {
		return
	}
	server := manager.Serve(manager.Options{Router: r.router, Oracle: r.oracle, Registry: r.registry, Shards: r.cluster, Logger: discard})
	defer server.Close()
	var jobs sync.WaitGroup
	defer jobs.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	jobs.Go(func() { every(ctx, 2*manager.BeatEvery, server.ExpireSilent) })
	jobs.Go(func() { every(ctx, 2*manager.BeatEvery, r.setMetaMembers) })
	jobs.Go(func() {
		balancer.Manage(ctx, balancer.ManagerOptions{
			Cluster: r.cluster, Network: r.router.Network(), Logger: discard,
			Policy: placement.Policy{GroupsPerNode: 1, RepairAfter: time.Second},
		})
	})
	for r.systemTerm() == term && sleep(ctx, pollEvery) {
	}
}

// setMetaMembers marks the nodes on which the balancer keeps the system group.
func (r *roles) setMetaMembers(ctx context.Context) {
	for _, n := range r.cluster.View().Nodes() {
		if member := r.w.meta.isMember(n.ID); n.MetaMember != member {
			_ = r.cluster.UpdateNode(ctx, n.ID, func(n *cluster.Node) { n.MetaMember = member }) // the next call repeats it
		}
	}
}

// coordinate runs one coordinator until it has been declared dead, or ctx ends.
func (r *roles) coordinate(ctx context.Context) {
	registration, err := r.registry.Register(ctx, r.b.id, false)
	if err != nil {
		return
	}
	self := registration.Coordinator
	db, err := txn.New(r.options(self))
	require.NoError(r.w.t, err)
	ctx, cancel := context.WithCancel(ctx)
	c := &coordinator{Coordinator: self, db: db, feeds: r.feeds, ctx: ctx}
	c.users.Go(func() { every(ctx, live.RenewEvery, func(ctx context.Context) { _ = registration.Renew(ctx) }) })
	c.mover = move.New(move.Options{
		Cluster: r.cluster, Table: r.catalog.Stored, Router: r.router, Oracle: r.oracle, DB: db, Coordinator: self, Logger: discard,
		Data: r.b.data, PageBytes: 256, ExportBytes: 256, AtStage: r.w.atStage,
	})
	for _, job := range []func(context.Context) error{c.mover.Reopen, c.mover.Finish} {
		c.users.Go(func() {
			every(ctx, move.FinishEvery, func(ctx context.Context) {
				if r.systemTerm() != 0 {
					_ = job(ctx) // the next call repeats it
				}
			})
		})
	}
	stopForwarded := db.ServeForwarded(func(ctx context.Context, g *txn.Guest, job []byte) error { return r.w.doWork(ctx, r.b, db, g, job) })
	if db.Sync(ctx) == nil {
		r.setCoordinator(c)
		r.w.count(&r.w.Coordinators)
		for !r.registry.View().Dead(self) && sleep(ctx, pollEvery) {
		}
		// A slow node goes on with its sessions for a while after its death.
		if r.w.zombies {
			sleep(ctx, zombieFor)
		} else if r.w.net.chance(2) {
			sleep(ctx, time.Duration(r.w.net.pick(1500))*time.Millisecond)
		}
		r.setCoordinator(nil)
	}
	cancel()
	db.Halt()
	stopForwarded()
	c.users.Wait()
	c.mover.Close()
	require.NoError(r.w.t, db.Close())
}

func (r *roles) options(self live.Coordinator) txn.Options {
	o := txn.Options{
		Host: r.b.host, Oracle: r.oracle, Cluster: r.manager.Shards(r.cluster, self), Table: r.catalog.Stored, Data: r.b.data,
		Node: self.Node, Epoch: self.Epoch, Record: recordLedger,
		Peers: &txn.Peers{
			Router: r.router, Registry: r.registry, Manager: r.manager,
			Catalog: func() (reached, changed int64) {
				v := r.catalog.View()
				return v.Rev(), v.DefinitionsRev()
			},
			WaitCatalog: func(ctx context.Context, rev int64) error {
				_, err := r.catalog.WaitRev(ctx, rev)
				return err
			},
		},
		StageBytes: 1, SealQuiet: 500 * time.Millisecond, SealRows: 1, CollectInterval: 50 * time.Millisecond,
	}
	if r.w.packs {
		o.SealQuiet = 20 * time.Millisecond
	}
	if self.Node <= r.w.scheduling {
		o.LargeChunks = 1
	}
	if r.w.noSealer {
		o.SealQuiet = -1
	}
	if r.w.caches() && self.Node%2 == 1 {
		o.StageBytes = 0 // the default, because staged commits are never deferred
	}
	if r.w.lendsWrites {
		o.StageBytes = 0
	}
	if !r.w.collects {
		o.CollectInterval = -1
	}
	return o
}

// caches reports whether the nodes keep the table in the directory, however little it is read.
func (w *world) caches() bool { return w.collects && !w.packs }

// cacheShards asks for the shards that a node leads to be loaded into its directory.
func (b *boot) cacheShards(tbl *schema.Table) {
	for _, g := range b.host.Groups() {
		if g.Serving() == 0 {
			continue
		}
		for _, s := range g.Shards(tbl.Storage()) {
			b.host.Rows().CountSeeks(keys.AppendRowPrefix(nil, g.ID(), s.ID), 1<<14, true)
		}
	}
}

func (r *roles) setCoordinator(c *coordinator) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.coordinator = c
}

// enterCoordinator returns the coordinator of a node and its boot, or nil. The caller leaves the
// coordinator by users.Done.
func (n *node) enterCoordinator() (*coordinator, *boot) {
	b := n.up()
	if b == nil {
		return nil, nil
	}
	b.roles.mu.Lock()
	defer b.roles.mu.Unlock()
	c := b.roles.coordinator
	if c != nil {
		c.users.Add(1)
	}
	return c, b
}
