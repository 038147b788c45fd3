package acl

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
)

// policiesForRole describes the policies that name a role.
func (b *binder) policiesForRole(id schema.ObjectID) (lines []string) {
	for _, t := range b.View().Tables() {
		for _, p := range t.RowSecurity.Policies {
			if slices.Contains(p.Roles, id) {
				lines = append(lines, "target of policy "+p.Name+" on "+b.DescribeTable(t))
			}
		}
	}
	return lines
}

// removeFromPolicies takes roles out of all policies, and drops the policies that have no role left.
func (b *binder) removeFromPolicies(c *bound.Change, roles []schema.ObjectID) {
	removed := func(id schema.ObjectID) bool { return slices.Contains(roles, id) }
	for _, t := range b.View().Tables() {
		if !slices.ContainsFunc(t.RowSecurity.Policies, func(p schema.RowPolicy) bool { return slices.ContainsFunc(p.Roles, removed) }) {
			continue
		}
		security := &c.Table(t).RowSecurity
		for i := range security.Policies {
			security.Policies[i].Roles = slices.DeleteFunc(security.Policies[i].Roles, removed)
		}
		security.Policies = slices.DeleteFunc(security.Policies, func(p schema.RowPolicy) bool { return len(p.Roles) == 0 })
	}
}
