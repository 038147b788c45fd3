package udf

import (
	"context"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
	"github.com/dejaq/fasti/sql/syntax/plsyntax"
	"github.com/dejaq/fasti/sql/value"
)

// Session is all that a Runtime can do with its session.
type Session interface {
	Environment
	Caller
	Transaction
}

// Environment gives names and literals their meaning.
type Environment interface {
	// View returns the catalog, with the transaction's own changes.
	View() *catalog.View
	// Values returns the formats of values. Any change replaces the pointer.
	Values() *value.Settings
	Setting(name string) (string, bool)
	ParseOptions() parse.Options
	// Bodies returns the node's parsed bodies of PL/pgSQL functions, or nil.
	Bodies() *plsyntax.Cache
	PlanOptions(values *value.Settings) planner.Options
	// SetLocal is SET LOCAL, with its checks of privileges.
	SetLocal(name, text string) error
	// BecomeRole is SET LOCAL ROLE without a check of membership.
	BecomeRole(id schema.ObjectID) error
}

// Caller is the client's statement, inside which all functions run.
type Caller interface {
	// EnterCall prepares the session for the statements of a function, until leave is called.
	EnterCall(ctx context.Context) (leave func())
	// NewBudget returns the memory and the start time for a call that no expression makes.
	NewBudget() (*op.Account, time.Time)
	// Pace gives way to short statements.
	Pace(ctx context.Context)
	Notice(n *sqlerr.Error)
	// DetachError gives an error the form in which a function may see it.
	DetachError(ctx context.Context, err error) error
}

// Transaction runs the work of functions in the session's transaction.
type Transaction interface {
	Status() Status
	StateVersion() quota.StateVersion
	// NewStatement returns the statement of text with a number, counted from 0. Its plans are charged as kind.
	NewStatement(text string, number int, tree ast.Stmt, kind quota.Kind) Statement
	// NewContext returns a context for simple expressions, and begins a transaction if necessary.
	NewContext(ctx context.Context) (*op.Context, error)
	// Authorize checks the privileges of a simple plan, and makes new sequences usable for it.
	Authorize(ctx context.Context, p *planner.Prepared) error
	// WithSnapshot calls run at a new snapshot.
	WithSnapshot(ctx context.Context, run func() error) error
	// Try, EndTransaction and PinCursor do what routine.Runtime describes, once the Frame has allowed it.
	Try(ctx context.Context, body func() error) (caught *sqlerr.Error, err error)
	EndTransaction(ctx context.Context, commit, chain bool) error
	PinCursor(name string) (unpin func())
}

// Status is the state of a session at one moment.
type Status struct {
	// HasTransaction is false between a procedure's COMMIT and its next statement.
	HasTransaction bool
	// MustRestart says that the running statement has hit a write conflict.
	MustRestart bool
	// HasTemporary says that the temporary schema exists, which puts it on the search path.
	HasTemporary bool
}

// Statement is one parsed statement of a function. It keeps its plan as long as that is valid.
type Statement interface {
	// Plan returns the current plan, or nil for a utility statement.
	Plan(vars Variables) (*Plan, error)
	// Run runs the statement under the rules of f; see routine.Runtime.
	Run(f *Frame, vars Variables, limit int64, each routine.RowFunc) (routine.Result, error)
	// CheckCursor refuses a kind of statement that can never be a cursor.
	CheckCursor() error
	// OpenCursor opens the statement as a cursor and returns its name, which it generates if name is "".
	OpenCursor(f *Frame, vars Variables, name string, scroll bool) (string, error)
	// TreeSize estimates the bytes of the syntax tree.
	TreeSize() int64
}

// Variables are the names that a statement inside a function can use.
type Variables struct {
	Scope     routine.Scope
	Values    []routine.Value
	Relations []routine.Relation
}
