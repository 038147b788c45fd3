// Package upkeep has work on tables that can be tried again later: it measures shards, removes those without
// rows, and finds the moments at which such work can lock a table without holding up its writers.
package upkeep

import (
	"context"
	"time"

	"github.com/dejaq/fasti/kv/internal/remotescan"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// Coordinator is what Shards needs of the node's transaction coordinator.
type Coordinator interface {
	View() *cluster.View
	Leader(schema.GroupID) *route.Group
	// GroupsOf returns the groups that have shards of a storage. It fails once the coordinator is closed.
	GroupsOf(storage schema.TableID) ([]*route.Group, error)
	// BeginCensus returns a Census without sizes. Its timestamp stays above the horizon until end is called.
	BeginCensus(context.Context, *schema.Table) (_ *Census, end func(), _ error)
	// Lock takes a storage in AccessExclusive at a quiet moment. A negative limit does not wait.
	Lock(ctx context.Context, storage schema.TableID, limit time.Duration) (unlock func(), _ error)
	// AwaitCommits returns when the groups have applied all commits that write a storage.
	AwaitCommits(ctx context.Context, storage schema.TableID) error
	// RemoveShards needs the lock and AwaitCommits. ClearSegments then removes the segments without a shard.
	RemoveShards(ctx context.Context, storage schema.TableID, ids []schema.ShardID) error
	ClearSegments(ctx context.Context, storage schema.TableID) error
}

// Shards measures and removes shards. It is safe for concurrent use.
type Shards struct{ node Coordinator }

// NewShards returns the Shards of a coordinator.
func NewShards(node Coordinator) *Shards { return &Shards{node} }

// Serve answers the calls that Shards makes to the leaders of groups. The results undo that.
func Serve(r *route.Router) []func() {
	return []func(){
		r.Handle(remotescan.Method(methodUnwritten), serveUnwritten),
		r.Handle(remotescan.Method(methodCensus), serveCensus),
		r.Handle(remotescan.Method(methodForget), serveForget),
	}
}
