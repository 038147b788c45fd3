package bind

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// trace is a column that SEARCH or CYCLE adds to a recursive query: its value in the
// first rows, and in those that follow from a row, whose own value it may name.
type trace struct {
	name        string
	first, next ast.Expr
	end         ast.Expr // a value of rows that nothing follows from; nil for none
}

// nowhere is the place of a node that nobody wrote.
func nowhere() ast.Node { return ast.Node{Pos: -1} }

// added returns the columns that SEARCH and CYCLE add to c, as its recursive term sees them.
func (b *Binder) added(c *ast.CTE) (cols []logical.Col) {
	record := types.Of(types.Record)
	if s := c.Search; s != nil {
		cols = append(cols, b.col(s.Set, record))
	}
	if y := c.Cycle; y != nil {
		cols = append(cols, b.col(y.Mark, types.Of(types.Bool)), b.col(y.Path, record))
	}
	return cols
}

// traversal returns what the SEARCH and CYCLE clauses of c add, as PostgreSQL's
// rewriteSearchCycle.c does: the path to a row as an array of records, or its depth and
// keys as one record; whether the row is in its own path; and that path. cols are the
// columns of the query.
func (b *Binder) traversal(c *ast.CTE, cols []logical.Col) ([]trace, error) {
	col := func(name string) ast.Expr { return &ast.ColumnRef{Node: nowhere(), Parts: []string{name}} }
	row := func(first []ast.Expr, names []string) ast.Expr {
		for _, n := range names {
			first = append(first, col(n))
		}
		return &ast.Row{Elems: first, Explicit: true}
	}
	path := func(name string, names []string) trace {
		here := &ast.Array{Elems: []ast.Expr{row(nil, names)}}
		return trace{name: name, first: here, next: &ast.Binary{Node: nowhere(), Op: "||", L: col(name), R: here}}
	}
	var all []trace
	if s := c.Search; s != nil {
		if err := inColumns(cols, s.By, s.Set, "search", "search sequence", s.Pos); err != nil {
			return nil, err
		}
		if s.Breadth {
			number := func(n string) ast.Expr {
				return &ast.Cast{X: &ast.Const{Kind: ast.Integer, Raw: n}, Type: ast.TypeName{Name: ast.Name{Parts: []string{"int8"}}}}
			}
			depth := &ast.Binary{Node: nowhere(), Op: "+", L: &ast.Field{X: col(s.Set), Name: "f1"}, R: number("1")}
			all = append(all, trace{name: s.Set, first: row([]ast.Expr{number("0")}, s.By), next: row([]ast.Expr{depth}, s.By)})
		} else {
			all = append(all, path(s.Set, s.By))
		}
	}
	y := c.Cycle
	if y == nil {
		return all, nil
	}
	if err := inColumns(cols, y.Cols, y.Mark, "cycle", "cycle mark", y.Pos); err != nil {
		return nil, err
	}
	if err := inColumns(cols, nil, y.Path, "cycle", "cycle path", y.Pos); err != nil {
		return nil, err
	}
	same := func(a, b string) error {
		return sqlerr.New(sqlerr.SyntaxError, "%s column name and %s column name are the same", a, b)
	}
	switch {
	case y.Mark == y.Path:
		return nil, resolve.WithPosition(same("cycle mark", "cycle path"), y.Pos)
	case c.Search != nil && c.Search.Set == y.Mark:
		return nil, resolve.WithPosition(same("search sequence", "cycle mark"), c.Search.Pos)
	case c.Search != nil && c.Search.Set == y.Path:
		return nil, resolve.WithPosition(same("search sequence", "cycle path"), c.Search.Pos)
	}
	seen := &ast.Quantified{Node: nowhere(), Op: "=", X: row(nil, y.Cols), Array: col(y.Path)}
	yes, no, err := b.cycleMarks(y)
	if err != nil {
		return nil, err
	}
	mark := func(cond ast.Expr) ast.Expr {
		return &ast.Case{Whens: []ast.When{{Cond: cond, Then: yes}}, Else: no}
	}
	return append(all, trace{y.Mark, mark(&ast.Const{Kind: ast.False}), mark(seen), yes}, path(y.Path, y.Cols)), nil
}

// inColumns checks that a SEARCH or CYCLE clause lists columns of the query, each once,
// and that the one it adds is not among them.
func inColumns(cols []logical.Col, list []string, added, clause, what string, pos int) error {
	has := func(name string) bool {
		return slices.ContainsFunc(cols, func(c logical.Col) bool { return c.Name == name })
	}
	for i, n := range list {
		if !has(n) {
			return sqlerr.New(sqlerr.SyntaxError, "%s column \"%s\" not in WITH query column list", clause, n).At(pos)
		}
		if slices.Contains(list[:i], n) {
			return sqlerr.New(sqlerr.DuplicateColumn, "%s column \"%s\" specified more than once", clause, n).At(pos)
		}
	}
	if has(added) {
		return sqlerr.New(sqlerr.SyntaxError, "%s column name \"%s\" already used in WITH query column list", what, added).At(pos)
	}
	return nil
}

// cycleMarks returns the values of the mark of rows that are in their own path and of
// others, in the type that both have.
func (b *Binder) cycleMarks(y *ast.Cycle) (yes, no ast.Expr, err error) {
	if y.To == nil {
		return &ast.Const{Kind: ast.True}, &ast.Const{Kind: ast.False}, nil
	}
	marks := []ast.Expr{y.To, y.Default}
	ts := make([]types.Type, len(marks))
	for i, m := range marks {
		e, err := b.bind(m, &scope{})
		if err != nil {
			return nil, nil, err
		}
		ts[i] = e.Type()
	}
	t, err := common(ts, "CYCLE", func(i int) int { return loc(marks[i]) })
	if err != nil {
		return nil, nil, err
	}
	name := ast.TypeName{Name: ast.Name{Parts: []string{t.Udt()}}}
	return &ast.Cast{X: y.To, Type: name}, &ast.Cast{X: y.Default, Type: name}, nil
}

// passing returns the recursive term q with the traces of the row of c that each of its
// rows follows from behind its columns.
func passing(c *ast.CTE, q ast.Query, traces []trace) (ast.Query, error) {
	s, ok := q.(*ast.Select)
	if !ok {
		return nil, sqlerr.New(sqlerr.SyntaxError, "with a SEARCH or CYCLE clause, the right side of the UNION must be a SELECT")
	}
	ref, from := fromNamed(s.From, c.Name)
	switch {
	case ref == nil:
		return nil, sqlerr.New(sqlerr.FeatureNotSupported,
			"with a SEARCH or CYCLE clause, the recursive reference to WITH query \"%s\" must be at the top level of its right-hand SELECT", c.Name)
	case s.Distinct:
		return nil, sqlerr.NotSupported("DISTINCT in a recursive query with a SEARCH or CYCLE clause").At(s.Pos)
	}
	with := *s
	with.Targets = slices.Clone(s.Targets)
	for _, t := range traces {
		with.Targets = append(with.Targets, ast.Target{Expr: &ast.ColumnRef{Node: ast.Node{Pos: ref.Pos}, Parts: []string{from, t.name}}})
	}
	return &with, nil
}

// fromNamed finds a table by its bare name in a FROM list, not in subqueries, and the alias
// by which its columns are known there.
func fromNamed(list []ast.TableExpr, name string) (ref *ast.TableRef, alias string) {
	for _, t := range list {
		switch t := t.(type) {
		case *ast.TableRef:
			if len(t.Name.Parts) == 1 && t.Name.Parts[0] == name {
				return t, cmp.Or(t.Alias.Name, name)
			}
		case *ast.JoinExpr:
			if ref, alias = fromNamed([]ast.TableExpr{t.Left, t.Right}, name); ref != nil {
				return ref, cmp.Or(t.Alias.Name, alias)
			}
		}
	}
	return nil, ""
}

// trace gives the first columns of r the names of cols and adds traces to them. In rows
// that follow from others, those rows' traces stand behind the columns already.
func (b *Binder) trace(r result, cols []logical.Col, traces []trace, follow bool) (result, error) {
	seen := resultItem("", r.cols)
	for i := range seen.cols {
		if i < len(cols) {
			seen.cols[i].name = cols[i].Name
		} else {
			seen.cols[i].name = traces[i-len(cols)].name
		}
	}
	sc := &scope{items: []*item{seen}}
	p := &logical.Project{Input: r.node}
	for _, c := range r.cols[:len(cols)] {
		p.Exprs, p.Out = append(p.Exprs, c.Ref()), append(p.Out, c)
	}
	for _, t := range traces {
		value := t.first
		if follow {
			value = t.next
		}
		e, err := b.bindClean(value, sc)
		if err != nil {
			return r, err
		}
		p.Exprs, p.Out = append(p.Exprs, e), append(p.Out, b.col(t.name, e.Type()))
		if follow && t.end != nil {
			on, err := b.bindClean(&ast.Binary{Node: nowhere(), Op: "<>", L: &ast.ColumnRef{Parts: []string{t.name}}, R: t.end}, sc)
			if err != nil {
				return r, err
			}
			p.Input = &logical.Filter{Input: p.Input, Conds: []expr.Expr{on}}
		}
	}
	return result{p, p.Out}, nil
}
