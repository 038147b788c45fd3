package executor

import (
	"context"
	"sync/atomic"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/fragment"
	"github.com/dejaq/fasti/executor/operator/ddl"
	"github.com/dejaq/fasti/executor/operator/demand"
	"github.com/dejaq/fasti/executor/operator/lock"
	"github.com/dejaq/fasti/executor/operator/scan"
	"github.com/dejaq/fasti/executor/operator/trigger"
	"github.com/dejaq/fasti/executor/operator/values"
	"github.com/dejaq/fasti/executor/operator/write"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/physical"
)

// Env is what the operators of a plan reach: given by the session that runs it.
// What a plan does not use may be nil.
type Env struct {
	// Txn is the transaction that the statement reads and writes in.
	Txn Txn
	// Catalog and DB carry out the statements that change tables.
	Catalog ddl.Catalog
	DB      ddl.DB
	// Virtual computes system tables.
	Virtual values.Provider
	// Archives reads the archives of tables.
	Archives func(*physical.ArchiveScan) op.Operator
	// Keys returns the observer of the foreign keys of t and of those that refer to it, or nil if there are
	// none. That includes the ancestors of a partition, up to but without below, which may be nil.
	Keys func(t, below *schema.Table) write.Keys
	// Triggers takes the events of triggers. If it is nil, no trigger fires.
	Triggers *trigger.Queue
	// ChangesSettings says that the plan may read a setting which it has changed. Each side of a join then begins
	// only when its rows are needed.
	ChangesSettings bool
	// RecallsValues says that the plan may call currval or lastval. It then calls nextval for one row at a time.
	RecallsValues bool
	// Input is what physical.Input stands for.
	Input op.Operator
	// Profile collects what the operators of each node do; nil for nobody.
	Profile *Profile
	// Pushdown runs parts of the plan on the nodes that lead their shards. If it is nil, the whole
	// plan runs here and scans fetch raw columns.
	Pushdown *fragment.Coordinator

	// Demand is set by a caller that may not take all rows of the plan.
	Demand *op.Demand
	// MayEndEarly says that of a plan without side effects too, which needs no Demand.
	MayEndEarly bool
	// Cursor is set if the plan cannot restart after a conflict. The plan must be lock.Resumable.
	Cursor lock.Snapshot

	// Tables lets a large hash join estimate its left side, on any goroutine.
	Tables interface{ Estimates() estimate.Source }
	// ForcesBuckets divides even a few rows among workers, for tests.
	ForcesBuckets bool
	// plan and its analysis are set in the copy of the Env that Build makes.
	plan     physical.Node
	analysis demand.Analysis
}

// build is Build in the same surroundings.
func (e *Env) build(n physical.Node) (op.Operator, error) { return Build(n, e) }

// Txn is the transaction as operators see it. Over makes one of kv/txn's.
type Txn interface {
	scan.Store
	write.Store
}

// Over returns t as operators see it.
func Over(t *txn.Txn) *Bound { return &Bound{Txn: t} }

// Bound is a transaction as operators see it. Those that are opened again (op.Reusable) run in the
// one that it has by then.
type Bound struct {
	*txn.Txn
	scans atomic.Int64 // that have begun
}

// Rebind makes t that of another transaction, for another run.
func (t *Bound) Rebind(to *txn.Txn) {
	t.Txn = to
	t.scans.Store(0)
}

// ScansLeft reports whether the plan that runs over t may begin more scans. They would see what the
// transaction's statement does then, which need not be the plan's.
func (t *Bound) ScansLeft(plan physical.Node) bool {
	if n, ok := plan.(*physical.Precompute); ok {
		return t.ScansLeft(n.Input) || t.ScansLeft(n.Otherwise)
	}
	scans, again := int64(0), false
	var walk func(n physical.Node)
	walk = func(n physical.Node) {
		if _, ok := n.(*physical.Scan); ok {
			scans++
		}
		again = again || n.Traits().Has(physical.RerunsInput)
		for _, in := range n.Inputs() {
			walk(in)
		}
	}
	walk(plan)
	return t.scans.Load() < scans || again && scans > 0
}

// Scan is that of scan.Store.
func (t *Bound) Scan(ctx context.Context, s read.Spec) (read.Scan, error) {
	rows, err := t.Txn.Scan(ctx, s)
	if err != nil {
		return nil, err
	}
	t.scans.Add(1)
	return rows, nil
}

// AtSites is that of fragment.Router.
func (t *Bound) AtSites(ctx context.Context, s read.Spec, open func(context.Context, schema.NodeID, []byte) error) error {
	err := t.Txn.AtSites(ctx, s, open)
	if err == nil {
		t.scans.Add(1)
	}
	return err
}

// VisitsOf returns the Visit of a node's transactions.
func VisitsOf(db *txn.DB) Visit {
	return func(ctx context.Context, request []byte) (scan.Store, func(), error) {
		v, err := db.Visit(ctx, request)
		if err != nil {
			return nil, nil, err
		}
		return v, v.Close, nil
	}
}

// siteTxn is the Txn of a fragment. It has no write.Store, because no node of a fragment writes.
type siteTxn struct {
	write.Store
	reads scan.Store
}

func (t *siteTxn) Scan(ctx context.Context, s read.Spec) (read.Scan, error) {
	return t.reads.Scan(ctx, s)
}
