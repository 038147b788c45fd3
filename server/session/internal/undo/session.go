package undo

import (
	"context"
	"fmt"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/service/sequence"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/server/session/udf"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/value"
)

// Session is the session on whose behalf this package works.
type Session struct {
	Runner
	Tx        Transaction
	Identity  Identity
	Plans     Plans
	Engine    *statement.Engine
	Vars      *settings.Variables
	Sequences *sequence.Session
	Routines  *udf.Runtime
}

// Runner is the part of statement.Runner that this package uses.
type Runner interface {
	EnterCall(q *op.Context, name string) (leave func(), err error)
	Nested(run func() error) error
	Notice(e *sqlerr.Error)
	Translate(err error) error
	Try(ctx context.Context, body func() error) (caught *sqlerr.Error, err error)
	ValuesNow() *value.Settings
}

// Transaction is the part of statement.Transaction that this package uses.
type Transaction interface {
	ApplyChange(ctx context.Context, c *schema.Change) (*schema.Change, error)
	BeginWrite(command string) error
	CatalogTx() *catalog.Tx
	OpenDrafts(ctx context.Context) error
	PastTime(ctx context.Context, asOf ast.Expr) (t time.Time, at schema.Timestamp, err error)
	RefreshCatalog(ctx context.Context) error
	Txn() *txn.Txn
	TxnAtSnapshot(ctx context.Context) (*txn.Txn, error)
	View() *catalog.View
}

// Identity is the part of statement.Identity that this package uses.
type Identity interface {
	Authority() (*statement.Authority, error)
	SearchPath() []string
}

// Plans is the part of statement.Plans that this package uses.
type Plans interface {
	Options(view *catalog.View, given []types.Type, values *value.Settings) planner.Options
}

// Call computes one of the functions for which function.Undoes holds. Each returns the name of a table.
func Call(s Session, q *op.Context, sig *function.Signature, argTypes []types.Type, args []vector.Datum) ([][]vector.Datum, error) {
	c := &ddl.Call{Sig: sig}
	for i, d := range args {
		c.Args = append(c.Args, expr.Const{Value: d, T: argTypes[i]})
	}
	leave, err := s.EnterCall(q, sig.Name)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := s.Tx.BeginWrite(sig.Name + "()"); err != nil {
		return nil, err
	}
	compute := s.undrop
	if sig.Name == "keep_table" {
		compute = s.keepTable
	}
	t, err := compute(q, c)
	if err != nil {
		return nil, s.Translate(err)
	}
	return [][]vector.Datum{{vector.StringDatum(qualified(t))}}, nil
}

// qualified returns the name of a table as SQL writes it.
func qualified(t *schema.Table) string { return format.Ident(t.Namespace) + "." + format.Ident(t.Name) }

func notice(format string, args ...any) *sqlerr.Error {
	return &sqlerr.Error{Severity: "NOTICE", Code: sqlerr.SuccessfulCompletion, Message: fmt.Sprintf(format, args...)}
}

func errNull(argument string) error {
	return sqlerr.New(sqlerr.NullValueNotAllowed, "%s must not be NULL", argument)
}
