package rules

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/vector"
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
	// ChangesSettings is the result of logical.ChangesSettings.
	ChangesSettings bool
	// Off has the rules that are not applied.
	Off optimization.Set
	// Check is asked between two rules; its error ends them. nil: nothing does.
	Check func() error
	// Partitions is called for each scan of a partitioned table.
	Partitions func() Partitions
	// Evaluate computes an immutable expression without columns. It may be nil.
	Evaluate func(expr.Expr) (vector.Datum, error)
}

// query is a WITH query or the main query of a statement. Each has its own parameters, and shares no column
// with the others.
type query struct {
	with *logical.With // nil for the main query
	root logical.Node
	need logical.Set
	// nextParam is the first number of a parameter that is free.
	nextParam int
}

// Apply runs all rules on root. need are the columns of the result.
func Apply(root logical.Node, need logical.Set, o Options) (logical.Node, error) {
	var queries []query
	for w, ok := root.(*logical.With); ok; w, ok = root.(*logical.With) {
		if o.Off.Allows(optimization.LeaseFetch) {
			if root = inlineLease(w); root != nil {
				continue
			}
		}
		all := logical.Set{}
		for _, c := range w.Out {
			all.Add(c.ID)
		}
		queries, root = append(queries, query{w, w.Query, all, o.Params + 1}), w.Input
	}
	queries = append(queries, query{nil, root, need, o.Params + 1})

	// Conditions pass from each query to the earlier ones that it reads.
	scans := scanFilters{}
	for i := range slices.Backward(queries) {
		q := &queries[i]
		if q.with != nil {
			q.root = filter(q.root, scans.wanted(q.with, o.Params))
		}
		if err := q.simplify(o); err != nil {
			return nil, err
		}
		if i > 0 {
			scans.collect(q.root)
		}
	}

	// Estimates pass the other way.
	tables := estimate.Source{Rows: o.Rows, Statistics: o.Statistics, Evaluate: o.Evaluate}
	for i := range queries {
		q := &queries[i]
		if err := q.optimize(o, tables); err != nil {
			return nil, err
		}
		if q.with != nil {
			tables.Queries = append(tables.Queries, &logical.With{ID: q.with.ID, Query: q.root, Out: q.with.Out})
		}
	}
	pruneQueries(queries)
	root = queries[len(queries)-1].root
	for _, q := range slices.Backward(queries[:len(queries)-1]) {
		root = q.with.With([]logical.Node{q.root, root})
	}
	return root, nil
}

// simplify applies the rules that need no estimates.
func (q *query) simplify(o Options) error {
	partitions := expander{Options: o}
	err := q.apply(o,
		HideExpired,
		Decorrelate,
		func(n logical.Node) logical.Node { return Parametrize(n, &q.nextParam) },
		Normalize,
		o.optional(optimization.LastRows, LateralLastBuckets),
		PushDown,
		o.optional(optimization.LateralsFirst, LateralsFirst),
		partitions.expand,
		o.optional(optimization.MergedProjections, MergeProjects),
		func(n logical.Node) logical.Node { return readTargetOnce(n, o.Off) },
		o.optional(optimization.EarlyLimits, LimitEarly),
		o.optional(optimization.WindowLimits, LimitWindows),
	)
	return cmp.Or(err, partitions.err)
}

// optimize applies the remaining rules.
func (q *query) optimize(o Options, tables estimate.Source) error {
	return q.apply(o,
		o.optional(optimization.UnreadJoins, func(n logical.Node) logical.Node { return DropUnreadJoins(n, q.need) }),
		o.optional(optimization.FirstRowLookups, func(n logical.Node) logical.Node { return newEstimator(tables).LookUpFirstRows(n, &q.nextParam) }),
		o.optional(optimization.JoinOrder, func(n logical.Node) logical.Node { return OrderJoins(n, tables) }),
		o.optional(optimization.LastRows, LastRows),
		o.optional(optimization.LastRowsOfJoins, LastRowsOfJoins),
		o.optional(optimization.FirstRows, FirstRows),
		o.optional(optimization.TopN, TopN),
		o.optional(optimization.FirstBuckets, FirstBuckets),
		func(n logical.Node) logical.Node { return Prune(n, q.need) },
	)
}

func (q *query) apply(o Options, rules ...rule) error {
	for _, rule := range rules {
		if q.root = rule(q.root); o.Check == nil {
			continue
		}
		if err := o.Check(); err != nil {
			return err
		}
	}
	return nil
}
