package ddl

import (
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// statistics binds CREATE, ALTER and DROP STATISTICS. The planner uses no extended statistics, so
// nothing is stored, but a definition that names a missing table or column still fails.
func (b *binder) statistics(s *ast.Statistics) (*bound.Statement, error) {
	st := bound.NewChange(b.View()).Statement(s.Tag)
	st.Notice("%s has no effect", s.Tag)
	if len(s.Exprs) == 0 {
		return st, nil
	}
	r, err := b.LookupRelation(s.Table)
	switch {
	case err != nil:
		return nil, resolve.WithoutPosition(err)
	case r.Virtual:
		return nil, resolve.SystemTableError(r.Name())
	case r.Table == nil:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "cannot define statistics for relation \"%s\"", r.Name())
	}
	if err := b.CheckRelationOwner(r); err != nil {
		return nil, err
	}
	for _, e := range s.Exprs {
		if _, err := b.NewIndexKey(e, r.Table); err != nil {
			return nil, err
		}
	}
	return st, nil
}
