package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/cluster/move"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/tso"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	groups   = 3 // of a world without metadata, besides the system group
	clients  = 6
	patience = 5 * time.Second // of a client that asks for the outcome of a transaction
)

// counts says how much a run has tested.
type counts struct {
	Commits, Refused, Unknown, Reads int
	Lost, Snapshots, Crashes         int
	// Calls counts the calls to other nodes and to etcd, and Broken those whose connection broke.
	Calls, Broken int
	// Coordinators counts those that served, and Deaths those that the world declared dead.
	Coordinators, Deaths int
	// Moves counts the replicas that the balancer has removed from a running node.
	Moves int
	// ShardMoves counts the moves of shards that have switched, and FailedMoves the other attempts.
	ShardMoves, FailedMoves int
	// Provisional counts the provisional statements that succeeded, and Forwarded those of them that ran on another node.
	// Lent counts the statements of open transactions that did.
	Provisional, Forwarded, Lent int
	// Locks counts the row locks that were checked against a commit timestamp (S6).
	Locks  int
	Sealed int // faults that met a node with rows that a segment alone has
	// Trace is a hash of all messages between nodes and of when they were sent: equal in two runs that were.
	Trace int
}

func (c *counts) add(o *counts) {
	a, b := reflect.ValueOf(c).Elem(), reflect.ValueOf(o).Elem()
	for i := range a.NumField() {
		a.Field(i).SetInt(a.Field(i).Int() + b.Field(i).Int())
	}
}

// world is some nodes, the network between them, and what clients know.
type world struct {
	t    *testing.T
	seed uint64
	rng  *rand.Rand // of run alone
	net  *network
	// groups is the highest group ID.
	groups schema.GroupID
	// Without metadata, nodes 1 to 3 are the first members of all groups, and 4 comes later. With
	// metadata, node 1 founds the cluster and the balancer spreads the groups.
	nodes []*node
	wg    sync.WaitGroup

	replaced [groups + 1]bool // groups into which node 4 was brought
	// recordAge is how long groups know of decisions: often shorter than clients ask for them.
	recordAge time.Duration
	meta      *metadata // nil: clients speak to groups, else to package txn
	collects  bool      // versions that nobody can read are removed
	packs     bool      // rows lie in parts and segments alone whenever clients pause, which they do together
	noSealer  bool      // no coordinator packs rows
	zombies   bool      // every coordinator serves on after its death
	// The nodes up to scheduling schedule every commit with staged writes. The others commit below those.
	scheduling schema.NodeID
	// queues says that the clients use each group as a queue (queue_test.go).
	queues bool
	// inOneGroup gives the table a single shard, so that statements which read it can be provisional.
	inOneGroup bool
	// offsets has what the oracles have saved about the jumps of clocks (clocks_test.go).
	offsets atomic.Value
	// lendsWrites keeps small writes in memory, so that a transaction can be lent after it has written.
	lendsWrites bool

	// stageHook, if set, is called between the steps of each move.
	stageHook atomic.Pointer[func(move.Stage)]
	// work has what the nodes do with each forwarded job.
	work     sync.Map
	lastWork atomic.Uint64
	// jobHook, if set, is called when a forwarded statement has reached its site.
	jobHook atomic.Pointer[func()]
	// runHook, if set, is called once, when the next autocommit statement begins to run.
	runHook atomic.Pointer[func(context.Context)]
	// otherTable, unless it is nil, is in the footprint of every job too.
	otherTable atomic.Pointer[schema.Table]
	history
	counts
	// slotLimit is feed.Options.Limit, or 0 for none.
	slotLimit atomic.Int64
}

// node is a machine with its disk; without metadata, replicas have the id of their node.
type node struct {
	w  *world
	id schema.NodeID
	// lost is set when the cluster gives the node up.
	lost bool
	// stepped is the duration by which its wall clock has been set forward or back.
	stepped atomic.Int64

	mu    sync.Mutex
	disk  *store.CrashableFS
	now   *boot // nil while it is down
	epoch uint64
	// starting is set while restart opens the next boot.
	starting bool
}

// boot is one run of a node's process.
type boot struct {
	id   schema.NodeID
	log  *raftlog.Store
	data *store.Store
	host *replica.Host
	tso  *tso.Oracle // of a world without metadata
	dead atomic.Bool // crashed: nobody hears of it any more
	// The next three fields are for a world with metadata. started is set when the boot is complete.
	roles   *roles
	mux     wire.Mux
	started atomic.Bool
	// users are clients that speak to its groups, and read data.
	users sync.WaitGroup
}

// led is a group where it is led.
type led struct {
	*replica.Group
	*boot
}

// newWorld returns the world of a seed. It must be called in a synctest bubble.
func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 1)), groups: groups}
	w.net = newNetwork(w)
	w.recordAge = []time.Duration{10 * time.Millisecond, 500 * time.Millisecond, 12 * time.Second}[w.net.pick(3)]
	for id := range schema.NodeID(4) {
		w.nodes = append(w.nodes, &node{w: w, id: id + 1, disk: store.NewCrashableMem()})
	}
	if withTxn(seed) {
		w.meta, w.groups = newMetadata(t), schema.GroupID(len(w.nodes))
		w.scheduling = []schema.NodeID{2, 0, 3}[seed%3]
		kind := w.net.pick(5)
		w.packs, w.collects = kind < 2, kind < 3
		w.net.unlucky = unluckyMethods[w.net.pick(len(unluckyMethods))]
	}
	return w
}

// count adds one to a field of counts that several goroutines change.
func (w *world) count(field *int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	*field++
}

func (w *world) node(id schema.NodeID) *node { return w.nodes[id-1] }

// remaining returns the nodes that are not lost.
func (w *world) remaining() []*node {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n.lost })
}

func (n *node) up() *boot {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.now
}

// enter is up for a client, who leaves by users.Done.
func (n *node) enter() *boot {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.now != nil {
		n.now.users.Add(1)
	}
	return n.now
}

func (w *world) start() {
	for _, n := range w.nodes {
		w.restart(n)
	}
	for g := schema.GroupID(1); g <= groups && w.meta == nil; g++ {
		err := w.at(context.Background(), g, nil, func(ctx context.Context, g led) error {
			return g.OpenShards(ctx, []replica.ShardOpen{{ID: shard}}, 1)
		})
		require.NoError(w.t, err)
	}
}

// restart boots a node that is down.
func (w *world) restart(n *node) {
	n.mu.Lock()
	skip := n.now != nil || n.starting
	n.starting = n.starting || !skip
	n.mu.Unlock()
	if skip {
		return
	}
	// Opening takes simulated time, which cannot pass while somebody waits for a mutex.
	b := w.openBoot(n)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.now, n.starting = b, false
}

func (w *world) openBoot(n *node) *boot {
	n.epoch++
	b := &boot{id: n.id}
	var err error
	b.log, err = raftlog.OpenStore(raftlog.Options{Dir: "raft", FS: n.disk, FileSize: 8 << 10})
	require.NoError(w.t, err)
	b.data, err = store.Open(store.Options{Dir: "data", FS: n.disk, MemTableSize: 256 << 10})
	require.NoError(w.t, err)
	o := replica.Options{
		Log: b.log, Data: b.data, Node: n.id, Epoch: n.epoch, Tick: w.tick(), LogKeep: 20, TruncateMin: 20, FlushIdle: 300 * time.Millisecond,
		SweepInterval: 100 * time.Millisecond, RecordAge: w.recordAge, RecordAgeTwo: w.recordAge,
		Transport:   transport{w.net, b},
		Participant: func(g schema.GroupID) replica.Participant { return &remote{w, g} },
		Members: func(schema.GroupID) (uint64, []uint64) {
			if n.id > 3 {
				return uint64(n.id), nil
			}
			return uint64(n.id), []uint64{1, 2, 3}
		},
		Gone: func(_ schema.NodeID, epoch uint64) bool { return w.gone(epoch) },
	}
	if w.meta != nil {
		b.roles = w.openRoles(b, &o)
	} else {
		for g := range w.groups + 1 {
			o.Groups = append(o.Groups, g)
		}
	}
	o.FoldAlways = n.id <= 2
	if n.id%2 == 1 {
		o.DirectoryBytes = 4 << 10 // a few rows, so that it cleans and evicts constantly
	}
	if w.queues {
		o.DirectoryBytes = queueDirectoryBytes
	}
	b.host, err = replica.Open(o)
	require.NoError(w.t, err)
	b.host.Rows().AllowJournals(func(schema.TableID) bool { return !w.packs })
	if w.meta != nil {
		b.roles.start(n.clock)
	} else {
		b.tso = tso.New(b.host.Group(schema.SystemGroup), n.clock)
		b.host.SetOracle(oracle{w})
	}
	return b
}

// clock is the node's wall clock. None is right.
func (n *node) clock() time.Time {
	return time.Now().Add(time.Duration(n.stepped.Load()) - time.Duration(n.id)*time.Second)
}

// leads returns the replica of a group if it serves here, and otherwise nil.
func (b *boot) leads(id schema.GroupID) *replica.Group {
	if g := b.host.Group(id); g != nil && g.Serving() != 0 {
		return g
	}
	return nil
}

// tick returns raft's unit of time for one boot of a node: a slow one believes that it leads for
// half a second after others have elected.
func (w *world) tick() time.Duration {
	return []time.Duration{20 * time.Millisecond, 60 * time.Millisecond}[w.net.pick(2)]
}

// leading returns a node that leads some group, or any.
func (w *world) leading() *node {
	g := schema.GroupID(w.rng.IntN(int(w.groups) + 1))
	for _, n := range w.nodes {
		if b := n.up(); b != nil && b.leads(g) != nil {
			return n
		}
	}
	return w.nodes[w.rng.IntN(len(w.nodes))]
}

// crash ends a node between two instructions; the disk keeps any part of what was not
// synced.
func (w *world) crash(n *node) {
	n.mu.Lock()
	defer n.mu.Unlock()
	b := n.now
	if b == nil {
		return
	}
	w.Crashes++
	b.dead.Store(true)
	n.now = nil
	n.disk = n.disk.CrashClone(store.CrashCloneCfg{UnsyncedDataPercent: w.rng.IntN(101), RNG: w.rng})
	w.wg.Go(func() { b.close(w.t) })
}

func (b *boot) close(t *testing.T) {
	if b.roles != nil {
		b.roles.close()
	} else {
		b.tso.Close()
	}
	require.NoError(t, b.host.Close())
	b.users.Wait()
	require.NoError(t, b.data.Close())
	require.NoError(t, b.log.Close())
}

func (w *world) heal() {
	w.net.heal()
	w.net.setFair(true)
	if w.meta != nil {
		w.meta.full.Store(0)
		w.meta.slow.Store(0)
	}
	for _, n := range w.nodes {
		w.restart(n)
	}
}

func (w *world) stop() {
	var closing sync.WaitGroup
	for _, n := range w.nodes {
		n.mu.Lock()
		b := n.now
		n.now = nil // nobody comes any more: close waits for those who are here
		n.mu.Unlock()
		if b != nil {
			closing.Go(func() { b.close(w.t) })
		}
	}
	closing.Wait()
	w.net.close()
	w.wg.Wait()
	w.net.calls.Wait()
	if w.meta != nil {
		w.meta.close(w.t)
	}
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	w.add(&w.net.n)
}

// transfer has a leader on a node give up one group.
func (w *world) transfer(n *node) {
	w.transferGroup(n, schema.GroupID(w.rng.IntN(int(w.groups)+1)), w.rng.IntN(12))
}

// transferGroup has a node hand a group, if it leads it, to the replica that heir selects.
func (w *world) transferGroup(n *node, id schema.GroupID, heir int) {
	b := n.up()
	if b == nil {
		return
	}
	g := b.leads(id)
	if g == nil {
		return
	}
	w.wg.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if members := g.Info().Replicas; len(members) > 0 {
			_ = g.Transfer(ctx, members[heir%len(members)].ID)
		}
	})
}

// replace brings node 4 into a group, then in the place of another.
func (w *world) replace() {
	g, gone := schema.GroupID(w.rng.IntN(groups+1)), uint64(1+w.rng.IntN(3))
	if w.replaced[g] {
		return
	}
	w.replaced[g] = true
	w.wg.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		change := func(m replica.Members) error {
			return w.at(ctx, g, nil, func(ctx context.Context, g led) error { return g.Change(ctx, m) })
		}
		if change(replica.Members{Voters: []uint64{1, 2, 3}, Learners: []uint64{4}}) == nil {
			stay := slices.DeleteFunc([]uint64{1, 2, 3, 4}, func(id uint64) bool { return id == gone })
			_ = change(replica.Members{Voters: stay})
		}
	})
}

// at calls f with the replica that leads a group, trying one node after the other
// until the context ends. A node that does not answer soon is not waited for: it may be one that
// does not know yet that others have elected. With rng the call and its reply may be lost, which looks
// like ErrUnknown.
func (w *world) at(ctx context.Context, id schema.GroupID, rng *rand.Rand, f func(context.Context, led) error) error {
	first := w.first(id)
	for i := 1; ; i++ {
		err := error(replica.ErrNotLeader)
		if rng != nil && rng.IntN(50) == 0 {
			return replica.ErrUnknown
		}
		if b := w.nodes[(first+i-1)%len(w.nodes)].enter(); b != nil {
			one, cancel := w.briefly(ctx)
			err = f(one, led{b.host.Group(id), b})
			late := one.Err() != nil && ctx.Err() == nil
			cancel()
			b.users.Done()
			if b.dead.Load() || errors.Is(err, replica.ErrClosed) || rng != nil && rng.IntN(20) == 0 {
				return replica.ErrUnknown // whatever it said
			}
			if err != nil && late {
				err = replica.ErrNotLeader
			}
		}
		if !errors.Is(err, replica.ErrNotLeader) {
			return err
		}
		select {
		case <-time.After(w.pause(i)):
		case <-ctx.Done():
			return errors.Join(replica.ErrUnknown, ctx.Err())
		}
	}
}

// repeat has some requests arrive once more, late: whoever sent them may be dead or have had an answer.
func (w *world) repeat(rng *rand.Rand, id schema.GroupID, f func(context.Context, led) error) {
	if rng.IntN(8) > 0 {
		return
	}
	late := time.Duration(rng.IntN(1000)) * time.Millisecond
	w.wg.Go(func() {
		time.Sleep(late)
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = w.at(ctx, id, nil, f)
	})
}

// first returns the index of the node that is asked first for a group: any, or the one that leads
// it, and of two that believe so the one that does not know yet that it is wrong.
func (w *world) first(id schema.GroupID) int {
	at, oldest := w.net.pick(len(w.nodes)), uint64(0)
	if w.net.pick(2) == 0 {
		return at
	}
	for i, n := range w.nodes {
		if b := n.up(); b != nil {
			if term := b.host.Group(id).Serving(); term != 0 && (oldest == 0 || term < oldest) {
				at, oldest = i, term
			}
		}
	}
	return at
}

// pause is how long a client waits after i nodes have not served it: longer when it has asked all.
func (w *world) pause(i int) time.Duration {
	if i%len(w.nodes) == 0 {
		return 20 * time.Millisecond
	}
	return time.Millisecond
}

// briefly bounds how long one node is asked.
func (w *world) briefly(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, 10*time.Millisecond<<w.net.pick(7))
}

// oracle asks whoever leads the system group.
type oracle struct{ w *world }

func (o oracle) Now(ctx context.Context, n int) (first schema.Timestamp, rev int64, err error) {
	from := o.w.first(schema.SystemGroup)
	for i := 1; ; i++ {
		if b := o.w.nodes[(from+i-1)%len(o.w.nodes)].up(); b != nil {
			one, cancel := o.w.briefly(ctx)
			first, rev, err = b.tso.Now(one, n)
			cancel()
			if err == nil && !b.dead.Load() {
				if o.w.net.pick(20) == 0 { // a late answer: whoever asked may have lost its term meanwhile
					time.Sleep(time.Duration(o.w.net.pick(1000)) * time.Millisecond)
				}
				return first, rev, nil
			}
		}
		select {
		case <-time.After(o.w.pause(i)):
		case <-ctx.Done():
			return 0, 0, ctx.Err()
		}
	}
}

// remote is a group as nodes see it that do not lead it.
type remote struct {
	w *world
	g schema.GroupID
}

func (r *remote) Status(ctx context.Context, txn replica.TxnID, attempt schema.Timestamp) (st replica.Status, ts schema.Timestamp, err error) {
	err = r.w.at(ctx, r.g, nil, func(ctx context.Context, g led) (err error) {
		st, ts, err = g.Committer().Status(ctx, txn, attempt)
		return err
	})
	return st, ts, err
}

func (r *remote) StatusAt(ctx context.Context, txn replica.TxnID, attempt, at schema.Timestamp) (st replica.Status, ts schema.Timestamp, err error) {
	err = r.w.at(ctx, r.g, nil, func(ctx context.Context, g led) (err error) {
		st, ts, err = g.Committer().StatusAt(ctx, txn, attempt, at)
		return err
	})
	return st, ts, err
}

func (r *remote) Decide(ctx context.Context, txn replica.TxnID, attempt schema.Timestamp, commit bool) (o replica.Outcome, err error) {
	err = r.w.at(ctx, r.g, nil, func(ctx context.Context, g led) (err error) {
		o, err = g.Committer().Decide(ctx, txn, attempt, commit)
		return err
	})
	return o, err
}

func (r *remote) Resolve(ctx context.Context, txn replica.TxnID, o replica.Outcome) error {
	return r.w.at(ctx, r.g, nil, func(ctx context.Context, g led) error { return g.Committer().Resolve(ctx, txn, o) })
}
