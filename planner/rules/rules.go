package rules

import (
	"slices"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
)

// Options are what rules may ask.
type Options struct {
	// Rows estimates the rows of a table; nil: unknown.
	Rows func(*schema.Table) (rows int64, ok bool)
	// Statistics returns what a sample has shown about a table; nil: nothing.
	Statistics func(*schema.Table) *estimate.Statistics
	// NextID is the first column id that is free.
	NextID int
	// Params is the number of the statement's parameters.
	Params int
	// Check is asked between two rules; its error ends them. nil: nothing does.
	Check func() error
	// Partitions is called for each scan of a partitioned table.
	Partitions func() Partitions
	// Evaluate computes an immutable expression without columns. It may be nil.
	Evaluate func(expr.Expr) (vector.Datum, error)

	// queries are the WITH queries that the statement can read.
	queries []*logical.With
}

// Apply runs all rules on root. need are the columns of the result.
func Apply(root logical.Node, need logical.Set, o Options) (logical.Node, error) {
	if w, ok := root.(*logical.With); ok {
		if inlined := inlineLease(w); inlined != nil {
			return Apply(inlined, need, o)
		}
		// Each query has its own parameters, and shares no column with others.
		all := logical.Set{}
		for _, c := range w.Out {
			all.Add(c.ID)
		}
		query, err := Apply(w.Query, all, o)
		if err != nil {
			return nil, err
		}
		o.queries = append(slices.Clip(o.queries), &logical.With{ID: w.ID, Query: query, Out: w.Out})
		input, err := Apply(w.Input, need, o)
		if err != nil {
			return nil, err
		}
		return w.With([]logical.Node{query, input}), nil
	}
	next := o.Params + 1
	tables := estimate.Source{Rows: o.Rows, Statistics: o.Statistics, Evaluate: o.Evaluate, Queries: o.queries}
	est, partitions := newEstimator(tables), expander{Options: o}
	for _, rule := range []func(logical.Node) logical.Node{
		HideExpired,
		Decorrelate,
		func(n logical.Node) logical.Node { return Parametrize(n, &next) },
		Normalize,
		PushDown,
		partitions.expand,
		MergeProjects,
		ReadTargetOnce,
		LimitEarly,
		func(n logical.Node) logical.Node { return est.LookUpFirstRows(n, &next) },
		func(n logical.Node) logical.Node { return OrderJoins(n, tables) },
		LastRows,
		LastRowsOfJoins,
		FirstRows,
		TopN,
		func(n logical.Node) logical.Node { return Prune(n, need) },
	} {
		if root = rule(root); o.Check == nil {
			continue
		}
		if err := o.Check(); err != nil {
			return nil, err
		}
	}
	return root, partitions.err
}
