package syscat

import (
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/syntax/lex"
	"github.com/dejaq/fasti/sql/syntax/parse"
	"github.com/dejaq/fasti/sql/value"
)

// plannerCatalog lets the planner find the tables of a Reader.
type plannerCatalog struct{ r *Reader }

// Table implements resolve.Catalog.
func (c plannerCatalog) Table(namespace, name string) (*schema.Table, bool) {
	if t := c.r.Table(namespace, name); t != nil {
		return t, true
	}
	return c.r.view.Table(namespace, name), false
}

// storedOptions returns the surroundings in which the names of stored SQL are looked up.
func (r *Reader) storedOptions() resolve.Options {
	values := *value.Default()
	values.Names = r.Names(func() *catalog.View { return r.view }, nil, "")
	return resolve.Options{Catalog: plannerCatalog{r}, View: r.view, Values: &values}
}

// shownBody is shown for the RETURN or BEGIN ATOMIC body of a function.
func (r *Reader) shownBody(o *schema.Object) string {
	return r.shown(bind.WithFixedBody(r.storedOptions(), o).Body)
}

// shown returns the text of a stored expression as the session would write it: types and
// sequences, which are stored with their namespace, without it where they are visible.
func (r *Reader) shown(text string) string {
	return r.shownCasts(r.shownCalls(text), &resolve.Stored{Namespace: "public"})
}

// shownCasts is shown for the types in casts and for the literals that name objects. scope resolves
// those literals.
func (r *Reader) shownCasts(text string, scope *resolve.Stored) string {
	if !strings.Contains(text, "::") {
		return text
	}
	var b strings.Builder
	done := 0
	put := func(from, to int32, name string) {
		b.WriteString(text[done:from])
		b.WriteString(name)
		done = int(to)
	}
	for c := lex.Open(text); !c.Is(lex.EOF); c.Next() {
		t := c.Ahead(1)
		switch {
		case c.Is(lex.String) && t.Kind == lex.Typecast && c.Ahead(3).Kind != lex.LBracket:
			if name, ok := r.shownObject(c.Tok().Text, c.Ahead(2).Text, scope); ok {
				put(c.Tok().Pos, c.Tok().End, format.String(name))
			}
		case c.Is(lex.Typecast) && c.Ahead(2).Kind == lex.Dot:
			for _, w := range r.named(classType, t.Text, c.Ahead(3).Text) {
				put(t.Pos, c.Ahead(3).End, r.displayName(classType, w))
			}
		}
	}
	return b.String() + text[done:]
}

// shownObject returns the session's name for a stored literal, if its type is regclass or a relative.
func (r *Reader) shownObject(literal, typeName string, scope *resolve.Stored) (name string, ok bool) {
	reg, _ := resolve.BuiltinTypeID(typeName)
	if !reg.IsReg() {
		return "", false
	}
	names := resolve.New(r.storedOptions())
	names.Stored = scope
	oid, err := names.LiteralValues().Names.NameOID(reg, literal)
	if err != nil {
		return "", false
	}
	return r.OIDName(reg, oid)
}

// viewText returns the query of a view with the names that things have now, "" for what is
// no view and for the views of the system, which Fasti computes.
func (r *Reader) viewText(oid uint32, pretty bool) string {
	o := r.view.ObjectByID(schema.ObjectID(oid))
	if t := r.view.TableByID(schema.TableID(oid)); t != nil && t.Materialized != nil {
		o = bind.AsView(t)
	}
	if o == nil || o.View == nil {
		return ""
	}
	text := r.shownCasts(r.withCurrentNames(r.withCurrentFields(stored.OfView(o))), stored.OfView(o).Scope())
	return withNames(text, o.View.Columns, pretty) + ";"
}

// withCurrentFields returns a stored query and its references, with the present names of the fields
// that it selects from whole rows. Aliases cannot keep the old names of those, as they do for columns.
func (r *Reader) withCurrentFields(query stored.Text) (string, []schema.ViewRef) {
	hasRenamedColumn := func(ref schema.ViewRef) bool {
		_, columns, known := r.seen(ref)
		return !slices.Equal(columns, known)
	}
	if slices.ContainsFunc(*query.Refs, hasRenamedColumn) {
		// Errors are ignored, because a broken text must not make the catalog unreadable.
		if uses, err := (bind.Analyzer{Options: r.storedOptions()}).Analyze(query); err == nil {
			if sql, refs, err := uses.Rewrite(&stored.Change{ForDisplay: true}); err == nil {
				return sql, refs
			}
		}
	}
	return *query.SQL, *query.Refs
}

// withCurrentNames returns a stored query with the present names of the objects that refs lists.
func (r *Reader) withCurrentNames(text string, refs []schema.ViewRef) string {
	refs = slices.Clone(refs)
	slices.SortFunc(refs, func(a, b schema.ViewRef) int { return a.Pos - b.Pos })
	// The planner may read a subquery twice, as that of IN in a select list.
	refs = slices.CompactFunc(refs, func(a, b schema.ViewRef) bool { return a.Pos == b.Pos })
	var b strings.Builder
	done := 0
	c := lex.Open(text)
	for _, ref := range refs {
		for c.Pos() < ref.Pos && !c.Is(lex.EOF) {
			c.Next()
		}
		b.WriteString(text[done:c.Pos()])
		if c.Is(lex.String) { // the sequence of nextval, or the table of read_parquet
			name := r.relationName(uint32(ref.ID))
			if o := r.view.ObjectByID(ref.ID); o != nil && c.Ahead(2).Text == "regclass" { // shownCasts shortens it
				name = quote(o.Namespace) + "." + quote(o.Name)
			}
			b.WriteString(format.String(name))
			done = int(c.Next().End)
			continue
		}
		name := c.Next().Text
		for c.Accept(lex.Dot) {
			name = c.Next().Text
		}
		done = c.PrevEnd()
		if f := r.view.ObjectByID(ref.ID); f != nil && f.Function != nil {
			b.WriteString(r.displayName(classProc, r.byOID("pg_proc", uint32(f.ID))))
			continue
		}
		if d := r.view.TypeDefByID(ref.ID); d != nil && ref.Columns == nil { // a reference to a relation has columns
			b.WriteString(r.displayName(classType, r.byOID("pg_type", d.OID)))
			continue
		}
		b.WriteString(r.relationName(uint32(ref.ID)))
		now, columns, known := r.seen(ref)
		alias := name
		if c.AcceptWord(lex.KwAs) {
			alias = c.Next().Text
		}
		if c.Is(lex.LParen) { // it names the first columns itself
			c.Next()
			for i := 0; !c.Is(lex.RParen); c.Next() {
				if !c.Is(lex.Comma) {
					known[i] = c.Tok().Text
					i++
				}
			}
			c.Next()
		}
		done = c.PrevEnd()
		switch {
		case !slices.Equal(columns, known):
			b.WriteString(" AS " + format.Ident(alias) + " (" + quoteAll(known) + ")")
		case alias != now:
			b.WriteString(" AS " + format.Ident(alias))
		}
	}
	return b.String() + text[done:]
}

// seen returns the name and the columns of a relation that a view reads, and the columns
// under the names that the text of the view has for them.
func (r *Reader) seen(ref schema.ViewRef) (name string, columns, known []string) {
	var all []schema.Column
	if t := r.view.TableByID(schema.TableID(ref.ID)); t != nil {
		name, all = t.Name, t.Columns
	} else if o := r.view.ObjectByID(ref.ID); o != nil && o.View != nil {
		name, all = o.Name, o.View.Columns
	}
	taken := map[string]bool{}
	for _, c := range ref.Columns {
		taken[c.Name] = true
	}
	for _, c := range all {
		columns = append(columns, c.Name)
		i := slices.IndexFunc(ref.Columns, func(k schema.ViewColumn) bool { return k.ID == c.ID })
		if i >= 0 {
			known = append(known, ref.Columns[i].Name)
			continue
		}
		name := c.Name // came later: the text must not find it under a name that it has
		for taken[name] {
			name += "_1"
		}
		known = append(known, name)
	}
	return name, columns, known
}

// withNames returns a query whose columns have the names of cols.
func withNames(query string, cols []schema.Column, pretty bool) string {
	list, err := parse.Parse(query, parse.Options{})
	if err != nil || len(list) != 1 {
		return query
	}
	tree := list[0].AST.(ast.Query)
	if _, ok := tree.(*ast.Values); ok {
		return format.View(namedValues(tree, cols), pretty)
	}
	first := tree // its names count
	for {
		o, ok := first.(*ast.SetOp)
		if !ok {
			break
		}
		first = o.Left
	}
	s, ok := first.(*ast.Select)
	if !ok || len(s.Targets) != len(cols) {
		return format.View(tree, pretty)
	}
	numberRenamedOutputs(tree, s, cols)
	for i := range s.Targets {
		t := &s.Targets[i]
		if ref, ok := t.Expr.(*ast.ColumnRef); ok && ref.Parts[len(ref.Parts)-1] == cols[i].Name {
			t.Alias = ""
		} else {
			t.Alias = cols[i].Name
		}
	}
	if tree == first {
		unqualify(s)
	}
	return format.View(tree, pretty)
}

// unqualify removes the relation's name from the columns of a query that reads only one, as PostgreSQL does.
// Subqueries keep theirs.
func unqualify(s *ast.Select) {
	if len(s.From) != 1 {
		return
	}
	if _, isJoin := s.From[0].(*ast.JoinExpr); isJoin {
		return
	}
	// In these places, a bare name would mean the output column that has it.
	isShadowed := map[ast.Expr]bool{}
	keys := slices.Concat(s.GroupBy, s.DistinctOn)
	for _, key := range s.Tail.OrderBy {
		keys = append(keys, key.Expr)
	}
	for _, key := range keys {
		ref, ok := key.(*ast.ColumnRef)
		isShadowed[key] = ok && slices.ContainsFunc(s.Targets, func(t ast.Target) bool { return t.Alias == ref.Parts[len(ref.Parts)-1] })
	}
	ast.Walk(s, func(n any) bool {
		switch n := n.(type) {
		case *ast.ColumnRef:
			if len(n.Parts) == 2 && !isShadowed[n] {
				n.Parts = n.Parts[1:]
			}
		case ast.Query:
			return n == s
		}
		return true
	})
}

// numberRenamedOutputs makes the clauses of a query refer by number to the output columns that cols
// renames. first is the SELECT that names those columns.
func numberRenamedOutputs(query ast.Query, first *ast.Select, cols []schema.Column) {
	number := func(e *ast.Expr) {
		ref, ok := (*e).(*ast.ColumnRef)
		if !ok || len(ref.Parts) > 1 { // the stored text qualifies input columns
			return
		}
		for i, t := range first.Targets {
			name := t.Alias
			if column, ok := t.Expr.(*ast.ColumnRef); ok && name == "" {
				name = column.Parts[len(column.Parts)-1]
			}
			if name == ref.Parts[0] && name != cols[i].Name {
				*e = &ast.Const{Kind: ast.Integer, Raw: strconv.Itoa(i + 1)}
			}
		}
	}
	for _, list := range [][]ast.Expr{first.GroupBy, first.DistinctOn} {
		for i := range list {
			number(&list[i])
		}
	}
	for i := range first.Tail.OrderBy {
		number(&first.Tail.OrderBy[i].Expr)
	}
	for op, ok := query.(*ast.SetOp); ok; op, ok = op.Left.(*ast.SetOp) {
		for i := range op.Tail.OrderBy {
			number(&op.Tail.OrderBy[i].Expr)
		}
	}
}

// dependenciesOfFunction returns what a function depends on, including the targets of writes and the
// sequences that an earlier release has not recorded.
func (r *Reader) dependenciesOfFunction(o *schema.Object) []schema.Dependency {
	if o.Function.Standard {
		fixed := o.Clone()
		if _, err := (bind.Analyzer{Options: r.storedOptions()}).Fix(stored.OfBody(fixed)); err == nil {
			return fixed.Depends
		}
	}
	return o.Depends
}

// constraintsOfBody returns the OIDs of the constraints that must exist before a function is created.
func (r *Reader) constraintsOfBody(o *schema.Object) (oids []uint32) {
	if f := o.Function; !f.Standard || !strings.Contains(f.Body, "GROUP BY") && !strings.Contains(f.Body, "ON CONSTRAINT") {
		return nil
	}
	uses, err := bind.Analyzer{Options: r.storedOptions()}.Analyze(stored.OfBody(o))
	if err != nil {
		return nil // a broken body must not make the catalog unreadable
	}
	for name, t := range uses.Constraints {
		for _, w := range r.find("pg_constraint", "conrelid", tableOID(t)) {
			if w.text("conname") == *name {
				oids = append(oids, w.oid("oid"))
			}
		}
	}
	slices.Sort(oids)
	return slices.Compact(oids)
}

// namedValues returns VALUES whose columns have the names of cols, not column1 and so on.
func namedValues(values ast.Query, cols []schema.Column) ast.Query {
	const alias = "*VALUES*"
	s, same := &ast.Select{From: []ast.TableExpr{&ast.SubqueryRef{Query: values, Alias: ast.TableAlias{Name: alias}}}}, true
	for i, c := range cols {
		name := "column" + strconv.Itoa(i+1)
		s.Targets = append(s.Targets, ast.Target{Expr: &ast.ColumnRef{Parts: []string{name}}, Alias: c.Name})
		same = same && c.Name == name
	}
	if same {
		return values
	}
	return s
}
