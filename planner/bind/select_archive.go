package bind

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// This file binds read_parquet. A call reads the table that owns the archive, as far as columns, privileges and
// policies are concerned, so the planner opens no file.

const (
	readParquet = "read_parquet"
	// archiveOf is the argument by which a view names the table. The path would not tell that in a dump, because a
	// restored table has not claimed its folders yet.
	archiveOf = "archive_of"
)

// readsArchive reports whether t calls read_parquet. A user's function of that name on the search path takes precedence.
func (b *Binder) readsArchive(t *ast.FuncRef) bool {
	name := t.Funcs[0].Name.Parts
	isNamed := slices.Equal(name, []string{readParquet}) || slices.Equal(name, []string{"pg_catalog", readParquet})
	return len(t.Funcs) == 1 && isNamed && b.View() != nil && len(b.routinesNamed(t.Funcs[0])) == 0
}

// archiveFolder checks the arguments of read_parquet, and returns the folder and the table that they name.
func archiveFolder(t *ast.FuncRef) (folder string, table *ast.Const, _ error) {
	call, path := t.Funcs[0], ""
	for i, arg := range call.Args {
		x := arg.Expr
		if equal, ok := x.(*ast.Binary); ok && equal.Op == "=" { // DuckDB also names an argument this way
			if name, ok := equal.L.(*ast.ColumnRef); ok {
				arg.Name, x = strings.Join(name.Parts, "."), equal.R
			}
		}
		if cast, ok := x.(*ast.Cast); ok {
			x = cast.X
		}
		switch literal, _ := x.(*ast.Const); {
		case i == 0 && arg.Name == "" && literal != nil && literal.Kind == ast.String:
			path = literal.Raw
		case i > 0 && arg.Name == archiveOf && literal != nil && literal.Kind == ast.String:
			table = literal
		case i == 0 || arg.Name != "union_by_name" || literal == nil: // the files are always united
			return "", nil, sqlerr.NotSupported("read_parquet with other arguments than a literal path and union_by_name").At(t.Pos)
		}
	}
	if t.Ordinality || len(t.ColDefs) > 0 || t.FuncDefs != nil {
		return "", nil, sqlerr.NotSupported("read_parquet with ORDINALITY or a column definition list").At(t.Pos)
	}
	return strings.TrimSuffix(path, "/*.parquet"), table, nil
}

// archivedTable returns the table whose archive a folder is. A name is taken on trust, because the scan opens only
// a folder that the table has claimed.
func (b *Binder) archivedTable(folder string, name *ast.Const) (t *schema.Table, err error) {
	if name != nil {
		t, err = b.tableOfLiteral(name)
	} else if archives, ok := b.Options.Catalog.(resolve.Archives); ok {
		t, err = archives.ArchivedTable(folder)
	}
	if t != nil && t.Sliced() || err != nil {
		return t, err
	}
	return nil, sqlerr.New(sqlerr.UndefinedTable, "\"%s\" is not the archive of a table in this database", folder).
		WithHint("Write 'FOLDER/*.parquet' with a folder from fasti.archives. fasti restore reads the archives of dropped tables, and fasti import other files.")
}

// tableOfLiteral returns the table that a string names, or nil for another relation. In a view, it follows a rename.
func (b *Binder) tableOfLiteral(name *ast.Const) (*schema.Table, error) {
	if ref := b.viewing.find(name.Pos); ref != nil {
		return b.View().TableByID(schema.TableID(ref.ID)), nil
	}
	r, err := b.LookupStoredRelation(ast.Name{Pos: name.Pos, Parts: resolve.SplitName(name.Raw)})
	if err == nil && r.Table != nil {
		b.viewing.note(name.Pos, schema.ObjectID(r.Table.ID), r.Table.Namespace, nil)
	}
	return r.Table, err
}

func (b *Binder) archiveRef(t *ast.FuncRef, sc *scope) (logical.Node, []*item, error) {
	folder, name, err := archiveFolder(t)
	if err != nil {
		return nil, nil, err
	}
	if b.body != nil && b.body.object != nil && b.body.object.Function.Standard { // nothing would put it after its table in a dump
		return nil, nil, sqlerr.NotSupported("read_parquet in a BEGIN ATOMIC or RETURN body").WithHint("Read a view there, or write the body as a string.").At(t.Pos)
	}
	if b.viewing.records() && b.body == nil {
		if err := b.RequireLevel(cluster.LevelArchiveHistory, "read_parquet in a view"); err != nil {
			return nil, nil, err
		}
	}
	owner, err := b.archivedTable(folder, name)
	if err == nil {
		err = b.CheckSchemaUsage(ast.Name{Parts: []string{owner.Namespace, owner.Name}})
	}
	if err != nil {
		return nil, nil, resolve.WithPosition(err, t.Pos)
	}
	alias := t.Alias.Name
	if alias == "" {
		alias = readParquet
	}
	s := b.scan(logical.ArchiveOf(owner, folder), true, alias, false)
	s.Ordinals, s.Out = s.Ordinals[:len(owner.Columns)], s.Out[:len(owner.Columns)] // a file has no system columns
	it := resultItem(readParquet, s.Out)
	it.of(b.RequireTable(owner, false, schema.Select), owner.Columns)
	// A view names all columns by their positions, so that it outlives a rename. It therefore depends on all of them.
	if b.viewing.records() && b.body == nil {
		b.viewing.scans, t.Alias.Name = append(b.viewing.scans, s), alias
		for i := len(t.Alias.Cols); i < len(owner.Columns); i++ {
			name := owner.Columns[i].Name
			for slices.Contains(t.Alias.Cols, name) {
				name += "_"
			}
			t.Alias.Cols = append(t.Alias.Cols, name)
		}
	}
	if b.viewing != nil && b.body == nil { // a column that was added later must not make a name ambiguous
		it.cols = it.cols[:min(len(it.cols), len(t.Alias.Cols))]
	}
	if call := t.Funcs[0]; b.viewing.records() && b.body == nil && name == nil {
		call.Args = append(call.Args, ast.Arg{Name: archiveOf, Expr: &ast.Const{Kind: ast.String, Raw: format.Ident(owner.Namespace) + "." + format.Ident(owner.Name)}})
	}
	if b.naming != nil {
		b.naming.ReadsArchive = true
	}
	b.naming.noteFunctionInFrom(t, nil, logical.SetCall{})
	if err := it.rename(t.Alias, "function", t.Pos); err != nil {
		return nil, nil, err
	}
	sc.entries = append(sc.entries, it)
	visible, err := b.visibleRows(s, schema.Select)
	return visible, []*item{it}, err
}
