package ddl

import (
	"cmp"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/acl"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// createTableAs binds CREATE TABLE AS: the query, as it would be without a table, and
// a table that has the query's columns.
func (b *binder) createTableAs(s *ast.CreateTable) (*bound.Statement, error) {
	if _, into := bind.WithoutInto(s.As); into != nil {
		return nil, sqlerr.New(sqlerr.SyntaxError, "SELECT ... INTO is not allowed here").At(into.Name.Pos)
	}
	st, err := b.SelectStatement(s.As)
	if err != nil {
		return nil, err
	}
	t, exists, err := b.newTable(s)
	if err != nil || exists != nil {
		return exists, err
	}
	if len(s.AsCols) > len(st.Out) {
		return nil, sqlerr.New(sqlerr.SyntaxError, "too many column names were specified")
	}
	for i, o := range st.Out {
		c := schema.Column{ID: schema.ColumnID(i + 1), Name: o.Name, Type: b.DeclaredType(o), Collation: b.ColumnCollation(o.ID)}
		if i < len(s.AsCols) {
			c.Name = s.AsCols[i]
		}
		if t.Column(c.Name) >= 0 {
			return nil, sqlerr.New(sqlerr.DuplicateColumn, "column \"%s\" specified more than once", c.Name)
		}
		t.Columns = append(t.Columns, c)
	}
	for _, c := range t.Columns {
		if err := cmp.Or(b.CheckTypeUsage(c.Type), b.checkLasts(t.Namespace, schema.Column{Type: c.Type})); err != nil {
			return nil, err
		}
		switch {
		case resolve.IsSystemColumn(c.Name):
			return nil, sqlerr.New(sqlerr.DuplicateColumn, "column name \"%s\" conflicts with a system column name", c.Name)
		case c.Type.IsPseudo():
			return nil, sqlerr.New(sqlerr.InvalidTableDefinition, "column \"%s\" has pseudo-type %s", c.Name, c.Type)
		}
	}
	if len(t.Columns) > maxTableColumns {
		return nil, sqlerr.New(sqlerr.TooManyColumns, "tables can have at most %d columns", maxTableColumns)
	}
	t.Feed.IsUnlogged = s.Unlogged
	if err := b.tableOptions(st, t, s.Options); err != nil {
		return nil, err
	}
	if t.Sliced() {
		// The query's rows are stored unchecked, so even a hypertable cannot promise NOT NULL.
		t.Columns[t.Time].NotNull = false
	}
	st.Into = &physical.CreateTableAs{Table: t, IfNotExists: s.IfNotExists, NoData: !s.WithData}
	st.Rows, st.Writes = false, true
	b.temporary(st, t.Namespace, t.Name, s.OnCommit, false)
	if !s.WithData {
		st.Tag = "CREATE TABLE AS"
	}
	return st, nil
}

// newTable begins the descriptor of a table that CREATE TABLE makes. exists is set
// instead when there is a relation of that name and IF NOT EXISTS was said.
func (b *binder) newTable(s *ast.CreateTable) (t *schema.Table, exists *bound.Statement, err error) {
	t = &schema.Table{Time: -1, Owner: b.User()}
	if t.Namespace, t.Name, err = b.TargetName(s.Name, s.Temp); err != nil {
		return nil, nil, err
	}
	t.ACL = acl.Default(b.Resolver, "TABLES", t.Owner, t.Namespace)
	if b.IsTemporary(t.Namespace) {
		t.Temporary = b.Options.Temporary.Session
	} else if s.OnCommit != ast.NoOnCommit {
		return nil, nil, sqlerr.New(sqlerr.InvalidTableDefinition, "ON COMMIT can only be used on temporary tables")
	}
	if b.relationExists(t.Namespace, t.Name) {
		if !s.IfNotExists {
			return nil, nil, sqlerr.New(sqlerr.DuplicateTable, "relation \"%s\" already exists", t.Name)
		}
		tag := "CREATE TABLE"
		if s.As != nil {
			tag = "CREATE TABLE AS"
		}
		st := bound.NewChange(b.View()).Statement(tag)
		st.Notice("relation \"%s\" already exists, skipping", t.Name)
		st.Notices[0].Code = sqlerr.DuplicateTable
		b.temporary(st, t.Namespace, t.Name, s.OnCommit, true)
		return nil, st, nil
	}
	if o := b.View().Object(schema.TypeObject, t.Namespace, t.Name); o != nil && o.Composite != nil {
		return nil, nil, relationTaken(t.Name)
	} else if o != nil {
		return nil, nil, sqlerr.New(sqlerr.DuplicateObject, "type \"%s\" already exists", t.Name).
			WithHint("A relation has an associated type of the same name, so you must use a name that doesn't conflict with any existing type.")
	}
	return t, nil, nil
}

// selectInto binds SELECT … INTO, which is CREATE TABLE AS by another name; nil for a
// query without INTO.
func (b *binder) selectInto(q ast.Query) (*bound.Statement, error) {
	plain, into := bind.WithoutInto(q)
	if into == nil {
		return nil, nil
	}
	return b.createTable(&ast.CreateTable{
		Pos: into.Name.Pos, Name: into.Name, Temp: into.Temp, Unlogged: into.Unlogged, As: plain, WithData: true,
	})
}
