package bind

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// rowSecurity is the row level security of one reference to a table. A nil *rowSecurity stands for a
// reference that is not restricted. The policies become part of the plan, which is safe because a
// session plans again whenever its role, its settings or the catalog change.
type rowSecurity struct {
	b     *Binder
	table *schema.Table
	// role is the current role, or the owner of the view that names the table.
	role schema.ObjectID
}

// rowSecurityOf returns the row level security for a reference to t through the updatable views v,
// which may be nil.
func (b *Binder) rowSecurityOf(t *schema.Table, v *through) (*rowSecurity, error) {
	// The query of a new view or policy is only analyzed, so nothing is read yet.
	if !t.RowSecurity.Enabled || b.viewing.records() || b.definesQuery {
		return nil, nil
	}
	role := cmp.Or(b.ViewOwner, b.User())
	for ; v != nil; v = v.below {
		role = cmp.Or(ViewRole(v.view), b.User())
	}
	if !privilege.RowSecurityApplies(b.View(), role, t) {
		return nil, nil
	}
	// pg_dump turns row_security off, because it prefers an error to an incomplete dump.
	if setting := b.Options.Setting; setting != nil {
		if value, _ := setting("row_security"); value == "off" {
			err := sqlerr.New(sqlerr.InsufficientPrivilege, "query would be affected by row-level security policy for table \"%s\"", t.Name)
			if privilege.Owns(b.View(), role, t.Owner) {
				err = err.WithHint("To disable the policy for the table's owner, use ALTER TABLE NO FORCE ROW LEVEL SECURITY.")
			}
			return nil, err
		}
	}
	return &rowSecurity{b, t, role}, nil
}

// policyTest is a test that a row must pass: one of its conditions must be true.
type policyTest struct {
	// name is that of a restrictive policy, or "" for the test of all permissive ones.
	name       string
	conditions []*schema.RowCondition
}

// storedRowTests returns the tests of stored rows for each of a set of commands.
func (s *rowSecurity) storedRowTests(commands schema.Privilege) []policyTest {
	return s.tests(commands, false)
}

// newRowTests returns the tests of new rows. Those of Select make sure that a statement which reads
// the table cannot store a row that it could not see.
func (s *rowSecurity) newRowTests(commands schema.Privilege) []policyTest {
	return s.tests(commands, true)
}

func (s *rowSecurity) tests(commands schema.Privilege, newRows bool) (all []policyTest) {
	if s == nil {
		return nil
	}
	for _, command := range []schema.Privilege{schema.Insert, schema.Update, schema.Delete, schema.Select} {
		if commands&command == 0 {
			continue
		}
		tests := []policyTest{{}} // without a permissive policy, the first test fails for every row
		for i := range s.table.RowSecurity.Policies {
			p := &s.table.RowSecurity.Policies[i]
			c := &p.Using
			if newRows && command != schema.Select && p.Check.Text != "" {
				c = &p.Check
			}
			switch {
			case c.Text == "" || p.Command != 0 && p.Command != command || !slices.ContainsFunc(p.Roles, s.hasRole):
			case p.Restrictive:
				tests = append(tests, policyTest{p.Name, []*schema.RowCondition{c}})
			default:
				tests[0].conditions = append(tests[0].conditions, c)
			}
		}
		if len(tests[0].conditions) == 0 {
			tests = tests[:1] // the restrictive policies then cannot matter, and must raise no error either
		}
		for _, t := range tests {
			if !slices.ContainsFunc(all, t.equal) { // a policy FOR ALL serves several commands
				all = append(all, t)
			}
		}
	}
	return all
}

func (t policyTest) equal(other policyTest) bool { return slices.Equal(t.conditions, other.conditions) }

func (s *rowSecurity) hasRole(role schema.ObjectID) bool {
	return role == 0 || privilege.Inherits(s.b.View(), s.role, role)
}

// inside calls f with the tree of a condition, and a scope in which it names the columns of row.
func (s *rowSecurity) inside(c *schema.RowCondition, row *item, f func(*Binder, ast.Expr, *scope) error) error {
	b := s.b
	query, ref, err := ParsePolicyCondition(c.Text)
	if err != nil {
		return err
	}
	if slices.Contains(b.activePolicies, s.table.ID) && s.policyHasQuery(c) {
		return sqlerr.New(sqlerr.InvalidObjectDefinition, "infinite recursion detected in policy for relation \"%s\"", s.table.Name)
	}
	if err := b.countView(); err != nil {
		return err
	}

	b = b.inPolicy(s.table, c, s.role, hasQuery(query.Where))
	it := row.readable(nil, s.table) // the role needs no privileges for these columns
	it.table = ""
	it.show(b.viewing.find(ref.Pos), ref, s.table.Columns)
	return resolve.WithoutPosition(f(b, query.Where, &scope{items: []*item{it}, entries: []*item{it}, clause: inWhere}))
}

// policyHasQuery reports whether a condition, or the other one of its policy, contains a subquery.
// PostgreSQL does not tell the two apart when it looks for recursion.
func (s *rowSecurity) policyHasQuery(c *schema.RowCondition) bool {
	texts := []string{c.Text}
	for i := range s.table.RowSecurity.Policies {
		if p := &s.table.RowSecurity.Policies[i]; c == &p.Using || c == &p.Check {
			texts = []string{p.Using.Text, p.Check.Text}
		}
	}
	return slices.ContainsFunc(texts, func(text string) bool {
		query, _, err := ParsePolicyCondition(text) // fails for a condition that the policy lacks
		return err == nil && hasQuery(query.Where)
	})
}

// hasQuery reports whether an expression contains a subquery.
func hasQuery(e ast.Expr) (found bool) {
	ast.Walk(e, func(n any) bool {
		_, isQuery := n.(ast.Query)
		found = found || isQuery
		return !found
	})
	return found
}

// ParsePolicyCondition parses the Text of a schema.RowCondition. It also returns the reference to the
// policy's table.
func ParsePolicyCondition(text string) (*ast.Select, *ast.TableRef, error) {
	if list, err := parse.Parse(text, parse.Options{Skeletons: viewSkeletons}); err == nil && len(list) == 1 {
		if query, ok := list[0].AST.(*ast.Select); ok && len(query.From) == 1 && query.Where != nil {
			if ref, ok := query.From[0].(*ast.TableRef); ok {
				return query, ref, nil
			}
		}
	}
	return nil, nil, sqlerr.New(sqlerr.InternalError, "invalid condition of a policy: %s", text)
}

func boolean(v bool) expr.Expr { return expr.Const{Value: vector.BoolDatum(v), T: expr.Bool} }

// bindTest binds a test of row as one expression, and adds its subqueries to subs. They are evaluated
// only for the rows for which when is true, unless when is nil.
func (s *rowSecurity) bindTest(t policyTest, row *item, when expr.Expr, subs *[]attachment) (expr.Expr, error) {
	var either []expr.Expr
	for _, c := range t.conditions {
		err := s.inside(c, row, func(b *Binder, tree ast.Expr, sc *scope) error {
			if sc.scalars = subs; when != nil {
				sc = sc.where(when)
			}
			e, err := b.condition(tree, sc, "POLICY")
			if err == nil {
				either = append(either, clean(e, 0))
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	switch len(either) {
	case 0:
		return boolean(false), nil
	case 1:
		return either[0], nil
	}
	return expr.Or{Args: either}, nil
}

// barrierOver returns a barrier above a scan, which hides all rows until reveal is called.
func barrierOver(scan *logical.Scan) *logical.Limit {
	return &logical.Limit{Input: &logical.Filter{Input: scan, Conds: []expr.Expr{boolean(false)}}, Barrier: &logical.Barrier{IsPolicy: true}}
}

// reveal makes the barrier above a scan return the rows that the policies allow for all of a set of
// commands.
func (s *rowSecurity) reveal(barrier *logical.Limit, scan *logical.Scan, commands schema.Privilege) (err error) {
	if s == nil {
		return nil
	}
	n, row := logical.Node(scan), itemOf(scan)
	for _, t := range s.storedRowTests(commands) {
		if len(t.conditions) == 1 { // bound like WHERE, so that IN and EXISTS become semi joins
			err = s.inside(t.conditions[0], row, func(b *Binder, tree ast.Expr, sc *scope) (err error) {
				n, err = b.filter(n, tree, sc)
				return err
			})
		} else {
			var subs []attachment
			var cond expr.Expr
			if cond, err = s.bindTest(t, row, nil, &subs); err == nil {
				n, err = attach(n, subs, &scope{}, nil)
				n = &logical.Filter{Input: n, Conds: []expr.Expr{cond}}
			}
		}
		if err != nil {
			return err
		}
	}

	// The columns of the policies' subqueries stay below the barrier.
	if len(n.Cols()) > len(scan.Out) {
		p := &logical.Project{Input: n, Out: scan.Out, Exprs: logical.Refs(scan.Out)}
		n = p
	}
	barrier.Input = n
	return nil
}

// visibleRows returns the rows of a scan that row level security allows for all of a set of commands.
func (b *Binder) visibleRows(scan *logical.Scan, commands schema.Privilege) (logical.Node, error) {
	security, err := b.rowSecurityOf(scan.Table, nil)
	if security == nil {
		return scan, err
	}
	barrier := barrierOver(scan)
	return barrier, security.reveal(barrier, scan, commands)
}

// RecordPolicyCondition checks a condition of a new policy of t, and returns it in its stored form.
func (b *Binder) RecordPolicyCondition(t *schema.Table, tree ast.Expr) (schema.RowCondition, error) {
	// Nothing runs now. The roles that the policy restricts will need the privileges.
	needed := b.Access
	defer func() { b.Access = needed }()
	b = b.inNewQuery()
	row := itemOf(b.scan(t, false, t.Name, false))
	if _, err := b.condition(tree, &scope{items: []*item{row}, entries: []*item{row}, clause: inWhere, scalars: new([]attachment)}, "POLICY"); err != nil {
		return schema.RowCondition{}, resolve.WithoutPosition(err)
	}
	query, _, err := ParsePolicyCondition("SELECT FROM " + format.Ident(t.Namespace) + "." + format.Ident(t.Name) + " WHERE " + format.Expr(tree))
	if err != nil {
		return schema.RowCondition{}, err
	}
	o := &schema.Object{View: &schema.View{}}
	err = b.RecordView(o, query)
	return schema.RowCondition{Text: o.View.Text, Refs: o.View.Refs, Depends: o.Depends}, resolve.WithoutPosition(err)
}
