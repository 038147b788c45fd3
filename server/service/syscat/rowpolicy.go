package syscat

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// rowPolicySources are the catalogs of row level security. The conditions name other objects as the
// session's search_path finds them, so the rows are not cached.
func rowPolicySources() map[string]source {
	return map[string]source{
		"pg_policy":   {columns: "oid polname polrelid polcmd polpermissive polroles polqual polwithcheck", rows: (*Reader).rowPolicyRows, live: true},
		"pg_policies": {columns: "schemaname tablename policyname permissive roles cmd qual with_check", rows: (*Reader).rowPolicyViewRows, live: true},
	}
}

// rowPolicyOID uses the numbers of enum labels, which a table does not have.
func rowPolicyOID(t *schema.Table, p *schema.RowPolicy) uint32 {
	return derived(tableOID(t), partLabel, int(p.ID))
}

func (r *Reader) eachRowPolicy(f func(*schema.Table, *schema.RowPolicy)) {
	for _, t := range r.userTables() {
		for i := range t.RowSecurity.Policies {
			f(t, &t.RowSecurity.Policies[i])
		}
	}
}

// policyCommand returns the command of a policy as pg_policy and pg_policies spell it.
func policyCommand(p *schema.RowPolicy) (letter, word string) {
	switch p.Command {
	case schema.Select:
		return "r", "SELECT"
	case schema.Insert:
		return "a", "INSERT"
	case schema.Update:
		return "w", "UPDATE"
	case schema.Delete:
		return "d", "DELETE"
	default:
		return "*", "ALL"
	}
}

func (r *Reader) rowPolicyRows(e *emitter) error {
	r.eachRowPolicy(func(t *schema.Table, p *schema.RowPolicy) {
		roles := make([]int, len(p.Roles))
		for i, role := range p.Roles {
			roles[i] = int(role)
		}
		command, _ := policyCommand(p)
		e.add(rowPolicyOID(t, p), p.Name, tableOID(t), command, !p.Restrictive, roles,
			textOrNil(r.policyCondition(t, &p.Using)), textOrNil(r.policyCondition(t, &p.Check)))
	})
	return nil
}

func (r *Reader) rowPolicyViewRows(e *emitter) error {
	r.eachRowPolicy(func(t *schema.Table, p *schema.RowPolicy) {
		roles := []string{"public"}
		if !slices.Contains(p.Roles, 0) {
			roles = nil
			for _, role := range p.Roles {
				roles = append(roles, r.roleName(uint32(role)))
			}
			slices.Sort(roles)
		}
		kind := "PERMISSIVE"
		if p.Restrictive {
			kind = "RESTRICTIVE"
		}
		shown := func(c *schema.RowCondition) any { return textOrNil(laidOut(r.shown(r.policyCondition(t, c)), false)) }
		_, command := policyCommand(p)
		e.add(t.Namespace, t.Name, p.Name, kind, slices.Compact(roles), command, shown(&p.Using), shown(&p.Check))
	})
	return nil
}

// policyCondition returns a condition of a policy of t with the names that things have now, or "" if
// the policy lacks that condition.
func (r *Reader) policyCondition(t *schema.Table, c *schema.RowCondition) string {
	text, refs := r.withCurrentFields(stored.OfPolicy(t, c))
	c = &schema.RowCondition{Text: text, Refs: refs}
	_, table, err := bind.ParsePolicyCondition(c.Text)
	if err != nil {
		return ""
	}
	// Other relations get aliases if they have been renamed. The policy's own table cannot have one.
	isOwn := func(ref schema.ViewRef) bool { return ref.Pos == table.Pos }
	own := slices.IndexFunc(c.Refs, isOwn)
	query, _, err := bind.ParsePolicyCondition(r.withCurrentNames(c.Text, slices.DeleteFunc(slices.Clone(c.Refs), isOwn)))
	if err != nil || own < 0 {
		return ""
	}
	oldName, oldColumns := table.Name.Parts[len(table.Name.Parts)-1], c.Refs[own].Columns

	// The stored text qualifies every column. Outside subqueries, PostgreSQL shows no qualifier.
	var rename func(root any, qualifier []string)
	rename = func(root any, qualifier []string) {
		ast.Walk(root, func(n any) bool {
			switch n := n.(type) {
			case *ast.Select:
				if any(n) != root && !declares(n.From, oldName) {
					rename(n, []string{t.Name})
				}
				return any(n) == root
			case *ast.Star:
				if slices.Equal(n.Qualifier, []string{oldName}) {
					n.Qualifier = []string{t.Name}
				}
			case *ast.ColumnRef:
				if slices.Equal(n.Parts, []string{oldName}) { // the whole row
					n.Parts = []string{t.Name}
				}
				if len(n.Parts) < 2 || n.Parts[len(n.Parts)-2] != oldName {
					break
				}
				named := func(c schema.ViewColumn) bool { return c.Name == n.Parts[len(n.Parts)-1] }
				if i := slices.IndexFunc(oldColumns, named); i >= 0 && t.ColumnByID(oldColumns[i].ID) >= 0 {
					n.Parts = append(slices.Clone(qualifier), t.Columns[t.ColumnByID(oldColumns[i].ID)].Name)
				}
			}
			return true
		})
	}
	rename(query, nil)
	return format.Expr(query.Where)
}

// declares reports whether a FROM list has a table under that name.
func declares(from []ast.TableExpr, name string) bool {
	return slices.ContainsFunc(from, func(item ast.TableExpr) bool {
		switch item := item.(type) {
		case *ast.TableRef:
			return item.Alias.Name == name || item.Alias.Name == "" && item.Name.Parts[len(item.Name.Parts)-1] == name
		case *ast.SubqueryRef:
			return item.Alias.Name == name
		case *ast.JoinExpr:
			return declares([]ast.TableExpr{item.Left, item.Right}, name)
		}
		return false
	})
}
