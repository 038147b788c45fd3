package timescale

import (
	"context"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/server/session/foreignkey"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/server/session/udf"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Session is the session on whose behalf this package works.
type Session struct {
	Runner
	Engine   *statement.Engine
	Routines *udf.Runtime
}

// Runner is the part of statement.Runner that this package uses.
type Runner interface {
	ActAsOwner(t *schema.Table) (restore func(), err error)
	Authority() (*statement.Authority, error)
	Authorize(plan *planner.Prepared) error
	CheckNotWrittenByCaller(c *ddl.Call, storages ...schema.TableID) error
	DropAtCommit(t *schema.Table, starts []int64, selected schema.Timestamp)
	DropsSlice(t *schema.Table, start int64) bool
	EndInProcedure(ctx context.Context, commit, chain bool) (err error)
	EnterCall(q *op.Context, name string) (leave func(), err error)
	FirstRow(ctx context.Context, p *statement.Plan) (row []vector.Datum, err error)
	HasChangedCatalog() bool
	HasOtherStatements() bool
	HasPendingDrops() bool
	InScript() bool
	IsReadOnly() bool
	LockForDrop(ctx context.Context, t *schema.Table) error
	NewContextWithoutPlan(ctx context.Context) (*op.Context, error)
	Notice(e *sqlerr.Error)
	Plan(st *statement.Statement) (p *statement.Plan, err error)
	PretendStart(at time.Time) (restore func())
	RunCall(q *op.Context, c *ddl.Call) ([][]vector.Datum, error)
	RunInternalNested(ctx context.Context, write func() foreignkey.Statement, each func(*vector.Batch)) error
	Status() statement.Status
	Translate(err error) error
	View() *catalog.View
}
