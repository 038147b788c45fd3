package cleanup

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/leadertask"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/meta/schema"
)

// Coordinator is what Shards needs of the node's transaction coordinator.
type Coordinator interface {
	// BeginCensus returns a Census without sizes. Its timestamp stays above the horizon until end is called.
	BeginCensus(context.Context, *schema.Table) (_ *Census, end func(), _ error)
	// Lock takes a storage in AccessExclusive at a quiet moment. A negative limit does not wait.
	Lock(ctx context.Context, storage schema.TableID, limit time.Duration) (unlock func(), _ error)
	// LockHere waits for that lock on this node only.
	LockHere(ctx context.Context, storage schema.TableID) (unlock func(), _ error)
	// Announce returns when every later timestamp comes with a revision of at least rev.
	Announce(ctx context.Context, rev int64) error
	// Horizon returns the timestamp below which nobody reads a storage. LiftHorizon tries to raise it.
	Horizon(storage schema.TableID) schema.Timestamp
	LiftHorizon(context.Context)
	// ForgetStates drops the states of a storage's shards that the coordinator has yet to record.
	ForgetStates(storage schema.TableID)
	ForgetCodec(storage schema.TableID)
}

// ShardsOptions says what Shards stands on.
type ShardsOptions struct {
	Leaders *leadertask.Leaders
	Cluster manager.Shards
	// Former is catalog.View.Former of the newest view.
	Former func(storage schema.TableID) (_ *schema.Table, until schema.Timestamp)
}

// Shards measures and removes shards. It is safe for concurrent use.
type Shards struct {
	ShardsOptions
	node     Coordinator
	formers  formers
	archiver atomic.Pointer[Archiver]
}

// NewShards returns the Shards of a coordinator.
func NewShards(node Coordinator, o ShardsOptions) *Shards {
	return &Shards{ShardsOptions: o, node: node}
}

// Serve answers the calls that Shards makes to the leaders of groups. The results undo that.
func Serve(r *route.Router) []func() {
	return []func(){
		r.Handle(remotescan.Method(methodUnwritten), serveUnwritten),
		r.Handle(remotescan.Method(methodCensus), serveCensus),
		r.Handle(remotescan.Method(methodForget), serveForget),
	}
}
