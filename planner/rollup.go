package planner

import (
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/lower"
	"github.com/dejaq/fasti/planner/physical"
)

// PlanRollupRefresh plans the statement that computes the rows of a continuous aggregate for the
// times from $1 to $2, both included, and inserts them into its table.
func PlanRollupRefresh(rollup *schema.Object, o Options) (physical.Node, error) {
	b := bind.New(surroundings(o))
	st, err := b.RollupRefresh(rollup)
	if err != nil {
		return nil, err
	}
	if err := b.Finish(st); err != nil {
		return nil, err
	}
	root, err := optimize(st, o)
	if err != nil {
		return nil, err
	}
	return lower.Plan(root, nil), nil
}
