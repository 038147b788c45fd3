package move

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// Options connects a Mover to one coordinator and its node. Fields without a default are required.
type Options struct {
	Cluster     *cluster.Cluster
	Router      *route.Router
	Oracle      txn.Oracle
	DB          *txn.DB
	Data        *store.Store
	Coordinator live.Coordinator
	Logger      *slog.Logger
	// Table is txn.Options.Table.
	Table func(storage schema.TableID) *schema.Table
	// IsAggregated reports whether a continuous aggregate follows the changes of a table. Default: none does.
	IsAggregated func(*schema.Table) bool
	// CoreTimes is admission.Controller.CoreTimes. Default: the node is idle.
	CoreTimes func() (used, queued time.Duration)
	// Counters outlives the coordinator. Default: nobody reads them.
	Counters *Counters
	// PageBytes is how much a merge copies with one log entry. Default 512 KiB.
	PageBytes int
	// ExportBytes is the same for a move, whose pages become files of the target's store. Default 2 MiB.
	ExportBytes int
	// AtStage lets a test cause faults between the steps of a move. Default: nothing.
	AtStage func(Stage)
}

// Counters counts what a node has done as the manager.
type Counters struct {
	// These count moves.
	Switched, Undone, CopiedBytes atomic.Int64
	// MergedShards counts the sources of merges. WaitingShards is the backlog of the last Upkeep.Round.
	MergedShards, WaitingShards atomic.Int64
}

// Stage names the step that a move has just taken.
type Stage int

// These are the stages in their order.
const (
	Recorded Stage = iota
	Exporting
	Copied
	Locked
	Closed
	Installed
	Switched
	Announced
	// Stages is their number.
	Stages
)

// maxConcurrent bounds the moves that run at once.
const maxConcurrent = 12

var errTableGone = fmt.Errorf("%w: the table has been dropped or rewritten", cluster.ErrCannotMove)

// Mover moves shards. Every coordinator has one, which serves the steps of moves in the groups that
// its node leads. Move, Reopen and Finish work only on the manager. It is safe for concurrent use.
type Mover struct {
	opts   Options
	server server
	remove []func()
	// open ends with Close.
	open context.Context
	stop context.CancelFunc
	// turn has maxConcurrent units. A move of small shards takes one, and any other move or merge takes all.
	turn *semaphore.Weighted
	// beginning is held from the choice of a move's ID until its groups know it, because they need ascending IDs.
	beginning *semaphore.Weighted
	// running has a key for the ID of each move or merge that has the turn.
	running sync.Map
	// requested has a key for each storage that this node has moved at the request of an operator.
	requested sync.Map

	mu sync.Mutex
	// reopened has, by the ID of a move, a timestamp from which on all transactions use the shards' owner.
	reopened map[schema.Timestamp]schema.Timestamp
}

// New returns a Mover. The caller closes it before the DB.
func New(o Options) *Mover {
	o.PageBytes, o.ExportBytes = cmp.Or(o.PageBytes, 512<<10), cmp.Or(o.ExportBytes, 2<<20)
	o.Counters = cmp.Or(o.Counters, new(Counters))
	if o.AtStage == nil {
		o.AtStage = func(Stage) {}
	}
	if o.CoreTimes == nil {
		o.CoreTimes = func() (used, queued time.Duration) { return 0, 0 }
	}
	if o.IsAggregated == nil {
		o.IsAggregated = func(*schema.Table) bool { return false }
	}
	m := &Mover{opts: o, turn: semaphore.NewWeighted(maxConcurrent), beginning: semaphore.NewWeighted(1), reopened: map[schema.Timestamp]schema.Timestamp{}}
	m.server = server{opts: &m.opts, exports: map[schema.Timestamp]*export{}}
	m.open, m.stop = context.WithCancel(o.DB.Halted())
	m.remove = append(m.server.serve(),
		o.Router.Handle(requestMethod(methodRequest), m.serveRequest),
		o.Router.Handle(requestMethod(methodTidy), m.serveTidy),
		o.Router.Handle(closeDraftMethod(), m.serveCloseDraft),
		o.Router.Handle(requestMethod(methodBalancing), m.serveBalancing),
		o.Router.Mux().Handle(methodLoad, m.serveLoad),
		o.Router.Handle(route.Reading(methodSurvey), m.serveSurvey))
	o.DB.Leaders.CloseDraftsWith(m.newDraftCloser)
	return m
}

// Close stops serving other nodes, and ends a move that one of them has requested.
func (m *Mover) Close() {
	m.stop()
	_ = m.turn.Acquire(context.Background(), maxConcurrent) // it fails only with its context
	for _, remove := range m.remove {
		remove()
	}
	m.server.close()
}

// Move moves shards to a group, and returns when they take writes there. After an error they are in
// one of the two groups. In either case, Reopen and Finish do the rest.
func (m *Mover) Move(ctx context.Context, u cluster.Unit, to schema.GroupID, reason cluster.MoveReason) error {
	end, err := m.takeTurn(ctx)
	if err != nil {
		return err
	}
	defer end()
	return m.move(ctx, u, to, reason)
}

// MoveSmall is Move for shards with few rows. Such a move consists mostly of waits for other nodes, so several
// may run at once, from cluster.LevelConcurrentMoves on. Those of one table would wait for each other's lock.
func (m *Mover) MoveSmall(ctx context.Context, u cluster.Unit, to schema.GroupID, reason cluster.MoveReason) error {
	if m.turn.Acquire(ctx, 1) != nil {
		return context.Cause(ctx)
	}
	defer m.turn.Release(1)
	return m.move(ctx, u, to, reason)
}

func (m *Mover) move(ctx context.Context, u cluster.Unit, to schema.GroupID, reason cluster.MoveReason) error {
	switch t := m.opts.Table(u.Shards[0].Table); {
	case t == nil:
		return errTableGone
	case t.Temporary != 0: // its locks are known only to its own node
		return fmt.Errorf("%w: the table is temporary", cluster.ErrCannotMove)
	case m.opts.DB.Safepoint() == 0:
		return fmt.Errorf("%w: this node is not working in a cluster", cluster.ErrCannotMove)
	}
	t := transfer{Mover: m, record: cluster.Move{From: u.Group, To: to, Shards: u.Shards, Reason: reason}}
	defer func() { m.running.Delete(t.record.ID) }()
	return t.run(ctx)
}

// takeTurn waits until no other move or merge runs. The caller calls end after its own.
func (m *Mover) takeTurn(ctx context.Context) (end func(), err error) {
	if m.turn.Acquire(ctx, maxConcurrent) != nil {
		return nil, context.Cause(ctx)
	}
	return func() { m.turn.Release(maxConcurrent) }, nil
}

func (m *Mover) isRunning(id schema.Timestamp) bool {
	_, ok := m.running.Load(id)
	return ok
}

// call runs a step at the leader of a group. read may be nil.
func (m *Mover) call(ctx context.Context, group schema.GroupID, name string, request *step, read func(*wire.Reader)) error {
	if err := m.opts.Router.Group(group).Call(ctx, method(name), request.write, read); err != nil {
		return fmt.Errorf("%s in group %d: %w", name, group, err)
	}
	return nil
}
