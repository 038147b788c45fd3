package build

import (
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Catalog is what a statement may name. It is one immutable view.
type Catalog interface {
	// Table returns a table, nil when there is none; virtual for a system table
	// that the server computes.
	Table(namespace, name string) (t *schema.Table, virtual bool)
}

// Options are the surroundings of a statement.
type Options struct {
	Catalog Catalog
	// SearchPath is the list of namespaces for unqualified names; pg_catalog is
	// searched first when it is not in it. nil: public.
	SearchPath []string
	// Database is the name that may stand before a namespace.
	Database string
	// View is what the catalog stores, for the objects beside tables; nil: nothing.
	View *catalog.View
	// User is the role that the statement runs as, SessionUser the one behind
	// SESSION_USER. Default: the bootstrap role, and User.
	User, SessionUser string
	// Accounts serves CREATE and ALTER ROLE; nil: passwords and settings of roles are
	// not supported.
	Accounts Accounts
	// Temporary is where the session's temporary objects are.
	Temporary Temporary
	// Params are the types given for $1, $2, …; an Invalid or Unknown one is
	// taken from the context.
	Params []types.Type
	// Values are the settings that decide what literals mean. Default:
	// value.Default().
	Values *value.Settings
	// Check is asked now and then; its error ends the binding. nil: nothing does.
	Check func() error
}

// Statement is a bound statement: Root, or Plan for one that has no relational
// part.
type Statement struct {
	Root logical.Node
	// Out are the columns that the client gets, in order: names and types.
	Out  []logical.Col
	Plan physical.Node
	// Into is the table that takes the rows of Root; its Input is not set yet.
	Into *physical.CreateTableAs
	// Params are the types of $1, $2, …, all known.
	Params []types.Type
	// Tag is the command tag without counts: "SELECT", "CREATE TABLE".
	Tag string
	// Rows reports that the statement gives rows to the client.
	Rows   bool
	Writes bool
	// Locks is "SELECT FOR UPDATE" or so if the statement locks rows that it reads.
	Locks string
	// Copy is set for COPY. FROM: Out are the columns of the rows to feed in.
	Copy *Copy
	// Temporary is the temporary object that the statement makes, nil for none.
	Temporary *MadeTemporary
	// Validate lists the foreign keys that the rows of their tables must fulfil when the statement
	// has run.
	Validate []ForeignKey
	// Access is what the statement does with relations: to be checked when it runs.
	Access []*privilege.Access
	// Notices are for the client, whether or not the statement then succeeds.
	Notices []*sqlerr.Error
	// NextID is the first column id that is free.
	NextID int
}

// maxDepth bounds the nesting of expressions, queries and joins that the binder
// follows; the parser allows fewer.
const maxDepth = 4000

// binder is the state of binding one statement.
type binder struct {
	o      Options
	params []types.Type // by number; Invalid when $n was not seen, Unknown when not resolved
	nextID int
	depth  int
	// collated gets what has a COLLATE clause, inside COLLATION FOR; else nil.
	collated *[]collated
	// collations has, by id, the explicit collations of the columns of tables and subqueries.
	collations map[int]string
	entered    int // calls of enter
	cteRefs    int
	// copiedNodes and nestedViews count against maxCopiedNodes and maxNestedViews.
	copiedNodes, nestedViews int
	// ctes are the WITH queries that may be computed once, each behind those that it
	// refers to.
	ctes []*sharedCTE
	// around is the data-modifying statement in WITH being bound.
	around *cteScope
	// tables are the base tables of the statement by the id of each of their
	// columns.
	origin map[int]origin
	// defaults are the column defaults bound so far.
	defaults map[defaultKey]expr.Expr
	// inDefault is true while a column default is bound: no parameters there.
	inDefault bool
	paramPos  map[int]paramUse
	records   map[string]*types.Def // types of rows, by name and fields
	// creationFields has the fields that whole rows in stored views had at their creation.
	creationFields map[*types.Def][]rowField
	// depends, unless nil, collects what an expression names that is not a column.
	depends *[]schema.Dependency
	// naming, unless nil, collects what the text of a stored expression names.
	naming *naming
	// overriding is the OVERRIDING clause of the INSERT being bound.
	overriding string
	// access is what the statement does with relations, viewOwner the owner of the view
	// whose text is being bound, 0 outside.
	access    []*privilege.Access
	viewOwner schema.ObjectID
	// locking is that of the FROM clause being bound, nil without any; locks is the first
	// "SELECT FOR UPDATE" or so of the statement.
	locking *locking
	locks   string
	// viewing is set while the text of a view is bound.
	viewing *viewing
	// literals, unless nil, are those without a type in a text that is being made, by their
	// places: they get one.
	literals map[int]*ast.Const
	// castless: that text gets no casts that operators and functions imply.
	castless bool
}

type defaultKey struct {
	table   *schema.Table
	ordinal int
}

// origin says which column of which table reference an id is.
type origin struct {
	scan    *logical.Scan
	ordinal int
}

// Type resolves a type as written in the surroundings o. Errors are
// *sqlerr.Error with the position.
func (o Options) Type(n ast.TypeName) (types.Type, error) {
	if o.SearchPath == nil {
		o.SearchPath = []string{"public"}
	}
	return (&binder{o: o}).typeOf(n)
}

// Bind binds stmt. Errors are *sqlerr.Error.
func Bind(stmt ast.Stmt, o Options) (*Statement, error) {
	if o.Values == nil {
		o.Values = value.Default()
	}
	if o.SearchPath == nil {
		o.SearchPath = []string{"public"}
	}
	b := &binder{o: o, nextID: 1, origin: map[int]origin{}}
	for _, t := range o.Params {
		if t.ID == types.Invalid {
			t = types.Of(types.Invalid)
		}
		b.params = append(b.params, b.current(t))
	}
	s, err := b.statement(stmt)
	if err != nil {
		return nil, err
	}
	if s.Root != nil {
		s.Root = b.placeCTEs(s.Root)
		s.Writes = s.Writes || b.writingCTEs()
	}
	if err := b.checkParams(s.Root); err != nil {
		return nil, err
	}
	s.Params, s.NextID, s.Access, s.Locks = b.params, b.nextID, b.access, b.locks
	return s, nil
}

func (b *binder) statement(stmt ast.Stmt) (*Statement, error) {
	switch stmt := stmt.(type) {
	case ast.Query:
		return b.selectStatement(stmt)
	case *ast.Insert:
		return b.insert(stmt)
	case *ast.Update:
		return b.update(stmt)
	case *ast.Delete:
		return b.delete(stmt)
	case *ast.Merge:
		return b.merge(stmt)
	case *ast.Copy:
		return b.copy(stmt)
	case *ast.CreateTable:
		return b.createTable(stmt)
	case *ast.DropTable:
		return b.dropTable(stmt)
	case *ast.Truncate:
		return b.truncate(stmt)
	case *ast.CreateSequence:
		return b.createSequence(stmt)
	case *ast.CreateView:
		return b.createView(stmt)
	case *ast.CreateType:
		return b.createType(stmt)
	case *ast.CreateSchema:
		return b.createSchema(stmt)
	case *ast.Alter:
		return b.alter(stmt)
	case *ast.Drop:
		return b.drop(stmt)
	case *ast.Comment:
		return b.comment(stmt)
	case *ast.CreateRole:
		if stmt.Alter {
			return b.alterRole(stmt)
		}
		return b.createRole(stmt)
	case *ast.Grant:
		return b.grant(stmt)
	case *ast.DefaultPrivileges:
		return b.defaultPrivileges(stmt)
	case *ast.Owned:
		return b.owned(stmt)
	case *ast.CreateIndex:
		return b.createIndex(stmt)
	case *ast.DropIndex:
		return b.dropIndex(stmt)
	case *ast.RenameIndex:
		return b.renameIndex(stmt)
	case *ast.Reindex:
		return b.reindex(stmt)
	case *ast.Statistics:
		return b.statistics(stmt)
	case *ast.Unsupported:
		return nil, sqlerr.NotSupported("%s", stmt.What)
	}
	return nil, sqlerr.New(sqlerr.InternalError, "no plan for %T", stmt)
}

func (b *binder) selectStatement(q ast.Query) (*Statement, error) {
	if sel, ok := q.(*ast.Select); ok {
		switch call := tableCallOf(sel); {
		case call == nil:
		case call.function == "create_hypertable":
			return b.hypertable(call)
		case call.function == "set_chunk_time_interval":
			return b.chunkInterval(call)
		default:
			return b.retentionPolicy(call)
		}
	}
	if st, err := b.selectInto(q); st != nil || err != nil {
		return st, err
	}
	r, err := b.query(q, nil)
	if err != nil {
		return nil, err
	}
	if err = b.textUnknowns(&r); err != nil {
		return nil, err
	}
	return &Statement{Root: r.node, Out: r.cols, Tag: "SELECT", Rows: true}, nil
}

// id returns a fresh column id.
func (b *binder) id() int {
	b.nextID++
	return b.nextID - 1
}

// col returns a fresh column.
func (b *binder) col(name string, t types.Type) logical.Col {
	return logical.Col{ID: b.id(), Name: name, T: t}
}

// checkNodes is how many nodes of the tree are bound between two calls of Options.Check.
const checkNodes = 1 << 10

// enter counts one level of nesting; leave must follow a nil error.
func (b *binder) enter() error {
	if b.entered++; b.entered%checkNodes == 0 && b.o.Check != nil {
		if err := b.o.Check(); err != nil {
			return err
		}
	}
	if b.depth++; b.depth > maxDepth {
		b.depth--
		return sqlerr.New(sqlerr.StatementTooComplex, "stack depth limit exceeded")
	}
	return nil
}

func (b *binder) leave() { b.depth-- }

// A tag packs into the index of a column the place where it was written and the
// level of the query that it belongs to, so that the grouping check of that
// query can find it and point at it:
//
//	bits  0-27  id
//	     28-55  place + 1 (0: no tag), cut at the largest that fits
//	     56-62  level
//
// Only expressions between bind and the end of the grouping check of their query
// are tagged.
const (
	tagIDBits  = 28
	tagPosBits = 28
	tagLevels  = 1 << 7
)

func tag(id, pos, level int) int {
	return id | min(pos+1, 1<<tagPosBits-1)<<tagIDBits | min(level, tagLevels-1)<<(tagIDBits+tagPosBits)
}

// untag splits an index; pos is -1 when there is no tag.
func untag(index int) (id, pos, level int) {
	return index & (1<<tagIDBits - 1), index>>tagIDBits&(1<<tagPosBits-1) - 1, index >> (tagIDBits + tagPosBits)
}

// clean removes the tags of a level and of those inside it from e. Queries that
// nest deeper than tagLevels share the last one.
func clean(e expr.Expr, level int) expr.Expr {
	level = min(level, tagLevels-1)
	return logical.Rewrite(e, func(x expr.Expr) (expr.Expr, bool) {
		c, ok := x.(expr.Column)
		if !ok {
			return nil, false
		}
		if id, _, l := untag(c.Index); l >= level {
			c.Index = id
		}
		return c, true
	})
}
