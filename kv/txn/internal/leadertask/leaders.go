// Package leadertask has the work that a coordinator orders and the leader of each group does: dropping
// shards and indexes, packing, compacting and garbage collection. It takes no locks and decides nothing.
// Package cleanup says what is due.
package leadertask

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/replication/seal"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// Leaders gives orders to the leaders of groups, and carries them out for the groups that this node leads.
// It is safe for concurrent use once its fields are set.
type Leaders struct {
	Sites  *remotescan.Env
	Sealer *seal.Sealer
	// Snapshot takes a new timestamp, which stays above the horizon until release is called.
	Snapshot func(context.Context) (_ schema.Timestamp, release func(), _ error)
	// Sync returns when this node knows all metadata that any node has acknowledged.
	Sync func(context.Context) error
	// NeededRev returns the revision of the metadata that another node must reach before it acts for this one.
	NeededRev func() int64
	// EachNode calls a method on every node of a cluster.
	EachNode func(ctx context.Context, method string, request []byte) error
	// Beat reports this node's horizon to the manager at once.
	Beat func(context.Context) error
	// Horizons returns the timestamps below which versions may be collected now.
	Horizons func() replica.Horizons
	IsClosed func() bool

	// Gone has the storages and indexes that were dropped last. Emptied has when a storage was about to lose
	// its rows, because statements that began before may find it half emptied.
	Gone    Gone
	Emptied tablelock.EventClock

	newCloser atomic.Pointer[func(*schema.Table) DraftCloser]
}

// Serve answers the calls of other nodes' Leaders. The results undo that.
func (l *Leaders) Serve() []func() {
	router := l.Sites.Router
	return []func(){
		router.Handle(maintenance(), l.serveTask),
		router.Handle(remotescan.Method(methodPackDraft), l.servePackDraft),
		router.Handle(remotescan.Method(methodPackIndex), l.servePackIndex),
		router.Mux().Handle(methodCompactDraft, l.serveCompactDraft),
		router.Mux().Handle(methodCompact, l.serveCompact),
		router.Mux().Handle(methodBeatNow, l.serveBeat),
	}
}

// AllGroups returns every group that can have shards.
func (l *Leaders) AllGroups() (groups []*route.Group) {
	for _, g := range l.Sites.Local.View().Groups() {
		if g.ID != schema.SystemGroup {
			groups = append(groups, l.Sites.Router.Group(g.ID))
		}
	}
	return groups
}

// GroupsOf returns the groups that have shards of a storage.
func (l *Leaders) GroupsOf(storage schema.TableID) []*route.Group {
	return l.Sites.GroupsWith(nil, l.Sites.Local.View().AllShards(storage))
}

// LedHere returns the groups that this node leads.
func (l *Leaders) LedHere() []*replica.Group {
	return slices.DeleteFunc(l.Sites.Local.Host.Groups(), func(g *replica.Group) bool { return g.Serving() == 0 })
}

// CatchUp waits until all groups have applied what was committed.
func (l *Leaders) CatchUp(ctx context.Context) error { return l.AwaitCommits(ctx, l.AllGroups(), 0) }

// CatchUpWith is CatchUp for one storage. It works while other groups have no leader.
func (l *Leaders) CatchUpWith(ctx context.Context, storage schema.TableID) error {
	if err := l.Sync(ctx); err != nil {
		return err
	}
	return l.AwaitCommits(ctx, l.GroupsOf(storage), storage)
}

// AwaitCommits waits until some groups have applied the commits that write a storage, or any storage for 0.
// A commit that came after the end of its table would bring rows into the next shard of that name.
func (l *Leaders) AwaitCommits(ctx context.Context, groups []*route.Group, storage schema.TableID) error {
	ts, release, err := l.Snapshot(ctx)
	if err != nil {
		return err
	}
	defer release()
	return l.ReadBarriers(ctx, groups, storage, ts)
}

// ReadBarriers is AwaitCommits for the commits up to a timestamp that the caller holds.
func (l *Leaders) ReadBarriers(ctx context.Context, groups []*route.Group, storage schema.TableID, ts schema.Timestamp) error {
	return txnerr.FromGroup(route.ForEach(ctx, groups, func(ctx context.Context, i int) error {
		return groups[i].TableBarrier(ctx, ts, storage)
	}))
}
