package physical

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

type (
	// Repartition divides the rows of Input into buckets, so that the workers of the next Gather above it
	// can sort or group them. The Sort or Aggregate directly above it runs once for each bucket; see
	// BucketsOf. The node never travels to another node of the cluster.
	Repartition struct {
		Input Node
		// Rows with equal Keys share a bucket.
		Keys []expr.Expr
		// Range, if not nil, replaces Keys. Each bucket then has a range of that key's values.
		Range *SortKey
		// IsOrdered, with Range, makes the Gather return the buckets in order. Only a Sort stands between them.
		IsOrdered bool
	}
	// PartitionTop may drop a row if Count rows of its partition come strictly before it in Order. It may
	// also keep such rows. With IsDense, rows that are equal in Order count once. Partition and Order are
	// columns, and Count is an integer without columns.
	PartitionTop struct {
		Input     Node
		Partition []expr.Expr
		Order     SortKey
		Count     expr.Expr
		IsDense   bool
	}
)

// Fields implements Node.
func (n *Repartition) Fields() []Field { return n.Input.Fields() }

// Inputs implements Node.
func (n *Repartition) Inputs() []Node { return []Node{n.Input} }

// Traits implements Node.
func (n *Repartition) Traits() Traits { return 0 }

// Fields implements Node.
func (n *PartitionTop) Fields() []Field { return n.Input.Fields() }

// Inputs implements Node.
func (n *PartitionTop) Inputs() []Node { return []Node{n.Input} }

// Traits implements Node.
func (n *PartitionTop) Traits() Traits { return Divisible }

// BucketsOf returns the Repartition for each of whose buckets n runs once, or nil. A Window without
// partitions does so together with its Sort, because it needs to know how many rows precede the bucket.
func BucketsOf(n Node) (r *Repartition) {
	switch n := n.(type) {
	case *Sort:
		r, _ = n.Input.(*Repartition)
	case *Aggregate:
		r, _ = n.Input.(*Repartition)
	case *Window:
		if len(n.Partition) == 0 {
			return BucketsOf(n.Input)
		}
	}
	return r
}

// RanksOnly reports whether the results of n follow from the positions of a row and its peers, and the
// size of the partition.
func (n *Window) RanksOnly() bool {
	return !slices.ContainsFunc(n.Calls, func(c WindowCall) bool {
		ranks := []string{"row_number", "rank", "percent_rank", "cume_dist", "ntile"}
		return !slices.Contains(ranks, function.ByID(c.Func).Name) || len(expr.Columns(c.Args...)) > 0
	})
}

// Selects reports whether g is a percentile of numbers or times with the same fractions for all groups.
// It then needs only the values of its argument, in any order.
func (g Agg) Selects() bool {
	if len(g.Direct) != 1 || len(g.Args) != 1 || len(g.Order) != 1 || !g.isNamed("percentile_cont", "percentile_disc") {
		return false
	}
	hasEffects := func(e expr.Expr) bool {
		return e != nil && (expr.VolatilityOf(e) == function.Volatile || expr.EffectOf(e) >= expr.Raises)
	}
	simple := []types.ID{types.Int2, types.Int4, types.Int8, types.Float4, types.Float8, types.Date, types.Time, types.Timestamp, types.Timestamptz}
	return slices.Contains(simple, g.Args[0].Type().ID) && expr.Equal(g.Args[0], g.Order[0].Expr) && expr.IsConstant(g.Direct[0]) &&
		!slices.ContainsFunc([]expr.Expr{g.Args[0], g.Direct[0], g.Filter}, hasEffects)
}

// CollectsValues reports whether g has DISTINCT or an order, and can still be split. Its partial state
// then lists the values of its argument.
func (g Agg) CollectsValues() bool {
	if !g.Distinct {
		return g.Selects()
	}
	return len(g.Args) == 1 && len(g.Order) == 0 && g.Args[0].Type().ID != types.Bool && g.isNamed("count", "sum", "avg")
}

// CollectsValues reports whether some call of n does.
func (n *Aggregate) CollectsValues() bool { return slices.ContainsFunc(n.Aggs, Agg.CollectsValues) }

// NeedsAllRows reports whether g has no partial state that summarizes its rows.
func (g Agg) NeedsAllRows() bool { return g.Distinct || len(g.Order) > 0 || g.Fold != nil }

func (g Agg) isNamed(names ...string) bool {
	sig := function.ByID(g.Func)
	return sig != nil && sig.Routine == 0 && slices.Contains(names, sig.Name)
}
