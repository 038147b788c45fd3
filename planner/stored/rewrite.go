package stored

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// LostFieldError says that a change drops or retypes a field that a text selects from a row.
type LostFieldError struct {
	RowType Object
	Field   string
}

func (e LostFieldError) Error() string {
	return "field " + e.Field + " of " + e.RowType.Name + " is in use"
}

// Rewrite returns a text that means after the change what the analyzed text meant before it, and the
// references of a Query. It changes u.Tree, so it can be called only once.
func (u *Uses) Rewrite(c *Change) (sql string, refs []schema.ViewRef, err error) {
	before, outputs := u.Text.Format(u.Tree), outputNames(u.Tree)
	if err := cmp.Or(u.keepSourceNames(c), u.renameFields(c), u.padRowCasts(c)); err != nil {
		return "", nil, err
	}
	u.printLiterals(c)
	if u.Text.Kind == Query {
		refs = *u.Text.Refs
	} else {
		u.renameObjects(c)
		u.renameColumns(c)
		u.numberParameters(c)
	}
	// An outer query may know a column by the name that its expression used to imply.
	for target, name := range outputs {
		if impliedName(target.Expr) != name {
			target.Alias = name
		}
	}
	if sql = u.Text.Format(u.Tree); sql == before {
		return u.source, refs, nil
	}
	refs, err = u.moveRefs(refs, sql)
	return sql, refs, err
}

func lastPart(parts []string) *string { return &parts[len(parts)-1] }

// each visits the nodes of one type.
func each[T any](tree *Tree, visit func(T)) {
	ast.Walk(tree, func(n any) bool {
		if node, ok := n.(T); ok {
			visit(node)
		}
		return true
	})
}

// outputNames returns the names of the output columns that have no alias.
func outputNames(tree *Tree) map[*ast.Target]string {
	names := map[*ast.Target]string{}
	each(tree, func(s ast.Stmt) {
		var list []ast.Target
		switch s := s.(type) {
		case *ast.Select:
			list = s.Targets
		case *ast.Insert:
			list = s.Returning
		case *ast.Update:
			list = s.Returning
		case *ast.Merge:
			list = s.Returning
		case *ast.Delete:
			list = s.Returning
		}
		for i := range list {
			if list[i].Alias == "" {
				names[&list[i]] = impliedName(list[i].Expr)
			}
		}
	})
	return names
}

func impliedName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.ColumnRef:
		return *lastPart(e.Parts)
	case *ast.FuncCall:
		return *lastPart(e.Name.Parts)
	case *ast.Field:
		return e.Name
	}
	return ""
}

// renameObjects writes the qualified names of relations, functions, types and sequences.
func (u *Uses) renameObjects(c *Change) {
	each(u.Tree, func(call *ast.FuncCall) {
		// Built-in functions can also be called in public, where a later function would hide them.
		if _, isUsers := u.Objects[&call.Name]; !isUsers && len(call.Name.Parts) == 2 && call.Name.Parts[0] == "public" {
			call.Name.Parts = call.Name.Parts[1:]
		}
	})
	for name, o := range u.Objects {
		now := c.renamed(o)
		if o.Namespace != "pg_catalog" {
			name.Parts = []string{now.Namespace, now.Name}
		}
		if now != o {
			u.dropSchemaOfColumns(o)
		}
	}
	for alias, o := range u.Targets {
		if *alias == "" && c.renamed(o).Name != o.Name {
			*alias = o.Name
		}
	}
	for name, d := range u.Types {
		if *lastPart(name.Name.Parts) == "_"+d.Name { // the name of the array type
			name.Dims++
		}
		now := c.renamed(Object{schema.ObjectID(d.OID), d.Namespace, d.Name})
		name.Name.Parts = []string{now.Namespace, now.Name}
	}
	for arg, o := range u.Sequences {
		now := c.renamed(o)
		name := &ast.Const{Kind: ast.String, Raw: format.Ident(now.Namespace) + "." + format.Ident(now.Name)}
		arg.Expr = &ast.Cast{X: name, Type: ast.TypeName{Name: ast.Name{Parts: []string{"regclass"}}}}
	}
	for name, old := range u.Constraints {
		if now := c.altered[schema.ObjectID(old.ID)].table; now != nil {
			*name = constraintName(*name, old, now)
		}
	}
}

// constraintName returns the name that a unique constraint of old has in now.
func constraintName(name string, old, now *schema.Table) string {
	if name == old.KeyName {
		return cmp.Or(now.KeyName, name)
	}
	for _, x := range now.Indexes {
		if was := old.IndexNamed(name); was != nil && was.ID == x.ID {
			return x.Name
		}
	}
	return name
}

// dropSchemaOfColumns turns schema.table.column into table.column for a relation that is renamed.
func (u *Uses) dropSchemaOfColumns(o Object) {
	each(u.Tree, func(ref *ast.ColumnRef) {
		if n := len(ref.Parts); n > 2 && ref.Parts[n-3] == o.Namespace && ref.Parts[n-2] == o.Name {
			ref.Parts = ref.Parts[n-2:]
		}
	})
}

// renameColumns writes the new names of the columns for which no alias can stand.
func (u *Uses) renameColumns(c *Change) {
	for name, d := range u.Columns {
		if col := columnByID(c.altered[d.ID].columns, d.Column); col != nil {
			*name = col.Name
		}
	}
	t := u.Text.Table
	if t == nil || u.Text.Kind == Trigger {
		return
	}
	// An expression of a table needs the table's name only for the whole row.
	table := []string{c.renamed(Object{schema.ObjectID(t.ID), t.Namespace, t.Name}).Name}
	each(u.Tree, func(star *ast.Star) {
		if star.Qualifier != nil {
			star.Qualifier = table
		}
	})
	each(u.Tree, func(ref *ast.ColumnRef) {
		if _, isColumn := u.Columns[lastPart(ref.Parts)]; isColumn {
			ref.Parts = ref.Parts[len(ref.Parts)-1:]
		} else if slices.Equal(ref.Parts, []string{t.Name}) {
			ref.Parts = table
		}
	})
}

func (u *Uses) renameFields(c *Change) error {
	if c.ForDisplay {
		for name, present := range u.PresentFields {
			*name = present
		}
	}
	for name, d := range u.Fields {
		now, ok := c.altered[d.ID]
		if !ok {
			continue
		}
		col := columnByID(now.columns, d.Column)
		if col == nil || col.Type != columnByID(now.oldColumns, d.Column).Type {
			return LostFieldError{now.Object, *name}
		}
		*name = col.Name
	}
	return nil
}

func (u *Uses) printLiterals(c *Change) {
	each(u.Tree, func(k *ast.Const) {
		if l, ok := u.Literals[k.Pos]; ok && k.Kind == ast.String && k.Raw == l.Raw && c.PrintLiteral != nil {
			k.Raw = c.PrintLiteral(l)
		}
	})
}

// keepSourceNames gives the items of FROM aliases under which they and their columns keep their old
// names. The rest of the text, with its subqueries and USING lists, can then stay as it is.
func (u *Uses) keepSourceNames(c *Change) error {
	named := u.columnNames()
	for alias, s := range u.Sources {
		if u.Text.Kind == Query && s.Access != nil {
			continue // its reference has the old names
		}
		if now, ok := c.altered[s.RowType]; ok {
			var err error
			if alias.Cols, err = columnAliases(alias.Cols, now, named, s.Access == nil); err != nil {
				return err
			}
		}
		if alias.Name == "" && (alias.Cols != nil || c.renamed(s.Object).Name != s.Name) {
			alias.Name = s.Name
			u.dropSchemaOfColumns(s.Object)
		}
	}
	return nil
}

// columnNames returns the names by which the text refers to columns.
func (u *Uses) columnNames() map[string]bool {
	named := map[string]bool{}
	each(u.Tree, func(ref *ast.ColumnRef) {
		if _, isParameter := u.Parameters[ref]; !isParameter {
			named[*lastPart(ref.Parts)] = true
		}
	})
	each(u.Tree, func(join *ast.JoinExpr) {
		for _, name := range join.Using {
			named[name] = true
		}
	})
	return named
}

// columnAliases returns the shortest list of aliases under which the columns of now have the names
// that they had under the old aliases. A new column gets a name that is not among named.
func columnAliases(aliases []string, now altered, named map[string]bool, isFunction bool) (list []string, err error) {
	known, taken := map[schema.ColumnID]string{}, maps.Clone(named)
	for i, was := range now.oldColumns {
		name := was.Name
		if i < len(aliases) {
			name = aliases[i]
		}
		known[was.ID], taken[name] = name, true
		// The columns of a relation are protected by dependencies instead.
		if col := columnByID(now.columns, was.ID); isFunction && named[name] && (col == nil || col.Type != was.Type) {
			return nil, LostFieldError{now.Object, was.Name}
		}
	}
	needed := 0
	for i, col := range now.columns {
		name, isOld := known[col.ID]
		if !isOld {
			name = col.Name
			for n := 1; taken[name]; n++ {
				name = "column" + strconv.Itoa(n)
			}
			taken[name] = true
		}
		if list = append(list, name); name != col.Name {
			needed = i + 1
		}
	}
	switch {
	case len(aliases) > len(now.oldColumns): // the column of WITH ORDINALITY follows
		return append(list, aliases[len(now.oldColumns):]...), nil
	case needed == 0:
		return nil, nil
	}
	return list[:needed], nil
}

// numberParameters writes $n for a parameter that a new column would hide, or that is qualified with
// the old name of its function.
func (u *Uses) numberParameters(c *Change) {
	_, isRenamed := c.altered[u.Text.HolderID()]
	for ref, p := range u.Parameters {
		if isStale := isRenamed && len(ref.Parts) > 1; !isStale && !c.addsColumnName(*lastPart(ref.Parts)) {
			continue
		}
		var e ast.Expr = &ast.Param{N: p.N}
		if p.IsField {
			e = &ast.Field{X: e, Name: *lastPart(ref.Parts)}
		}
		replace(reflect.ValueOf(u.Tree), ref, e)
	}
}

// RemoveCasts stores a Query without some of its casts. It changes u.Tree.
func (u *Uses) RemoveCasts(casts map[*ast.Cast]bool) error {
	var outerFirst []*ast.Cast
	each(u.Tree, func(cast *ast.Cast) {
		if casts[cast] {
			outerFirst = append(outerFirst, cast)
		}
	})
	for _, cast := range outerFirst {
		replace(reflect.ValueOf(u.Tree), cast, cast.X)
	}
	sql := u.Text.Format(u.Tree)
	refs, err := u.moveRefs(*u.Text.Refs, sql)
	if err == nil {
		*u.Text.SQL, *u.Text.Refs = sql, refs
	}
	return err
}

// replace puts e wherever the tree v has old.
func replace(v reflect.Value, old, e ast.Expr) {
	switch v.Kind() {
	case reflect.Interface, reflect.Pointer:
		if v.Kind() == reflect.Interface && v.Interface() == any(old) {
			v.Set(reflect.ValueOf(e))
		} else {
			replace(v.Elem(), old, e)
		}
	case reflect.Slice:
		for i := range v.Len() {
			replace(v.Index(i), old, e)
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			replace(field, old, e)
		}
	default:
	}
}

// moveRefs returns the references of a query with the positions that their names have in sql.
func (u *Uses) moveRefs(refs []schema.ViewRef, sql string) ([]schema.ViewRef, error) {
	if len(refs) == 0 {
		return nil, nil
	}
	text := u.Text
	text.SQL = &sql
	tree, err := text.Parse()
	if err != nil {
		return nil, err
	}
	from, to := namePositions(u.Tree), namePositions(tree)
	if len(from) != len(to) {
		return nil, sqlerr.NotSupported("a change that rewrites the stored query %s", *u.Text.SQL)
	}
	var moved []schema.ViewRef
	for _, ref := range refs {
		if i := slices.Index(from, ref.Pos); i >= 0 {
			ref.Pos = to[i]
			moved = append(moved, ref)
		}
	}
	return moved, nil
}

// namePositions lists the positions at which a query can have a reference.
func namePositions(tree *Tree) (list []int) {
	each(tree, func(n any) {
		switch n := n.(type) {
		case *ast.TableRef:
			list = append(list, n.Pos)
		case *ast.FuncCall:
			list = append(list, n.Name.Pos)
		case *ast.Cast:
			list = append(list, n.Type.Pos)
		case *ast.Const:
			list = append(list, n.Pos)
		case *ast.FuncRef:
			for _, d := range slices.Concat(n.ColDefs, slices.Concat(n.FuncDefs...)) {
				list = append(list, d.Type.Pos)
			}
		}
	})
	return list
}
