package rules

import (
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Partitions binds the definitions of one partitioned table; see bind.Partitions.
type Partitions interface {
	Tree(root *schema.Table) (physical.PartitionTree, error)
	Derived(leaf *schema.Table) ([]expr.Expr, error)
}

// expander replaces each scan of a partitioned table by scans of its partitions. It runs after
// PushDown, so that the scan's conditions can prune partitions before they are planned. All branches
// use the column IDs of the original scan.
type expander struct {
	Options
	err error // the first
}

func (x *expander) expand(n logical.Node) logical.Node {
	s, ok := n.(*logical.Scan)
	switch {
	case !ok:
		return logical.MapInputs(n, x.expand)
	case s.Table.Partitioning == nil || x.err != nil:
		return n
	case s.Only:
		return &logical.Values{Out: s.Out}
	}
	partitions := x.Partitions()
	tree, err := partitions.Tree(s.Table)
	if x.err = err; err != nil {
		return n
	}
	columns := columnsByOrdinal(s)
	tree.Walk(func(t *physical.PartitionTree) {
		for i, key := range t.Keys {
			t.Conds = append(t.Conds, span.Pruning(i, logical.Substitute(key, columns), s.Filter)...)
		}
	})
	all := &logical.Append{Out: s.Out, OfPartitions: true}
	ids := logical.IDs(s.Out)
	// A parameter, now() or the time zone is not known yet, so the plan prunes again when it runs.
	eval := physical.Evaluator{Compute: func(e expr.Expr) (vector.Datum, bool) {
		d, known := x.constant(e)
		if !known {
			all.Pruning = &tree
		}
		return d, known
	}, Zone: func() *time.Location {
		all.Pruning = &tree
		return nil
	}}
	within := timesOfLeaves(&tree)
	tree.EachMatch(&eval, func(leaf *physical.PartitionTree) {
		leaf.Leaf = len(all.All)
		all.All, all.In = append(all.All, scanPartition(s, leaf.Table, within[leaf.Table], partitions)), append(all.In, ids)
	})
	switch len(all.All) {
	case 0:
		return &logical.Values{Out: s.Out}
	case 1:
		return all.All[0]
	}
	return all
}

// constant computes the values that are the same in every run of the plan.
func (x *expander) constant(e expr.Expr) (vector.Datum, bool) {
	if c, ok := e.(expr.Const); ok {
		return c.Value, true
	}
	needsSession := expr.Any(e, func(part expr.Expr) bool {
		_, isParam := part.(expr.Param)
		call, isCall := part.(expr.Call)
		return isParam || isCall && call.Func.IsRoutine()
	})
	if needsSession || x.Evaluate == nil || expr.VolatilityOf(e) != function.Immutable {
		return vector.NullDatum, false
	}
	d, err := x.Evaluate(e)
	return d, err == nil
}

// timesOfLeaves returns the bounds of the partitions that hold a range of their own time column.
func timesOfLeaves(tree *physical.PartitionTree) map[*schema.Table][]physical.KeyCond {
	within := map[*schema.Table][]physical.KeyCond{}
	tree.Walk(func(parent *physical.PartitionTree) {
		if len(parent.Keys) != 1 || parent.Bounds.Strategy != schema.ByRange || !span.Instants(parent.Keys[0].Type().ID) {
			return
		}
		key, isColumn := parent.Keys[0].(expr.Column)
		for _, e := range parent.Bounds.Entries {
			leaf := parent.Children[e.Child].Table
			if !isColumn || leaf.Time < 0 || leaf.Columns[leaf.Time].Name != tree.Table.Columns[key.Index].Name {
				continue
			}
			for i, op := range [...]physical.KeyOp{physical.KeyAtLeast, physical.KeyLess} {
				if d, ok := parent.Bounds.FirstValue([...]string{e.Low, e.High}[i]); ok {
					within[leaf] = append(within[leaf], span.Bound(op, expr.Const{Value: d, T: key.T})...)
				}
			}
		}
	})
	return within
}

func columnsByOrdinal(s *logical.Scan) map[int]expr.Expr {
	columns := make(map[int]expr.Expr, len(s.Out))
	for i, c := range s.Out {
		columns[s.Ordinals[i]] = c.Ref()
	}
	return columns
}

// scanPartition returns the rows that the scan of a partitioned table has in one partition.
func scanPartition(parent *logical.Scan, leaf *schema.Table, within []physical.KeyCond, partitions Partitions) logical.Node {
	s := &logical.Scan{Table: leaf, Within: within, Alias: parent.Alias, Sample: parent.Sample, Barrier: parent.Barrier}
	p := &logical.Project{Input: s, Out: parent.Out}
	ordinals, computed := parent.Table.OrdinalsIn(leaf), map[int]expr.Expr{}
	for i, c := range parent.Out {
		o := parent.Ordinals[i]
		switch o {
		case physical.TableOIDColumn:
			computed[c.ID] = expr.Const{Value: vector.IntDatum(int64(int32(leaf.ID))), T: c.T}
		case physical.CTIDColumn: // it comes after the columns that it needs
			computed[c.ID] = logical.CTID(leaf, s.ColumnID(physical.LocatorColumn), s.ColumnID(leaf.Time))
		}
		if e := computed[c.ID]; e != nil {
			p.Exprs = append(p.Exprs, e)
			continue
		}
		if o >= 0 {
			o = ordinals[o]
		}
		s.Ordinals, s.Out, p.Exprs = append(s.Ordinals, o), append(s.Out, c), append(p.Exprs, c.Ref())
	}
	for _, cond := range parent.Filter {
		s.Filter = append(s.Filter, logical.Substitute(cond, computed))
	}
	// An index whose text means nothing any more serves no query.
	if derived, err := partitions.Derived(leaf); err == nil && len(derived) > 0 {
		columns := columnsByOrdinal(s)
		for _, e := range derived {
			s.Derived = append(s.Derived, logical.Substitute(e, columns))
		}
	}
	return p
}
