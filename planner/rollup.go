package planner

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
)

// PlanRollupRefresh plans the statement that computes the rows of a continuous aggregate for the
// times from $1 to $2, both included, and inserts them into its table. It fails unless the owner may
// read what the query reads, and call what it calls. groups, if given, restrict the rows.
//
// dropping is the table whose slices wait for this refresh, or nil. The privileges of its owner then
// count too, so that a REVOKE does not stop its retention. That reveals nothing: only that owner sees
// the errors, and the stored rows cannot be read while the privileges are missing.
func PlanRollupRefresh(rollup *schema.Object, dropping *schema.Table, o Options, groups ...bind.Match) (physical.Node, error) {
	b := bind.New(surroundings(o))
	st, err := b.RollupRefresh(rollup, groups...)
	if err != nil {
		return nil, err
	}
	if err := b.Finish(st); err != nil {
		return nil, err
	}
	if dropping != nil {
		st.Access = slices.DeleteFunc(st.Access, func(a *privilege.Access) bool {
			byOwner := *a
			byOwner.As = 0
			return a.Relation == schema.ObjectID(dropping.ID) ||
				privilege.Check(o.View, cmp.Or(dropping.Owner, schema.BootstrapRole), []*privilege.Access{&byOwner}) == nil
		})
	}
	if err := privilege.Check(o.View, cmp.Or(rollup.Owner, schema.BootstrapRole), st.Access); err != nil {
		return nil, err
	}
	var p Prepared
	err = p.optimize(st, o)
	return p.Plan, err
}
