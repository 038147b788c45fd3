package planner

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/joingraph"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/rules"
	"github.com/dejaq/fasti/sql/expr"
)

// RollupJoins describes how the tables of a continuous aggregate's query are connected. It is immutable.
type RollupJoins struct {
	// Source is nil if the query could not be analyzed.
	Source *joingraph.Relation
	Joined []*joingraph.Relation
	Bucket expr.Call
	// Groups are the columns that can name stale groups, in the order of function.RollupRanges.
	Groups []RollupGroup
}

// RollupGroup is a grouping column of a continuous aggregate.
type RollupGroup struct {
	Ordinal int
	// Origin has no relation if it is unknown.
	Origin joingraph.Origin
}

// AnalyzeRollupJoins examines the query of a continuous aggregate.
func AnalyzeRollupJoins(rollup *schema.Object, o Options) (*RollupJoins, error) {
	b := bind.New(surroundings(o))
	st, bucket, groups, err := b.RollupShape(rollup)
	if err == nil {
		err = b.Finish(st)
	}
	if err != nil {
		return nil, err
	}
	if _, isShared := st.Root.(*logical.With); isShared {
		return &RollupJoins{}, nil
	}
	need, nextParam := logical.Set{}, len(st.Params)+1
	for _, c := range st.Out {
		need.Add(c.ID)
	}
	graph := joingraph.Of(rules.Prune(rules.PushDown(rules.Normalize(rules.Parametrize(rules.Decorrelate(st.Root), &nextParam))), need))
	joins := &RollupJoins{Bucket: bucket}
	for _, r := range graph.Relations {
		switch isSource := cmp.Or(r.Table.RollupID(), schema.ObjectID(r.Table.ID)) == rollup.Rollup().Source; {
		case isSource && joins.Source != nil, slices.Contains(r.Columns, physical.LocatorColumn):
			return &RollupJoins{}, nil
		case isSource:
			joins.Source = r
		default:
			joins.Joined = append(joins.Joined, r)
		}
	}
	for _, ordinal := range groups {
		group := RollupGroup{Ordinal: ordinal}
		if origin, ok := graph.OriginOf(st.Out[ordinal].ID); ok {
			group.Origin = origin
		}
		joins.Groups = append(joins.Groups, group)
	}
	return joins, nil
}

// PlanRollupLookup plans a step along a link of RollupJoins. It checks no privileges.
func PlanRollupLookup(l bind.Lookup, o Options) (physical.Node, error) {
	return planUnchecked(o, func(b *bind.Binder) (*bound.Statement, error) { return b.RollupLookup(l) })
}

// PlanRollupGroups plans the query for some groups of a continuous aggregate, and for the times from $1
// to $2. It checks no privileges, because it serves a read that has passed that check.
func PlanRollupGroups(rollup *schema.Object, groups bind.Match, o Options) (physical.Node, error) {
	return planUnchecked(o, func(b *bind.Binder) (*bound.Statement, error) {
		return b.RollupGroups(rollup, []bind.Match{groups})
	})
}

func planUnchecked(o Options, statement func(*bind.Binder) (*bound.Statement, error)) (physical.Node, error) {
	b := bind.New(surroundings(o))
	st, err := statement(b)
	if err == nil {
		err = b.Finish(st)
	}
	if err != nil {
		return nil, err
	}
	p, err := prepare(st, nil, o)
	if err != nil {
		return nil, err
	}
	return p.Plan, nil
}
