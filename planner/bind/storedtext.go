package bind

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/format"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// naming collects, while an expression is bound, which parts of its tree name columns,
// sequences and types of the catalog.
type naming struct {
	columns   map[*ast.ColumnRef]int           // ids of columns
	sequences map[*ast.FuncCall]*schema.Object // of nextval and its relatives
	types     map[*ast.TypeName]*types.Def
	functions map[*ast.FuncCall]*schema.Object // user-defined ones
}

func newNaming() *naming {
	return &naming{
		columns: map[*ast.ColumnRef]int{}, sequences: map[*ast.FuncCall]*schema.Object{},
		types: map[*ast.TypeName]*types.Def{}, functions: map[*ast.FuncCall]*schema.Object{},
	}
}

// StoredExpr is the text of an expression that a table stores, with what it names.
type StoredExpr struct {
	Tree ast.Expr
	row  *item
	naming
}

// ParseStored reads the text of an expression over one row of t.
func (b *Binder) ParseStored(t *schema.Table, text string) (*StoredExpr, error) {
	tree, err := parse.Expr(text)
	if err != nil {
		return nil, sqlerr.New(sqlerr.InternalError, "expression of relation \"%s\": %v", t.Name, err)
	}
	s := &StoredExpr{Tree: tree, row: b.rowItem(t, ""), naming: *newNaming()}
	inDefault := b.inDefault
	b.inDefault, b.naming = true, &s.naming
	rows := []*item{s.row}
	if b.inTriggerCondition {
		rows = b.triggerRows(t)
	}
	_, err = b.bind(tree, &scope{items: rows, entries: rows, clause: inCheck})
	b.inDefault, b.naming = inDefault, nil
	return s, err
}

// TextToStore returns the text to store of an expression over one row of t: without the
// table's name, which may change, and types and sequences with their namespace, since
// it is read under other search_paths.
func (b *Binder) TextToStore(t *schema.Table, tree ast.Expr) (string, error) {
	b.literals = map[int]*ast.Const{}
	s, err := b.ParseStored(t, format.Expr(tree))
	literals := b.literals
	b.literals = nil
	if err != nil {
		return "", err
	}
	if _, err := b.ParseStored(t, format.Expr(s.Tree)); err != nil { // it needs them without
		for _, c := range literals {
			c.As = ""
		}
	}
	for ref, id := range s.columns {
		if i := s.ordinal(id); i >= 0 {
			ref.Parts = []string{t.Columns[i].Name}
		}
	}
	for name, def := range s.types {
		nameType(name, def, def.Namespace, def.Name)
	}
	for call, o := range s.sequences {
		nameSequence(call, o)
	}
	for call, o := range s.functions {
		call.Name.Parts = []string{o.Namespace, o.Name}
	}
	return format.Expr(s.Tree), nil
}

// nameType puts another name of d, or of arrays of it, into n.
func nameType(n *ast.TypeName, d *types.Def, namespace, name string) {
	if n.Name.Parts[len(n.Name.Parts)-1] == "_"+d.Name {
		n.Dims++ // pg_type.typname of an array
	}
	n.Name.Parts = []string{namespace, name}
}

// nameSequence makes o the argument of a call, as PostgreSQL writes it.
func nameSequence(call *ast.FuncCall, o *schema.Object) {
	name := ast.Const{Kind: ast.String, Raw: format.Ident(o.Namespace) + "." + format.Ident(o.Name)}
	call.Args[0].Expr = &ast.Cast{X: &name, Type: ast.TypeName{Name: ast.Name{Parts: []string{"regclass"}}}}
}

// ordinal returns which column of the row has the id, -1 for none.
func (s *StoredExpr) ordinal(id int) int {
	return slices.IndexFunc(s.row.cols, func(c itemCol) bool { return c.id == id })
}

// NamesColumn reports whether the text names column i.
func (s *StoredExpr) NamesColumn(i int) bool {
	for _, id := range s.columns {
		if s.ordinal(id) == i {
			return true
		}
	}
	return false
}

// Objects returns the types and sequences that the text names, ordered by ID.
func (s *StoredExpr) Objects() (list []schema.Dependency) {
	for _, d := range s.types {
		list = append(list, schema.Dependency{ID: schema.ObjectID(d.OID)})
	}
	for _, o := range s.sequences {
		list = append(list, schema.Dependency{ID: o.ID})
	}
	slices.SortFunc(list, func(a, b schema.Dependency) int { return cmp.Compare(a.ID, b.ID) })
	return slices.Compact(list)
}

// RenameColumn returns the text with another name for column i.
func (s *StoredExpr) RenameColumn(i int, name string) string {
	for ref, id := range s.columns {
		if s.ordinal(id) == i {
			ref.Parts = []string{name}
		}
	}
	return format.Expr(s.Tree)
}

// RenameObjects gives the types, sequences and functions of the text the names that they have in to, and
// reports whether it has any of those.
func (s *StoredExpr) RenameObjects(to map[schema.ObjectID]*schema.Object) (found bool) {
	for call, o := range s.sequences {
		if n := to[o.ID]; n != nil {
			nameSequence(call, n)
			found = true
		}
	}
	for call, o := range s.functions {
		if n := to[o.ID]; n != nil {
			call.Name.Parts, found = []string{n.Namespace, n.Name}, true
		}
	}
	for ref, d := range s.types {
		if n := to[schema.ObjectID(d.OID)]; n != nil {
			nameType(ref, d, n.Namespace, n.Name)
			found = true
		}
	}
	return found
}

// name notes what a column reference was bound to.
func (n *naming) name(ref *ast.ColumnRef, e expr.Expr) {
	if c, ok := e.(expr.Column); ok && n != nil {
		n.columns[ref] = c.Index
	}
}

// typed notes a type name that was bound to t.
func (n *naming) typed(name *ast.TypeName, t types.Type) {
	if d := userDef(t); d != nil && d.Name != "" && n != nil {
		n.types[name] = d
	}
}
