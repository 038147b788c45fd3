package ddl

import (
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// createMaterializedView binds CREATE MATERIALIZED VIEW.
func (b *binder) createMaterializedView(*ast.CreateMaterializedView) (*bound.Statement, error) {
	return nil, sqlerr.NotSupported("CREATE MATERIALIZED VIEW")
}

// refresh binds REFRESH MATERIALIZED VIEW.
func (b *binder) refresh(*ast.Refresh) (*bound.Statement, error) {
	return nil, sqlerr.NotSupported("REFRESH MATERIALIZED VIEW")
}
