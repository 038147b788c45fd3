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
	Tx       Transaction
	Identity Identity
	Plans    Plans
	Engine   *statement.Engine
	Routines *udf.Runtime
}

// Runner is the part of statement.Runner that this package uses.
type Runner interface {
	CheckNotWrittenByCaller(c *ddl.Call, storages ...schema.TableID) error
	EndInProcedure(ctx context.Context, commit, chain bool) (err error)
	EnterCall(q *op.Context, name string) (leave func(), err error)
	FirstRow(ctx context.Context, p *statement.Plan) (row []vector.Datum, err error)
	InScript() bool
	NewContextWithoutPlan(ctx context.Context) (*op.Context, error)
	Notice(e *sqlerr.Error)
	PretendStart(at time.Time) (restore func())
	RunCall(q *op.Context, c *ddl.Call) ([][]vector.Datum, error)
	RunInternalNested(ctx context.Context, write func() foreignkey.Statement, each func(*vector.Batch)) error
	Translate(err error) error
}

// Transaction is the part of statement.Transaction that this package uses.
type Transaction interface {
	DropAtCommit(t *schema.Table, starts []int64, selected schema.Timestamp)
	DropsSlice(t *schema.Table, start int64) bool
	HasChangedCatalog() bool
	HasOtherStatements() bool
	HasPendingDrops() bool
	IsReadOnly() bool
	LockForDrop(ctx context.Context, t *schema.Table) error
	Status() statement.Status
	View() *catalog.View
}

// Identity is the part of statement.Identity that this package uses.
type Identity interface {
	ActAsOwner(t *schema.Table) (restore func(), err error)
	Authority() (*statement.Authority, error)
	Authorize(plan *planner.Prepared) error
}

// Plans is the part of statement.Plans that this package uses.
type Plans interface {
	Plan(st *statement.Statement) (p *statement.Plan, err error)
}
