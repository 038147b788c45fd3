package bind

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// maxDepth bounds the nesting of expressions, queries and joins that the binder
// follows; the parser allows fewer.
const maxDepth = 4000

// Binder binds one text of a statement: the statement's own, or stored SQL that it uses. Its context
// never changes; context.go derives the Binders of other texts. It is not safe for concurrent use.
type Binder struct {
	*resolve.Resolver
	textContext
	*statementState
}

// statementState has the counters, caches and results that all Binders of a statement share.
type statementState struct {
	params []types.Type // by number; Invalid when $n was not seen, Unknown when not resolved
	nextID int
	// writtenRollups has the continuous aggregates whose rows the statement changes.
	writtenRollups []schema.ObjectID
	// periods and deletes are as in bound.Statement.
	periods map[int]string
	deletes map[schema.TableID]bound.Deleting
	// readsCTID says that the statement names the column ctid.
	readsCTID bool
	// setsPerRow says that a call of set_config reads columns. A correlated subquery must then run for each row.
	setsPerRow bool
	depth      int
	// collations has, by id, the explicit collations of the columns of tables and subqueries.
	collations map[int]string
	// domains has, by id, the declared types of the columns that have a domain.
	domains map[int]types.Type
	// domainChecks has the bound CHECK constraints of domains.
	domainChecks map[schema.ObjectID][]physical.Check
	entered      int // calls of enter
	cteRefs      int
	// copiedNodes and nestedViews count against maxCopiedNodes and maxNestedViews.
	copiedNodes, nestedViews int
	// ctes are the WITH queries that may be computed once, each behind those that it
	// refers to.
	ctes []*sharedCTE
	// origins has the scans of the statement's base tables, in the order of their column IDs.
	origins []scanColumns
	// sources holds the column IDs that stand for columns of views or of written rows.
	sources map[int]bound.Source
	// merged has the value of each column of USING that is computed, such as the wider of two integers.
	merged map[int]expr.Expr
	// defaults are the column defaults bound so far.
	defaults map[defaultKey]expr.Expr
	paramPos map[int]paramUse
	records  map[string]*types.Def // types of rows, by name and fields
	// creationFields has the fields that whole rows in stored views had at their creation.
	creationFields map[*types.Def][]rowField
	// locks is the first locking clause of the statement, such as "SELECT FOR UPDATE".
	locks string
	// changesTables says that the statement calls a function such as create_hypertable.
	changesTables bool
	// callsRoutines says that the plan calls user-defined functions.
	callsRoutines bool
	// inlined caches the bodies of scalar functions; inlinedQueries counts against maxInlinedQueries.
	inlined        map[string]inlinedExpr
	inlinedQueries int
	// vouched are the stable functions that the inlined bodies of immutable ones call; see vouchFor.
	vouched []function.ID
}

// New returns a Binder for one statement.
func New(o resolve.Options) *Binder {
	b := &Binder{Resolver: resolve.New(o), statementState: &statementState{nextID: 1}}
	for _, t := range o.Params {
		if t.ID == types.Invalid {
			t = types.Of(types.Invalid)
		}
		b.params = append(b.params, b.current(t))
	}
	if id := o.Variables.SQLFunction(); id != 0 {
		if f := b.View().ObjectByID(schema.ObjectID(id)); f != nil && f.Function.Standard {
			return b.inText(stored.OfBody(f))
		}
	}
	return b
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

// scanColumns says that the column with ID first+i is column ordinals[i] of a scan's table.
type scanColumns struct {
	scan     *logical.Scan
	first    int
	ordinals []int
}

// originOf returns the table column that a column ID stands for, if a scan has created the ID.
func (b *Binder) originOf(id int) (origin, bool) {
	i, _ := slices.BinarySearchFunc(b.origins, id+1, func(s scanColumns, id int) int { return cmp.Compare(s.first+len(s.ordinals), id) })
	if i == len(b.origins) || id < b.origins[i].first {
		return origin{}, false
	}
	s := b.origins[i]
	return origin{s.scan, s.ordinals[id-s.first]}, true
}

// Finish completes a statement that was bound with b: it places the WITH queries, checks that each
// parameter has a type, and records the privileges that the statement needs.
func (b *Binder) Finish(s *bound.Statement) error {
	if s.Root != nil {
		s.Root = b.placeCTEs(s.Root)
		s.Writes = s.Writes || b.HasWritingCTEs() || b.changesTables
		s.Calls = b.changesTables
		if s.Rows {
			s.Sources = b.resultSources(s)
		}
	}
	s.Routines, s.WrittenRollups = s.Routines || b.callsRoutines || b.writtenRollups != nil, b.writtenRollups
	if err := b.checkParams(s.Root); err != nil {
		return err
	}
	s.Params, s.NextID, s.Access, s.Locks, s.Periods = b.params, b.nextID, b.Access, b.locks, b.periods
	s.Deletes = b.deletes
	if b.readsCTID && s.Root != nil {
		return logical.CheckCTIDs(s.Root)
	}
	return nil
}

// Statement binds a query, INSERT, UPDATE, DELETE, MERGE or COPY. The caller must pass the result
// to Finish. Errors are *sqlerr.Error.
func (b *Binder) Statement(stmt ast.Stmt) (*bound.Statement, error) {
	switch stmt := stmt.(type) {
	case ast.Query:
		return b.SelectStatement(stmt)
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
	case *ast.Unsupported:
		return nil, sqlerr.NotSupported("%s", stmt.What)
	}
	return nil, sqlerr.New(sqlerr.InternalError, "no plan for %T", stmt)
}

// SelectStatement binds a query whose rows go to the client.
func (b *Binder) SelectStatement(q ast.Query) (*bound.Statement, error) {
	r, err := b.query(q, nil)
	if err != nil {
		return nil, err
	}
	if err = b.textUnknowns(&r); err != nil {
		return nil, err
	}
	return &bound.Statement{Root: r.node, Out: r.cols, Tag: "SELECT", Rows: true}, nil
}

// id returns a fresh column id.
func (b *Binder) id() int {
	b.nextID++
	return b.nextID - 1
}

// col returns a fresh column.
func (b *Binder) col(name string, t types.Type) logical.Col {
	c := logical.Col{ID: b.id(), Name: name, T: t.Base()}
	b.declare(c.ID, t)
	return c
}

// checkNodes is how many nodes of the tree are bound between two calls of Options.Check.
const checkNodes = 1 << 10

// enter counts one level of nesting; leave must follow a nil error.
func (b *Binder) enter() error {
	if b.entered++; b.entered%checkNodes == 0 && b.Options.Check != nil {
		if err := b.Options.Check(); err != nil {
			return err
		}
	}
	if b.depth++; b.depth > maxDepth {
		b.depth--
		return sqlerr.New(sqlerr.StatementTooComplex, "stack depth limit exceeded")
	}
	return nil
}

func (b *Binder) leave() { b.depth-- }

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
		if id, _, l := untag(c.Index); l >= level && id != c.Index {
			c.Index = id
			return c, true
		}
		return x, true
	})
}
