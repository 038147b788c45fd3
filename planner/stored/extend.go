package stored

import (
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// Extend returns the analyzed SELECT of a view with one more output column, as a query that can define the
// view again. The expression e uses the present names of tables and columns, and has no subquery. Extend changes u.Tree.
func (u *Uses) Extend(view *catalog.View, e ast.Expr, name string) (*ast.Select, error) {
	q, ok := u.Tree.Statements[0].(*ast.Select)
	if !ok {
		return nil, sqlerr.NotSupported("a further column in a query that is not a plain SELECT")
	}
	added, err := Text{Kind: Default, SQL: new(format.Expr(e))}.Parse() // a copy
	if err != nil {
		return nil, err
	}
	sources := u.withOldNames(view)
	unchanged := &Change{ForDisplay: true}
	if err := u.renameFields(unchanged); err != nil {
		return nil, err
	}
	u.renameObjects(unchanged)
	var visible []renamedSource
	ast.Walk(q.From, func(n any) bool {
		if ref, ok := n.(*ast.TableRef); ok {
			visible = append(visible, sources[ref])
		}
		_, isQuery := n.(ast.Query)
		return !isQuery
	})
	each(added, func(ref *ast.ColumnRef) {
		if err == nil {
			err = toOldName(ref, visible)
		}
	})
	q.Targets = append(q.Targets, ast.Target{Expr: added.Expr, Alias: name})
	return q, err
}

// renamedSource relates the present names of a relation in FROM to those in a stored query.
type renamedSource struct {
	name, oldName string
	oldColumns    map[string]string
}

// withOldNames gives the relations of a Query the aliases under which its text means the same without its references.
func (u *Uses) withOldNames(view *catalog.View) map[*ast.TableRef]renamedSource {
	named, isNatural := u.columnNames(), false
	each(u.Tree, func(join *ast.JoinExpr) { isNatural = isNatural || join.Natural })
	sources := map[*ast.TableRef]renamedSource{}
	each(u.Tree, func(t *ast.TableRef) {
		i := slices.IndexFunc(*u.Text.Refs, func(r schema.ViewRef) bool { return r.Pos == t.Pos })
		if i < 0 {
			return
		}
		ref, now := (*u.Text.Refs)[i], altered{}
		if table := view.TableByID(schema.TableID(ref.ID)); table != nil {
			now.columns = table.Columns
		} else {
			now.columns = view.ObjectByID(ref.ID).TypedColumns()
		}
		for _, c := range ref.Columns {
			now.oldColumns = append(now.oldColumns, schema.Column{ID: c.ID, Name: c.Name})
		}
		for _, c := range now.columns {
			named[c.Name] = named[c.Name] || isNatural // a later column must not take part in the join
		}
		s, written := renamedSource{t.Alias.Name, t.Alias.Name, map[string]string{}}, t.Alias.Cols
		if s.name == "" {
			s.name, s.oldName = u.Objects[&t.Name].Name, *lastPart(t.Name.Parts)
		}
		t.Alias.Cols, _ = columnAliases(written, now, named, false) // it fails only for a function
		if t.Alias.Cols != nil || s.name != s.oldName {
			t.Alias.Name = s.oldName
		}
		u.dropSchemaOfColumns(Object{Namespace: ref.Namespace, Name: s.oldName})
		for k, c := range now.columns {
			name, old := c.Name, c.Name
			if k < len(t.Alias.Cols) {
				old = t.Alias.Cols[k]
			}
			if slices.Contains(written, old) {
				name = old
			}
			s.oldColumns[name] = old
		}
		sources[t] = s
	})
	return sources
}

// toOldName makes a reference to a column of one of the sources use the names that their aliases give.
func toOldName(ref *ast.ColumnRef, sources []renamedSource) error {
	name, n := *lastPart(ref.Parts), len(ref.Parts)
	var found [][]string
	for _, s := range sources {
		if old, ok := s.oldColumns[name]; ok && (n == 1 || ref.Parts[n-2] == s.name) {
			found = append(found, []string{s.oldName, old})
		}
	}
	switch {
	case len(found) == 1:
		ref.Parts = found[0]
	case slices.ContainsFunc(found, func(parts []string) bool { return parts[1] != name }): // the binder would not notice
		return sqlerr.New(sqlerr.AmbiguousColumn, "column reference \"%s\" is ambiguous", name)
	}
	return nil
}
