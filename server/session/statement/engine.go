package statement

import (
	"context"
	"log/slog"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/spool"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/protocol/audit"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/service/jobs"
	"github.com/dejaq/fasti/server/service/kept"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/server/service/notify"
	"github.com/dejaq/fasti/server/service/rollup"
	"github.com/dejaq/fasti/server/service/sequence"
	"github.com/dejaq/fasti/server/service/statistics"
	"github.com/dejaq/fasti/server/service/stats"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/syntax/plsyntax"
	"github.com/dejaq/fasti/sql/syntax/skel"
)

// Engine is what all sessions of a node share.
type Engine struct {
	Catalog   *catalog.Catalog
	Cluster   *cluster.Cluster
	DB        *txn.DB
	System    *syscat.Tables
	Activity  *monitor.Activity
	Monitor   *monitor.Monitor
	Sequences *sequence.Service
	Settings  *settings.Registry
	// SystemSettings stores the values of ALTER SYSTEM.
	SystemSettings *settings.System
	// Feeds has the replication slots.
	Feeds *feed.Service
	// Statistics holds the samples of tables that the planner uses.
	Statistics *statistics.Store
	// Stats counts what the sessions do.
	Stats *stats.Node
	// Jobs runs the background jobs of tables.
	Jobs *jobs.Scheduler
	// Notifications carries LISTEN and NOTIFY, and Epoch identifies this coordinator to it.
	Notifications *notify.Hub
	Epoch         uint64
	// ConfirmedClock is Clock for retention. It fails if the time is too uncertain to delete by.
	ConfirmedClock func() (time.Time, error)
	// TrustedClock is the time up to which statements may delete by age. If it is nil, that is any time.
	TrustedClock func() time.Time
	// Rollups refreshes continuous aggregates.
	Rollups *rollup.Service
	// Archives copies slices before they are dropped. It may be nil.
	Archives Archives
	// Kept keeps the rows of dropped tables. If it is nil, none are kept.
	Kept *kept.Service
	// DueSearches gets the queues that a statement has searched at a high cost, because their due index
	// stores nothing. A report that finds no room is dropped.
	DueSearches chan DueSearch
	// Skeletons caches parsed statement shapes.
	Skeletons *skel.Cache
	// Memory is the node's budget for running statements.
	Memory *op.Account
	// StateMemory and PlanMemory are its budgets for what sessions keep between statements. They are
	// separate, so that idle sessions cannot take the memory of running statements.
	StateMemory, PlanMemory *op.Account
	// Spool takes the data of statements that does not fit in memory. It is nil if there is no such
	// place.
	Spool *spool.Dir
	// Workers is how many goroutines one statement may use.
	Workers int
	// Version is Fasti's own version.
	Version string
	Clock   func() time.Time
	Logger  *slog.Logger
	Audit   *audit.Log

	sharedPlans sharedPlans
	resting     restingBudget
	bodies      plsyntax.Cache
}

// Archives is the part of slicearchive.Service that sessions use.
type Archives interface {
	Claim(ctx context.Context, view *catalog.View, t *schema.Table, location string, takeOver bool) (folder, origin, warning string, _ error)
	Prepare(ctx context.Context, t *schema.Table, shards []schema.ShardID) error
	TableOf(ctx context.Context, folder string) (schema.TableID, error)
	Scan(n *physical.ArchiveScan, tx *txn.Txn) op.Operator
}

// rows estimates the rows of a table from the last report of the leaders.
func (e *Engine) rows(t *schema.Table) (int64, bool) {
	n, _, ok := e.Cluster.View().TableRows(t.Storage())
	return n, ok
}

// constantTimeout bounds the work on one constant, which a cancel request does not reach.
const constantTimeout = 10 * time.Second

// evaluateConstant is planner.Options.Evaluate. The expression is immutable, so it needs no session.
func (e *Engine) evaluateConstant(x expr.Expr) (vector.Datum, error) {
	ctx, cancel := context.WithTimeout(context.Background(), constantTimeout)
	defer cancel()
	q := op.NewContext(ctx, op.Options{Memory: e.Memory, Workers: 1})
	defer q.Close()
	return compute.Eval(q, x)
}

func (e *Engine) hasShards(t *schema.Table) bool {
	return len(e.Cluster.View().AllShards(t.Storage())) > 0
}
