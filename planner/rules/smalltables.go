package rules

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

const (
	// smallTableRows is the size up to which testing every row in memory costs less than opening a scan.
	smallTableRows = 512
	// manyRescans is the number of outer rows from which reading a small table once is worthwhile.
	manyRescans = 100
)

// KeepSmallTables reads a small table once, as a WITH query, if a correlated subquery would scan it for
// each of many outer rows. It runs after Apply, on the whole statement.
func KeepSmallTables(root logical.Node, o *Options) logical.Node {
	k := tableKeeper{est: newEstimator(estimate.Source{Rows: o.Rows, Statistics: o.Statistics}), nextID: o.NextID}
	defer func() { o.NextID = k.nextID }() // later steps add WITH queries too
	root = k.visit(root, false)
	for _, w := range k.kept {
		w.Input, root = root, w
	}
	return root
}

type tableKeeper struct {
	est    estimator
	nextID int
	kept   []*logical.With
}

func (k *tableKeeper) visit(n logical.Node, rescanned bool) logical.Node {
	switch n := n.(type) {
	case *logical.Join:
		if n.PerRange {
			return n
		}
		if n.Lateral {
			often := rescanned || len(n.Binds) > 0 && k.est.of(n.Left) >= manyRescans
			return n.With([]logical.Node{k.visit(n.Left, rescanned), k.visit(n.Right, often)})
		}
	case *logical.Scan:
		if rescanned && k.suits(n) {
			return k.keep(n)
		}
	}
	return logical.MapInputs(n, func(in logical.Node) logical.Node { return k.visit(in, rescanned) })
}

// suits reports whether a scan can be replaced. A lookup by a key or an index stays, because it
// remains fast if the table outgrows the estimate.
func (k *tableKeeper) suits(n *logical.Scan) bool {
	return !n.Virtual && n.Table.PartitionOf == nil && n.Sample == nil && len(n.Out) > 0 && k.est.table(n) <= smallTableRows &&
		!slices.Contains(n.Ordinals, physical.LocatorColumn) &&
		!slices.ContainsFunc(n.Filter, func(c expr.Expr) bool { return looksUp(n, c) })
}

// looksUp reports whether c is an equality on a column that leads the primary key or an index.
func looksUp(n *logical.Scan, c expr.Expr) bool {
	return equality(c) && slices.ContainsFunc(expr.Columns(c), func(id int) bool {
		i := slices.IndexFunc(n.Out, func(o logical.Col) bool { return o.ID == id })
		if i < 0 {
			return false
		}
		ordinal := n.Ordinals[i]
		return slices.Index(n.Table.Key, ordinal) == 0 ||
			slices.ContainsFunc(n.Table.Indexes, func(x schema.Index) bool { return x.Keys[0].Column == ordinal })
	})
}

func (k *tableKeeper) keep(n *logical.Scan) logical.Node {
	whole := *n
	whole.Filter = nil
	w := &logical.With{ID: k.nextID, Name: n.Table.Name, Query: &whole, Out: n.Out}
	k.nextID++
	k.kept = append(k.kept, w)
	rows := filter(&logical.CTEScan{ID: w.ID, Name: w.Name, Alias: n.Alias, Out: n.Out}, n.Filter)
	if n.Barrier != nil { // the filter has the policies now
		return &logical.Limit{Input: rows, Barrier: n.Barrier}
	}
	return rows
}
