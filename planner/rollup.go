package planner

import (
	"cmp"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/lower"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
)

// PlanRollupRefresh plans the statement that computes the rows of a continuous aggregate for the
// times from $1 to $2, both included, and inserts them into its table. It fails unless the owner may
// read what the query reads.
func PlanRollupRefresh(rollup *schema.Object, o Options) (physical.Node, error) {
	b := bind.New(surroundings(o))
	st, err := b.RollupRefresh(rollup)
	if err != nil {
		return nil, err
	}
	if err := b.Finish(st); err != nil {
		return nil, err
	}
	if err := privilege.Check(o.View, cmp.Or(rollup.Owner, schema.BootstrapRole), st.Access); err != nil {
		return nil, err
	}
	root, err := optimize(st, o)
	if err != nil {
		return nil, err
	}
	return lower.Plan(root, nil), nil
}
