package remotescan

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// Env has what the remote reads of a node share, as a coordinator and as a site.
type Env struct {
	Node   Node
	Local  *localscan.Env
	Writes *writebuf.Env
	Router *route.Router
	Logger *slog.Logger
}

// Node is what remote reads need to know about this node's place in the cluster.
type Node interface {
	// Serving reports whether the node reads for other nodes.
	Serving() bool
	// AwaitViews waits until the node's metadata has reached a revision, and returns its shards.
	AwaitViews(ctx context.Context, rev int64) (*cluster.View, error)
	// Verify returns nil if what the node has just read of some groups, or has just taken a snapshot
	// of, is complete. mark is from before the read barriers.
	Verify(ctx context.Context, p read.Point, mark store.Mark, groups []*replica.Group) error
	// VerifyGroup is Verify for one group. It spares the caller the allocation of a slice.
	VerifyGroup(ctx context.Context, p read.Point, mark store.Mark, g *replica.Group) error
}

// Serve registers the handlers of a site. It returns the functions that remove them.
func (e *Env) Serve() []func() {
	return []func(){
		e.Router.Handle(Method(methodProbe), e.serveProbe),
		e.Router.Handle(Method(methodFetch), e.serveFetch),
		e.Router.Handle(lockRowMethod, e.serveLockRow),
		e.Router.Handle(lockFetchMethod, e.serveLockFetch),
		e.Router.Mux().HandleStream(methodScan, e.ServeScan),
	}
}

// Errors returns the errors of transactions that keep their identity between nodes.
func Errors() wire.Errors {
	return manager.MetadataErrors().With(wire.Errors{
		Sentinels: []error{
			txnerr.ErrConflict, txnerr.ErrNoGroup, txnerr.ErrLost, txnerr.ErrTableGone, txnerr.ErrIndexNewer,
			txnerr.ErrClosed, txnerr.ErrForgotten, txnerr.ErrBusy, writebuf.ErrNoSiteIndex,
		},
		Details: []wire.Detail{
			wire.DetailOf(
				func(w *wire.Writer, e *read.PastError) {
					route.WriteTable(w, e.Table)
					w.Bool(e.Newer)
				},
				func(r *wire.Reader) *read.PastError {
					return &read.PastError{Table: route.ReadTable(r), Newer: r.Bool()}
				},
			),
			wire.DetailOf(
				func(w *wire.Writer, e *read.DamagedError) {
					route.WriteTable(w, e.Table)
					route.WriteShardID(w, e.First)
					route.WriteShardID(w, e.Last)
					w.String(e.Err.Error())
				},
				func(r *wire.Reader) *read.DamagedError {
					return &read.DamagedError{
						Table: route.ReadTable(r), First: route.ReadShardID(r), Last: route.ReadShardID(r), Err: errors.New(r.String()),
					}
				},
			),
		},
	})
}

// Misrouted reports whether a read failed because the site could not be reached or does not lead
// the groups, so that it may succeed at their new leaders. A site that lacks the transaction's writes
// counts too, because the next attempt sends them.
func Misrouted(err error) bool {
	return route.Misrouted(err) || errors.Is(err, wire.ErrBroken) || errors.Is(err, txnerr.ErrClosed) || errors.Is(err, writebuf.ErrNoSiteIndex)
}

// Method describes a call that only reads at a group's leader, and may return Errors.
func Method(name string) route.Method {
	m := route.Reading(name)
	m.Errors = Errors
	return m
}

// SurvivePanic is deferred by a site's reads. A bug in one of them then fails one statement, as it
// does on the coordinator's own node, and does not end the process.
func (e *Env) SurvivePanic(err *error) {
	if invariants.Enabled {
		return // tests must see the panic
	}
	if p := recover(); p != nil {
		e.Logger.Error("failed to read for another node", slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
		*err = errors.New("txn: internal error in a read for another node")
	}
}

// AtLeader runs a read of one group here if this node leads it, and otherwise at its leader.
func (e *Env) AtLeader(ctx context.Context, id schema.GroupID, method string, here func(*replica.Group) error, write func(*wire.Writer), read func(*wire.Reader)) error {
	g := e.Router.Group(id)
	if local := g.Local(); local != nil {
		if err := here(local); !g.Moved(err) {
			return txnerr.FromGroup(err)
		}
	}
	return txnerr.FromGroup(g.Call(ctx, Method(method), write, read))
}

// GroupsWith adds the groups of the shards to a list that has each group once.
func (e *Env) GroupsWith(groups []*route.Group, shards []schema.Shard) []*route.Group {
	for i := range shards {
		id := shards[i].Group
		if (i == 0 || id != shards[i-1].Group) && !slices.ContainsFunc(groups, func(g *route.Group) bool { return g.ID() == id }) {
			groups = append(groups, e.Router.Group(id))
		}
	}
	return groups
}

// GroupCalls bounds the concurrent calls to groups that one operation makes.
const GroupCalls = 32

// InParallel calls f for 0 to n-1 concurrently, and returns the first error.
func InParallel(ctx context.Context, n int, f func(ctx context.Context, i int) error) error {
	if n == 1 {
		return f(ctx, 0)
	}
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(GroupCalls)
	for i := range n {
		all.Go(func() error { return f(ctx, i) })
	}
	return all.Wait()
}
