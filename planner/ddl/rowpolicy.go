package ddl

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// maxRowPolicies bounds the policies of one table, because their OIDs are derived from its OID.
const maxRowPolicies = 1000

// rowPolicy binds CREATE, ALTER, DROP and COMMENT ON POLICY.
func (b *binder) rowPolicy(s *ast.RowPolicy) (*bound.Statement, error) {
	c := bound.NewChange(b.View())
	st := c.Statement(s.Tag)
	t, err := b.tableOfPolicy(s.Table)
	switch {
	case s.IfExists && isMissing(err):
		st.Notice("relation \"%s\" does not exist, skipping", resolve.JoinName(s.Table.Parts))
		return st, nil
	case err != nil:
		return nil, err
	case s.IfExists && t.RowSecurity.PolicyNamed(s.Name) == nil:
		st.Notice("policy \"%s\" for relation \"%s\" does not exist, skipping", s.Name, resolve.JoinName(s.Table.Parts))
		return st, nil
	}
	kind := "table"
	if s.Tag == "DROP POLICY" || s.Tag == "COMMENT" {
		kind = "relation"
	}
	if err := b.CheckOwner(kind, t.Name, t.Owner); err != nil {
		return nil, err
	}
	security := &c.Table(t).RowSecurity
	switch p := security.PolicyNamed(s.Name); {
	case s.Tag == "CREATE POLICY":
		err = b.createRowPolicy(t, security, s)
	case p == nil:
		err = sqlerr.New(sqlerr.UndefinedObject, "policy \"%s\" for table \"%s\" does not exist", s.Name, t.Name)
	case s.Tag == "DROP POLICY":
		security.Policies = slices.DeleteFunc(security.Policies, func(other schema.RowPolicy) bool { return other.Name == s.Name })
	case s.Tag == "COMMENT":
		p.Comment = s.Text
	case s.Text == "":
		err = b.setPolicyClauses(t, p, s)
	case security.PolicyNamed(s.Text) != nil:
		err = policyTaken(s.Text, t)
	default:
		p.Name = s.Text
	}
	slices.SortFunc(security.Policies, func(x, y schema.RowPolicy) int { return strings.Compare(x.Name, y.Name) })
	return st, err
}

// tableOfPolicy finds a relation that can have policies.
func (b *binder) tableOfPolicy(n ast.Name) (*schema.Table, error) {
	r, err := b.LookupRelation(n)
	if err == nil {
		err = b.CheckSchemaUsage(n)
	}
	switch {
	case err != nil:
		return nil, resolve.WithoutPosition(err)
	case r.Virtual:
		return nil, resolve.SystemTableError(r.Name())
	case !r.Is("table"):
		return nil, sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a table", r.Name())
	}
	return r.Table, nil
}

func policyTaken(name string, t *schema.Table) error {
	return sqlerr.New(sqlerr.DuplicateObject, "policy \"%s\" for table \"%s\" already exists", name, t.Name)
}

// createRowPolicy adds a policy to security, which belongs to the change's copy of t.
func (b *binder) createRowPolicy(t *schema.Table, security *schema.RowSecurity, s *ast.RowPolicy) error {
	commands := map[string]schema.Privilege{"SELECT": schema.Select, "INSERT": schema.Insert, "UPDATE": schema.Update, "DELETE": schema.Delete}
	p := schema.RowPolicy{ID: 1, Name: s.Name, Restrictive: s.Restrictive, Command: commands[s.Command], Roles: []schema.ObjectID{0}}
	if err := b.setPolicyClauses(t, &p, s); err != nil {
		return err
	}
	switch {
	case security.PolicyNamed(s.Name) != nil:
		return policyTaken(s.Name, t)
	case len(security.Policies) == maxRowPolicies:
		return sqlerr.New(sqlerr.ProgramLimitExceeded, "a table can have at most %d policies", maxRowPolicies)
	}
	for slices.ContainsFunc(security.Policies, func(other schema.RowPolicy) bool { return other.ID == p.ID }) {
		p.ID++
	}
	security.Policies = append(security.Policies, p)
	return nil
}

// setPolicyClauses stores in p the clauses TO, USING and WITH CHECK that s has.
func (b *binder) setPolicyClauses(t *schema.Table, p *schema.RowPolicy, s *ast.RowPolicy) (err error) {
	switch takesNoCheck := p.Command == schema.Select || p.Command == schema.Delete; {
	case takesNoCheck && s.Check != nil && s.Tag == "ALTER POLICY":
		return sqlerr.New(sqlerr.SyntaxError, "only USING expression allowed for SELECT, DELETE")
	case takesNoCheck && s.Check != nil:
		return sqlerr.New(sqlerr.SyntaxError, "WITH CHECK cannot be applied to SELECT or DELETE")
	case p.Command == schema.Insert && s.Using != nil:
		return sqlerr.New(sqlerr.SyntaxError, "only WITH CHECK expression allowed for INSERT")
	}
	if s.Roles != nil {
		if p.Roles, err = b.policyRoles(s.Roles); err != nil {
			return err
		}
	}
	if s.Using != nil {
		if p.Using, err = b.RecordPolicyCondition(t, s.Using); err != nil {
			return err
		}
	}
	if s.Check != nil {
		if p.Check, err = b.RecordPolicyCondition(t, s.Check); err != nil {
			return err
		}
	}
	if t.Temporary == 0 && b.readsTemporary(slices.Concat(p.Using.Depends, p.Check.Depends)) {
		return sqlerr.NotSupported("a policy of a permanent table that reads a temporary one")
	}
	return nil
}

func (b *binder) policyRoles(names []string) (roles []schema.ObjectID, err error) {
	for _, name := range names {
		if name == "public" { // which includes all others
			return []schema.ObjectID{0}, nil
		}
		o, err := b.LookupRole(name)
		if err != nil {
			return nil, err
		}
		roles = append(roles, o.ID)
	}
	return roles, nil
}

// policyNeeds reports whether a policy depends on an object, or with a column other than 0, on that
// column of it.
func policyNeeds(p *schema.RowPolicy, on schema.Dependency) (needs bool) {
	p.Needs(func(d schema.Dependency) { needs = needs || d.ID == on.ID && (on.Column == 0 || d.Column == on.Column) })
	return needs
}

// dropRowPolicies takes along the policies that depend on a dropped object or column. The policies of
// dropped tables go without a notice, so it must run when all those tables are known.
func (d *dropper) dropRowPolicies(on schema.Dependency, description string) {
	// A table's needs leave out what its policies need of the table itself.
	tables := d.tablesNeeding(on.ID)
	if own := d.View.TableByID(schema.TableID(on.ID)); own != nil {
		tables = catalog.InOrder(append(tables, own))
	}
	for _, t := range tables {
		if _, gone := d.gone[schema.ObjectID(t.ID)]; gone {
			continue
		}
		if changed := d.Tables[t.ID]; changed != nil {
			t = changed
		}
		var kept []schema.RowPolicy
		for _, p := range t.RowSecurity.Policies {
			if policyNeeds(&p, on) {
				d.blocked = append(d.blocked, dependent{"policy " + p.Name + " on " + d.b.DescribeTable(t), description})
			} else {
				kept = append(kept, p)
			}
		}
		if len(kept) < len(t.RowSecurity.Policies) {
			d.Table(t).RowSecurity.Policies = kept
		}
	}
}

// checkNoPolicyReads refuses to change the type of a column that a policy of any table reads.
func (b *binder) checkNoPolicyReads(t *schema.Table, col *schema.Column) error {
	for _, other := range b.View().Tables() {
		for _, p := range other.RowSecurity.Policies {
			if policyNeeds(&p, schema.Dependency{ID: schema.ObjectID(t.ID), Column: col.ID}) {
				return sqlerr.New(sqlerr.FeatureNotSupported, "cannot alter type of a column used in a policy definition").
					WithDetail("policy %s on %s depends on column \"%s\"", p.Name, b.DescribeTable(other), col.Name)
			}
		}
	}
	return nil
}
