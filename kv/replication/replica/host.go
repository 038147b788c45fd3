package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

// Options opens a Host. Log, Data and Node are required.
type Options struct {
	// Log is the raft log store of the node, Data its data store. The caller closes
	// them after the Host.
	Log  *raftlog.Store
	Data *store.Store
	// Admission is told of small commits, and paces snapshots. Default: nothing gives way.
	Admission *admission.Controller
	// Background runs the jobs of the Host and of the layers above it. Default: a registry of its own.
	Background *background.Registry
	// Node identifies this node. Epoch identifies its present boot, and is above that of every earlier
	// boot.
	Node  schema.NodeID
	Epoch uint64
	// Groups lists groups that must have a replica here. Open also runs the other replicas that
	// it finds in Log.
	Groups []schema.GroupID
	// FoldAlways makes the Host fold all shards at each tick, for tests.
	FoldAlways bool
	// Struck reports whether a group has dropped a replica for good. Open removes such replicas
	// before it starts any. Default: none is dropped.
	Struck func(g schema.GroupID, replica uint64) bool
	// Banned reports whether the Raft messages of a node are ignored. Default: none are.
	Banned func(schema.NodeID) bool
	// HasOtherVoters reports whether a group has voters on other nodes. A damaged replica of such a
	// group does not stop the Host. Default: none has.
	HasOtherVoters func(schema.GroupID) bool
	// Members returns, for a group that Log does not know yet, the id of the replica here
	// and the ids of the group's first members. Without members the replica waits to be
	// brought in by Group.Change. Default: replica 1, alone.
	Members func(schema.GroupID) (replica uint64, voters []uint64)
	// Transport reaches replicas on other nodes. Default: none are reached.
	Transport Transport
	// Participant finds a group wherever it is led. Default: the one of this Host.
	Participant func(schema.GroupID) Participant
	// Gone reports whether the given boot of a coordinator has ended, so that its undecided transactions
	// may be aborted. Default: true for earlier boots of this node.
	Gone func(node schema.NodeID, epoch uint64) bool
	// Committed reports whether the metadata records the commit of a prepared, undecided transaction of
	// such a boot. After an error a later sweep asks again. Default: false.
	Committed func(context.Context, TxnID) (bool, error)
	// Ended returns those of the transactions that their live coordinators have finished. The sweeper
	// asks about transactions that have stayed for a whole interval, which makes up for lost requests to
	// unlock or abort. Committed must be able to answer for the returned ones. Default: none.
	Ended func(context.Context, []TxnID) []TxnID
	// Deadlock looks for a cycle of waits across nodes, after the search on this node has found
	// none. It returns a *DeadlockError if the waiter must give up, and yield if the cycle would be
	// broken by a waiter moving to the front of its queue. Default: there is none.
	Deadlock func(ctx context.Context, waiter SessionID) (yield bool, err error)
	// Room returns an error if the disk has no space for more of an incoming snapshot. A snapshot needs
	// space in addition to the state that it replaces. Default: there is always space.
	Room func() error
	// DirectoryBytes bounds the memory of the directory. Default: up to half of Data's cache.
	DirectoryBytes int64
	// FastFailover makes the Host neither send nor apply checkpoints, so that no shard is append-only.
	FastFailover bool
	// Tick is raft's unit of time: an election takes 10. Default 100 ms.
	Tick time.Duration
	// LogBytesMax forces a flush of Data when the logs of all groups together hold more unflushed bytes.
	// It thereby bounds what a restart has to apply. Default 256 MiB.
	LogBytesMax int64
	// FlushIdle forces a flush of Data after so long without a write. Default 30 s.
	FlushIdle time.Duration
	// DeadlockTimeout is how long a transaction waits for a lock before it looks whether
	// others wait for it. Default 1 s.
	DeadlockTimeout time.Duration
	// LocksMax bounds the keys of a group that transactions have locked by Lock, which
	// take about 64 bytes each. Small transactions may lock as many again. Default 1 << 20.
	LocksMax int
	// CommitLocksMax bounds the keys that one Commit or Prepare locks. Default: no limit.
	CommitLocksMax int
	// SweepInterval is how often the leader looks for abandoned transactions. Default 2 s.
	SweepInterval time.Duration
	// RecordAge and RecordAgeTwo are how long records of one-phase and two-phase
	// transactions are kept. If a group has more than RecordsMax of either, the older
	// half goes sooner, of two phases not before RecordAge. Defaults 2 min, 1 h, 65536.
	RecordAge, RecordAgeTwo time.Duration
	RecordsMax              int
	// LogKeep is how many bytes of a log stay in any case for replicas that are away. Default 32 MiB.
	LogKeep int64
	// SpareBytes returns the disk's spare space, of which longer logs may use a part (lag.go). It must
	// not block. Default: none.
	SpareBytes func() int64
	// Laggards returns ReplicaInfo.Match of the replicas that a group's leader has reported as absent or
	// behind. Default: only leaders keep entries for them.
	Laggards func(schema.GroupID) []uint64
	// TruncateMin is the least number of entries that a truncation of a log drops, unless fewer entries
	// already have truncateBytes. Default 256.
	TruncateMin uint64
	// Logger gets changes of leadership and Raft's own log messages. Default: they are discarded.
	Logger *slog.Logger
	// OnFatal is called once if the Host cannot go on safely, as after a failed write or an entry that it
	// cannot apply. The Host has stopped serving by then. OnFatal must not call Close. Default: panic.
	OnFatal func(error)
}

func (o *Options) setDefaults() error {
	if o.Log == nil || o.Data == nil {
		return errors.New("replica: Log and Data are required")
	}
	def := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	def(&o.Tick, 100*time.Millisecond)
	def(&o.FlushIdle, 30*time.Second)
	def(&o.DeadlockTimeout, time.Second)
	def(&o.SweepInterval, 2*time.Second)
	def(&o.RecordAge, 2*time.Minute)
	def(&o.RecordAgeTwo, time.Hour)
	if o.LogBytesMax == 0 {
		o.LogBytesMax = 256 << 20
	}
	if o.LocksMax == 0 {
		o.LocksMax = 1 << 20
	}
	if o.TruncateMin == 0 {
		o.TruncateMin = 256
	}
	if o.LogKeep == 0 {
		o.LogKeep = 32 << 20
	}
	if o.RecordsMax == 0 {
		o.RecordsMax = 1 << 16
	}
	if o.Gone == nil {
		node, epoch := o.Node, o.Epoch
		o.Gone = func(n schema.NodeID, e uint64) bool { return n == node && e < epoch }
	}
	if o.Committed == nil {
		o.Committed = func(context.Context, TxnID) (bool, error) { return false, nil }
	}
	if o.Ended == nil {
		o.Ended = func(context.Context, []TxnID) []TxnID { return nil }
	}
	if o.Deadlock == nil {
		o.Deadlock = func(context.Context, SessionID) (bool, error) { return false, nil }
	}
	if o.Banned == nil {
		o.Banned = func(schema.NodeID) bool { return false }
	}
	if o.HasOtherVoters == nil {
		o.HasOtherVoters = func(schema.GroupID) bool { return false }
	}
	if o.Room == nil {
		o.Room = func() error { return nil }
	}
	if o.Members == nil {
		o.Members = func(schema.GroupID) (uint64, []uint64) { return 1, []uint64{1} }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Background == nil {
		o.Background = background.New(o.Admission, o.Logger)
	}
	if o.OnFatal == nil {
		o.OnFatal = func(err error) { panic(err) }
	}
	return nil
}

// Host runs the replicas of a node.
type Host struct {
	opts   Options
	logger *slog.Logger
	set    atomic.Pointer[groupSet]
	// changing serializes Add, Remove and Close, and guards opened, which counts replicas in
	// order to deal them out to the workers.
	changing sync.Mutex
	opened   int
	// quarantined maps a schema.GroupID to the ID of its damaged replica that does not run.
	quarantined sync.Map
	// hasLogRoom says that the logs may grow beyond Options.LogKeep for absent replicas.
	hasLogRoom atomic.Bool
	// These shares have the memory of the logs.
	logEntries, logPositions *store.Share

	workers []*worker
	// proposals issues numbers that are unique in this process, for proposals and other requests.
	proposals atomic.Uint64
	commits   commitClock
	rows      *rowstore.Store
	// endBookings is the argument of SetEndBookings.
	endBookings atomic.Pointer[func(context.Context, schema.GroupID) error]
	// rowsTracked is the function that TrackRows has set, or nil.
	rowsTracked atomic.Pointer[func(schema.TableID) bool]
	oracle      atomic.Pointer[Oracle]
	oracleSet   chan struct{} // closed when oracle is
	setOnce     sync.Once
	// collectable says that a group that is led elsewhere has versions to collect.
	collectable chan struct{}
	// trimmed says that a group may have garbage to collect in the store.
	trimmed   chan struct{}
	guard     atomic.Pointer[Guard]
	detecting sync.Mutex    // one search for a deadlock at a time
	quiet     atomic.Bool   // next to nothing has been written for Options.FlushIdle
	sweepNow  chan struct{} // of capacity 1; see Sweep
	// sending and receiving have room for one snapshot each.
	sending, receiving chan struct{}

	rowWaits, advisoryWaits WaitCounter
	waiters                 waiterIndex

	// ctx ends when the Host stops serving; stop is for the workers.
	ctx       context.Context
	cancel    context.CancelFunc
	fatalOnce sync.Once
	failed    atomic.Bool // fatal was called
	closeOnce sync.Once
	closeErr  error
	wg        sync.WaitGroup
	stopped   chan struct{} // closed when no goroutine of the Host runs

	movesBegun atomic.Uint64
	drops      atomic.Uint64
}

// Open recovers the groups from the stores, and creates those that are new. It campaigns in each group
// of which this node is the only voter, and waits until those groups serve. They have applied all
// entries of their logs by then.
func Open(o Options) (*Host, error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	h := &Host{opts: o, logger: o.Logger, oracleSet: make(chan struct{}), stopped: make(chan struct{})}
	h.set.Store(&groupSet{byID: map[schema.GroupID]*Group{}})
	h.collectable, h.trimmed, h.sweepNow = make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{}, 1)
	h.sending, h.receiving = make(chan struct{}, 1), make(chan struct{}, 1)
	h.logEntries, h.logPositions = o.Data.Cache().Share(store.LogEntries, nil, nil), o.Data.Cache().Share(store.LogPositions, nil, nil)
	h.rows = rowstore.New(o.Data, o.DirectoryBytes, o.Logger)
	h.ctx, h.cancel = context.WithCancel(context.Background())
	if err := h.openGroups(); err != nil {
		h.cancel()
		return nil, errors.Join(err, h.closeMachines())
	}
	h.run()
	if err := h.awaitServing(); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return h, nil
}

func (h *Host) openGroups() error {
	for range max(1, runtime.GOMAXPROCS(0)/2) {
		h.workers = append(h.workers, newWorker(h))
	}
	stored, err := h.storedReplicas()
	if err != nil {
		return err
	}
	ids := slices.AppendSeq(slices.Clone(h.opts.Groups), maps.Keys(stored))
	slices.Sort(ids)
	boot := &raftlog.Batch{}
	for _, id := range slices.Compact(ids) {
		if _, damaged := h.quarantined.Load(id); damaged {
			continue
		}
		var voters []uint64
		replica, ok := stored[id]
		if !ok {
			replica, voters = h.opts.Members(id)
		}
		g, err := h.openReplica(id, replica, voters, boot)
		if h.survives(id, err) {
			h.quarantine(id, replica, err)
			continue
		}
		if err != nil {
			return err
		}
		h.publish(id, g)
	}
	if !boot.Empty() {
		if err := h.opts.Log.Commit(boot); err != nil {
			return err
		}
	}
	return h.readDurable()
}

// run starts the goroutines of the Host.
func (h *Host) run() {
	for _, w := range h.workers {
		h.wg.Go(func() { w.run(h.ctx.Done()) })
		h.wg.Go(w.syncer.run)
	}
	for _, g := range h.list() {
		g.run()
	}
	h.wg.Go(h.runClock)
	stopJobs := h.opts.Background.Start(h.ctx,
		background.Job{Name: "log_shrinking", Class: admission.Vital, Every: h.quietCheckInterval(), Delay: h.quietCheckInterval(), Run: background.Step(h.newReclaimer())},
		background.Job{Name: "log_truncation", Class: admission.Vital, Every: 2 * h.opts.Tick, Run: background.Do(h.cleanLog)},
		background.Job{Name: "transaction_sweeps", Class: admission.Vital, Every: h.opts.SweepInterval, Wake: h.sweepNow, Run: background.Step(h.sweep)},
		h.collectorJob(h.trimmed, (*Group).collectStored),
		h.collectorJob(h.collectable, (*Group).trimAsFollower))
	h.wg.Go(func() {
		defer stopJobs()
		if err := h.rows.Run(h.ctx, h.opts.Background); err != nil {
			h.fatal(fmt.Errorf("maintain the journals: %w", err))
		}
	})
}

// awaitServing waits for the groups of which this node is the only voter.
func (h *Host) awaitServing() error {
	for _, g := range h.list() {
		for g.sole.Load() && g.serving.Load() == 0 {
			if tick.Sleep(h.ctx, 200*time.Microsecond) != nil {
				return ErrClosed
			}
		}
	}
	return nil
}

// Size estimates the bytes of a table in the data store's files, or those of all tables if t is 0. A
// block that the table shares with others counts in full. Data that is only in memory does not count.
func (h *Host) Size(t schema.TableID) (size int64, err error) {
	for _, g := range h.list() {
		n, err := g.Size(t)
		if err != nil {
			return 0, err
		}
		size += n
	}
	return size, nil
}

// size is Size of a range of keys.
func (h *Host) size(from, to []byte) (int64, error) {
	it, err := h.opts.Data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return 0, err
	}
	var n uint64
	if it.First() {
		n, err = h.opts.Data.DiskUsage(from, to)
	}
	return int64(n), errors.Join(err, it.Close())
}

// SetOracle sets where commit timestamps come from. Commit and Decide wait for it.
func (h *Host) SetOracle(o Oracle) {
	h.oracle.Store(&o)
	h.setOnce.Do(func() { close(h.oracleSet) })
}

// SetGuard sets the Guard of all commits. Without one they are not checked.
func (h *Host) SetGuard(g Guard) { h.guard.Store(&g) }

// now asks the oracle.
func (h *Host) now(ctx context.Context, n int) (schema.Timestamp, int64, error) {
	select {
	case <-h.oracleSet:
	case <-ctx.Done():
		return 0, 0, ctx.Err()
	case <-h.ctx.Done():
		return 0, 0, ErrClosed
	}
	return (*h.oracle.Load()).Now(ctx, n)
}

// closedOr returns ErrClosed when the Host does not serve any more, else err.
func (h *Host) closedOr(err error) error {
	if h.ctx.Err() != nil {
		return ErrClosed
	}
	return err
}

// fatal stops serving after an error that may have left the state in memory different from that on
// disk.
func (h *Host) fatal(err error) {
	h.fatalOnce.Do(func() {
		if h.ctx.Err() != nil {
			return // closing already
		}
		h.failed.Store(true)
		h.halt()
		h.opts.OnFatal(fmt.Errorf("replica: %w", err))
	})
}

// halt makes all callers return.
func (h *Host) halt() {
	h.cancel()
	for _, g := range h.list() {
		g.halt(ErrClosed)
	}
}

// Close stops all groups, waits for their goroutines and, unless a fatal error came
// before, flushes the data store, so that the next Open has nothing to apply.
func (h *Host) Close() error {
	h.closeOnce.Do(func() {
		h.halt()
		h.changing.Lock()
		defer h.changing.Unlock()
		h.halt() // a replica that Add has just started
		h.wg.Wait()
		close(h.stopped)
		h.halt() // what came in meanwhile
		h.closeErr = h.closeMachines()
		if !h.failed.Load() && h.opts.Data.Failed() == nil {
			h.closeErr = errors.Join(h.closeErr, h.opts.Data.Flush())
		}
	})
	return h.closeErr
}

func (h *Host) closeMachines() (err error) {
	defer h.rows.Close()
	h.logEntries.Close()
	h.logPositions.Close()
	for _, g := range h.list() {
		err = errors.Join(err, g.m.close())
	}
	return err
}

// Background returns the registry of the node's background jobs.
func (h *Host) Background() *background.Registry { return h.opts.Background }

// Admission returns the controller of the node's long work, which may be nil.
func (h *Host) Admission() *admission.Controller { return h.opts.Admission }
