package ddl

import (
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// binder binds one statement that changes definitions.
type binder struct {
	// namesZone says that the statement has the option time_zone, which a low cluster level does not store.
	namesZone bool
	*bind.Binder
	// altered collects what the actions of ALTER TABLE do with the table's rows.
	altered *alterRows
	// takenNames has the namespaces and names of the indexes that the statement has given to partitions.
	takenNames map[[2]string]bool
}

// Bind binds a statement that changes definitions. It returns false for any other statement. The
// caller must try acl.Bind first, which takes some forms of ALTER and DROP, and must pass the
// result to expressions.Finish.
func Bind(expressions *bind.Binder, stmt ast.Stmt) (st *bound.Statement, ok bool, err error) {
	b := &binder{Binder: expressions}
	for { // each further round knows more dependencies, of which there are only so many
		clear(b.takenNames)
		if st, ok, err = b.statement(stmt); st == nil || err != nil {
			return st, ok, err
		}
		plan, changesCatalog := st.Plan.(*physical.Change)
		if !changesCatalog {
			return st, ok, nil
		}
		if err := b.checkHierarchy(plan.Change); err != nil {
			return nil, ok, err
		}
		if err := b.checkTemporaryTypes(plan.Change); err != nil {
			return nil, ok, err
		}
		texts, err := b.analyzeDependents(plan.Change)
		if err != nil {
			return nil, ok, err
		}
		if again, err := texts.completeDependencies(); err != nil {
			return nil, ok, err
		} else if !again {
			return st, ok, texts.follow(plan.Change)
		}
	}
}

// statement is Bind without regard to the stored SQL that the statement affects.
func (b *binder) statement(stmt ast.Stmt) (st *bound.Statement, ok bool, err error) {
	switch s := stmt.(type) {
	case ast.Query:
		st, err = b.definingQuery(s)
		return st, st != nil || err != nil, err
	case *ast.CreateTable:
		st, err = b.createTable(s)
	case *ast.DropTable:
		st, err = b.dropTable(s)
	case *ast.Truncate:
		st, err = b.truncate(s)
	case *ast.CreateSequence:
		st, err = b.createSequence(s)
	case *ast.CreateView:
		st, err = b.createView(s)
	case *ast.CreateMaterializedView:
		st, err = b.createMaterializedView(s)
	case *ast.CreateTrigger:
		st, err = b.createTrigger(s)
	case *ast.AlterTrigger:
		st, err = b.alterTrigger(s)
	case *ast.Refresh:
		st, err = b.refresh(s)
	case *ast.CreateType:
		st, err = b.createType(s)
		b.Access = nil // a domain's default and checks do not run now
	case *ast.CreateFunction:
		st, err = b.createFunction(s)
	case *ast.CreateAggregate:
		st, err = b.createAggregate(s)
	case *ast.AlterFunction:
		st, err = b.alterFunction(s)
	case *ast.DropFunction:
		st, err = b.dropFunction(s)
	case *ast.CommentFunction:
		st, err = b.commentFunction(s)
	case *ast.CreateSchema:
		st, err = b.createSchema(s)
	case *ast.Alter:
		st, err = b.alter(s)
	case *ast.Drop:
		st, err = b.drop(s)
	case *ast.Owned:
		st, err = b.dropOwned(s)
	case *ast.Comment:
		st, err = b.comment(s)
	case *ast.CreateIndex:
		st, err = b.createIndex(s)
	case *ast.DropIndex:
		st, err = b.dropIndex(s)
	case *ast.AttachIndex:
		st, err = b.attachIndex(s)
	case *ast.RenameIndex:
		st, err = b.renameIndex(s)
	case *ast.Publication:
		st, err = b.publication(s)
	case *ast.RowPolicy:
		st, err = b.rowPolicy(s)
	case *ast.Reindex:
		st, err = b.reindex(s)
	case *ast.Call:
		st, err = b.callProcedure(s)
	case *ast.Statistics:
		st, err = b.statistics(s)
	default:
		return nil, false, nil
	}
	if err == nil && st != nil {
		err = b.checkRowTypes(st)
	}
	return st, true, err
}

// definingQuery binds SELECT INTO and a lone call of create_hypertable. It returns nil for an
// ordinary query.
func (b *binder) definingQuery(q ast.Query) (*bound.Statement, error) {
	if st, err := b.loneCreateHypertable(q); st != nil || err != nil {
		return st, err
	}
	return b.selectInto(q)
}

// loadsDump reports whether the session may run a script of pg_dump. That only lifts refusals which an old dump would meet.
func (b *binder) loadsDump() bool {
	if b.Options.Setting == nil {
		return false
	}
	checks, _ := b.Options.Setting("check_function_bodies")
	return checks == "off"
}
