package bind

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// naming records what the names of the analyzed text stand for, while b binds that text. Its methods
// do nothing on a nil receiver.
type naming struct {
	*stored.Uses
	b *Binder
}

func namedObject(o *schema.Object) stored.Object {
	return stored.Object{ID: o.ID, Namespace: o.Namespace, Name: o.Name}
}

func namedTable(t *schema.Table) stored.Object {
	return stored.Object{ID: schema.ObjectID(t.ID), Namespace: t.Namespace, Name: t.Name}
}

// skipsLateChecks reports whether the analyzed text is stored already or comes from a dump.
func (n *naming) skipsLateChecks() bool {
	if n == nil || n.b.Stored != nil || n.b.Options.Setting == nil {
		return n != nil
	}
	checks, _ := n.b.Options.Setting("check_function_bodies")
	return checks == "off"
}

// noteRelation records a relation in FROM. access is nil for a system table.
func (n *naming) noteRelation(ref *ast.TableRef, o stored.Object, access *privilege.Access) {
	if n == nil {
		return
	}
	if access == nil {
		o.ID = 0
	} else {
		n.Sources[&ref.Alias] = stored.Source{Object: o, RowType: o.ID, Access: access}
	}
	n.Objects[&ref.Name] = o
}

// noteFunctionInFrom records the first function of ref. c is nil for a built-in function.
func (n *naming) noteFunctionInFrom(ref *ast.FuncRef, c *routineCall, call logical.SetCall) {
	if n == nil {
		return
	}
	parts := ref.Funcs[0].Name.Parts
	source, row := stored.Source{Object: stored.Object{Name: parts[len(parts)-1]}}, (*types.Def)(nil)
	if c != nil {
		source.ID, row = c.object.ID, c.result.Def
	} else if len(call.Args) > 0 { // unnest and json_populate_record return rows of their argument's type
		row = call.Args[0].Type().Def
	}
	if row != nil && slices.EqualFunc(row.Fields, call.Out, func(f types.Field, col logical.Col) bool { return f.Name == col.Name }) {
		source.RowType = schema.ObjectID(row.OID)
	}
	n.Sources[&ref.Alias] = source
}

// noteColumn records a column, unless it belongs to an item of FROM.
func (n *naming) noteColumn(ref *ast.ColumnRef, c itemCol) {
	if n == nil || c.from == nil {
		return
	}
	for _, s := range n.Sources {
		if s.Access == c.from {
			return
		}
	}
	n.Columns[&ref.Parts[len(ref.Parts)-1]] = schema.Dependency{ID: c.from.Relation, Column: c.column}
}

// noteField records that name selects field i of a row type.
func (n *naming) noteField(name *string, row *types.Def, i int) {
	if n == nil {
		return
	}
	if n.Text.Kind == stored.Query && n.b.creationFields[row] != nil {
		n.PresentFields[name] = row.Fields[i].Name
		return // a view finds the fields of its whole rows under their old names
	}
	if columns := stored.ColumnsOf(n.b.View(), schema.ObjectID(row.OID)); i < len(columns) {
		n.Fields[name] = schema.Dependency{ID: schema.ObjectID(row.OID), Column: columns[i].ID}
	}
}

func (n *naming) noteParameter(ref *ast.ColumnRef, p stored.Parameter) {
	if n != nil {
		n.Parameters[ref] = p
	}
}

func (n *naming) noteLiteral(pos int, l stored.Literal) {
	if n != nil && (l.Type.Def != nil || l.Type.ID.Elem().IsReg()) {
		n.Literals[pos] = l
	}
}

// noteTargets records the relations and columns that a bound statement writes to.
func (n *naming) noteTargets(s ast.Stmt) (err error) {
	ast.Walk(s, func(node any) bool {
		var written writtenColumns
		var name *ast.Name
		var alias, constraint *string
		switch s := node.(type) {
		case *ast.Insert:
			name, alias = &s.Table, &s.Alias
			written.add(s.Cols, s.Parts...)
			if c := s.OnConflict; c != nil {
				constraint = &c.Constraint
				written.add(nil, c.Target...)
				written.addAssigned(c.Update)
			}
		case *ast.Update:
			name, alias = &s.Table.Name, &s.Table.Alias.Name
			written.addAssigned(s.Set)
		case *ast.Delete:
			name, alias = &s.Table.Name, &s.Table.Alias.Name
		case *ast.Merge:
			name, alias = &s.Table.Name, &s.Table.Alias.Name
			for _, w := range s.Whens {
				written.add(w.Cols)
				written.addAssigned(w.Set)
			}
		default:
			return true
		}
		err = cmp.Or(err, n.noteTarget(name, alias, constraint, written))
		return true
	})
	return err
}

func (n *naming) noteTarget(name *ast.Name, alias, constraint *string, written writtenColumns) error {
	r, err := n.b.LookupStoredRelation(*name)
	if err != nil {
		return err
	}
	t := r.Table
	if t == nil {
		t = ViewAsTable(r.Object)
	}
	n.Objects[name], n.Targets[alias] = namedTable(t), namedTable(t)
	if constraint != nil && *constraint != "" {
		n.Constraints[constraint] = t
	}
	for _, path := range written {
		i := t.Column(path[0])
		if i < 0 {
			continue
		}
		n.Columns[&path[0]] = schema.Dependency{ID: schema.ObjectID(t.ID), Column: t.Columns[i].ID}
		for k, row := 1, t.Columns[i].Type.Def; k < len(path) && row != nil; k++ {
			if field := n.b.fieldIndex(row, path[k]); field >= 0 {
				n.noteField(&path[k], row, field)
				row = row.Fields[field].Type.Def
			}
		}
	}
	return nil
}

// writtenColumns lists the columns that a statement names outside expressions. Each entry is part of
// the tree, and has the name of a column followed by those of fields.
type writtenColumns [][]string

// add appends names, and the columns among elements, which may have subscripts.
func (w *writtenColumns) add(names []ast.Name, elements ...ast.Expr) {
	for _, name := range names {
		*w = append(*w, name.Parts)
	}
	for _, e := range elements {
		switch e := e.(type) {
		case *ast.Subscript:
			w.add(nil, e.X)
		case *ast.ColumnRef:
			*w = append(*w, e.Parts)
		}
	}
}

func (w *writtenColumns) addAssigned(list []ast.Assignment) {
	for _, a := range list {
		w.add(a.Cols, a.Target)
	}
}
