package move

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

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
	// ProcessorTime returns how long the process has used its cores. Default: not at all.
	ProcessorTime func() time.Duration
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
	// turn holds a token during a move or a merge, and running is its ID.
	turn    chan struct{}
	running atomic.Uint64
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
	if o.ProcessorTime == nil {
		o.ProcessorTime = func() time.Duration { return 0 }
	}
	if o.IsAggregated == nil {
		o.IsAggregated = func(*schema.Table) bool { return false }
	}
	m := &Mover{opts: o, turn: make(chan struct{}, 1), reopened: map[schema.Timestamp]schema.Timestamp{}}
	m.server = server{opts: &m.opts, turn: make(chan struct{}, 1)}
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
	m.turn <- struct{}{}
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
	switch t := m.opts.Table(u.Shards[0].Table); {
	case t == nil:
		return errTableGone
	case t.Temporary != 0: // its locks are known only to its own node
		return fmt.Errorf("%w: the table is temporary", cluster.ErrCannotMove)
	case m.opts.DB.Safepoint() == 0:
		return fmt.Errorf("%w: this node is not working in a cluster", cluster.ErrCannotMove)
	}
	id, err := m.opts.DB.Now(ctx)
	if err != nil {
		return err
	}
	m.running.Store(uint64(id))
	t := transfer{Mover: m, record: cluster.Move{ID: id, From: u.Group, To: to, Shards: u.Shards, Reason: reason}}
	return t.run(ctx)
}

// takeTurn waits until no other move or merge runs. The caller calls end after its own.
func (m *Mover) takeTurn(ctx context.Context) (end func(), err error) {
	select {
	case m.turn <- struct{}{}:
		return func() {
			m.running.Store(0)
			<-m.turn
		}, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// call runs a step at the leader of a group. read may be nil.
func (m *Mover) call(ctx context.Context, group schema.GroupID, name string, request *step, read func(*wire.Reader)) error {
	if err := m.opts.Router.Group(group).Call(ctx, method(name), request.write, read); err != nil {
		return fmt.Errorf("%s in group %d: %w", name, group, err)
	}
	return nil
}
