package build

import (
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// statistics binds CREATE, ALTER and DROP STATISTICS. The planner uses no extended statistics, so
// nothing is stored, but a definition that names a missing table or column still fails.
func (b *binder) statistics(s *ast.Statistics) (*Statement, error) {
	st := b.change().statement(s.Tag)
	st.notice("%s has no effect", s.Tag)
	if len(s.Exprs) == 0 {
		return st, nil
	}
	r, err := b.relation(s.Table)
	switch {
	case err != nil:
		return nil, noPos(err)
	case r.virtual:
		return nil, systemTable(r.name())
	case r.table == nil:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "cannot define statistics for relation \"%s\"", r.name())
	}
	if err := b.mustOwnRelation(r); err != nil {
		return nil, err
	}
	row := b.rowItem(r.table, "")
	for _, e := range s.Exprs {
		if _, err := b.indexExpr(e, row); err != nil {
			return nil, err
		}
	}
	return st, nil
}
