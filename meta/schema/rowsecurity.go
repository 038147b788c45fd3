package schema

import (
	"fmt"
	"slices"
)

// RowSecurity is a table's row level security: which rows a role may read and write.
type RowSecurity struct {
	// Enabled makes the policies apply. Forced makes them apply to the table's owner too.
	Enabled, Forced bool
	// Policies are ordered by name.
	Policies []RowPolicy
}

// RowPolicy is what CREATE POLICY defines.
type RowPolicy struct {
	// ID tells the policy from the others of its table, also after it has been renamed.
	ID   uint32
	Name string
	// Restrictive policies must all pass. Of the others, the permissive ones, one must pass.
	Restrictive bool
	// Command is Select, Insert, Update or Delete, or 0 for all four.
	Command Privilege
	// Roles are the roles that the policy applies to. 0 stands for PUBLIC.
	Roles []ObjectID
	// Using filters the stored rows, and Check tests new rows. Either may be absent.
	Using, Check RowCondition
	Comment      string
}

// RowCondition is a condition of a policy. It may contain subqueries, so it is stored like the
// query of a view, and keeps its meaning when tables and columns are renamed.
type RowCondition struct {
	// Text is the query "SELECT FROM table WHERE condition", or "" if there is no condition.
	Text string
	// Refs are the relations that Text names.
	Refs []ViewRef
	// Depends lists the columns and objects that the condition needs, those of its own table too.
	Depends []Dependency
}

// PolicyNamed returns the policy that has the name, or nil.
func (s *RowSecurity) PolicyNamed(name string) *RowPolicy {
	for i := range s.Policies {
		if s.Policies[i].Name == name {
			return &s.Policies[i]
		}
	}
	return nil
}

// Needs calls f with every role, object and column that the policy cannot be without. That includes
// columns of its own table.
func (p *RowPolicy) Needs(f func(Dependency)) {
	for _, role := range p.Roles {
		f(Dependency{ID: role})
	}
	for _, d := range slices.Concat(p.Using.Depends, p.Check.Depends) {
		f(d)
	}
}

// needsOfPolicies calls f with what the policies of t need outside t.
func (t *Table) needsOfPolicies(f func(Dependency)) {
	for i := range t.RowSecurity.Policies {
		t.RowSecurity.Policies[i].Needs(func(d Dependency) {
			if d.ID != ObjectID(t.ID) {
				f(d)
			}
		})
	}
}

// renumber calls set with every object ID in the policies.
func (s *RowSecurity) renumber(set func(*ObjectID)) {
	for i := range s.Policies {
		for _, c := range []*RowCondition{&s.Policies[i].Using, &s.Policies[i].Check} {
			for k := range c.Refs {
				set(&c.Refs[k].ID)
			}
			for k := range c.Depends {
				set(&c.Depends[k].ID)
			}
		}
	}
}

func (s *RowSecurity) clone() RowSecurity {
	c := *s
	c.Policies = slices.Clone(s.Policies)
	for i := range c.Policies {
		p := &c.Policies[i]
		p.Roles = slices.Clone(p.Roles)
		p.Using.Refs, p.Using.Depends = slices.Clone(p.Using.Refs), slices.Clone(p.Using.Depends)
		p.Check.Refs, p.Check.Depends = slices.Clone(p.Check.Refs), slices.Clone(p.Check.Depends)
	}
	return c
}

func (s *RowSecurity) validate() error {
	for i := range s.Policies {
		p := &s.Policies[i]
		if p.Name == "" || !slices.Contains([]Privilege{0, Select, Insert, Update, Delete}, p.Command) {
			return fmt.Errorf("policy %q", p.Name)
		}
	}
	return nil
}
