package udf

import (
	"context"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Rules say how the statements of one call must run.
type Rules struct {
	// ReadOnly is set for a function that is not volatile. Fresh says that each statement takes a
	// new snapshot.
	ReadOnly, Fresh bool
	// Restricted is set inside REFRESH MATERIALIZED VIEW; see Runtime.IsRestricted.
	Restricted bool
	// IsSQL is set for LANGUAGE sql, whose errors are worded differently.
	IsSQL bool
}

// Frame is one call of a function. It is the routine.Runtime that the function's interpreter gets.
type Frame struct {
	r     *Runtime
	ctx   context.Context
	depth int
	rules Rules
	// keepsRole is set inside a security-definer function, which must not change the role.
	keepsRole bool
	// mayCommit says that only CALL and DO lead to the frame, outside any transaction block.
	mayCommit       bool
	subtransactions int
	kind            quota.Kind // of its statements
	relations       []routine.Relation

	// q evaluates simple expressions. It is the caller's context until the settings or the
	// catalog (view) change, and then the frame's own (ownsContext).
	q           *op.Context
	view        *catalog.View
	ownsContext bool
	// evaluating is set while the frame evaluates a simple expression, whose parameters are in args.
	evaluating bool
	args       []vector.Datum
	// loans has the arrays that some of args stand for.
	loans  nested.Loans
	memory *op.Account // nil before Grow
}

var _ routine.Runtime = (*Frame)(nil)

func (f *Frame) close() {
	if f.ownsContext {
		f.q.Close()
	}
	f.memory.Close()
	const maxSpare, maxArgs = 8, 32
	if r := f.r; f.args != nil && cap(f.args) <= maxArgs && len(r.spareArgs) < maxSpare {
		clear(f.args[:cap(f.args)])
		r.spareArgs, f.args = append(r.spareArgs, f.args[:0]), nil
	}
}

// Context returns the context of the calling statement.
func (f *Frame) Context() context.Context { return f.ctx }

// Rules returns the rules for the call's statements.
func (f *Frame) Rules() Rules { return f.rules }

// MayCommit reports whether the transaction may end at this point of the call.
func (f *Frame) MayCommit() bool { return f.mayCommit && f.subtransactions == 0 }

// Values implements routine.Runtime.
func (f *Frame) Values() *value.Settings { return f.r.session.Values() }

// Setting implements routine.Runtime.
func (f *Frame) Setting(name string) (string, bool) { return f.r.session.Setting(name) }

// Notice implements routine.Runtime.
func (f *Frame) Notice(n *sqlerr.Error) { f.r.session.Notice(n) }

// PinCursor implements routine.Runtime.
func (f *Frame) PinCursor(name string) (unpin func()) { return f.r.session.PinCursor(name) }

// Check implements routine.Runtime.
func (f *Frame) Check() error {
	f.r.session.Pace(f.ctx)
	if f.ctx.Err() == nil {
		return nil
	}
	return (&op.Context{Go: f.ctx}).Cause()
}

// Grow implements routine.Runtime.
func (f *Frame) Grow(bytes int64) error {
	if f.memory == nil {
		f.memory = f.r.memory.Child("function")
	}
	return f.memory.Set(max(0, f.memory.Used()+bytes))
}

// EndTransaction implements routine.Runtime.
func (f *Frame) EndTransaction(commit, chain bool) error {
	const invalidTransactionTermination = "2D000"
	switch {
	case !f.mayCommit:
		return sqlerr.New(invalidTransactionTermination, "invalid transaction termination")
	case f.subtransactions > 0 && commit:
		return sqlerr.New(invalidTransactionTermination, "cannot commit while a subtransaction is active")
	case f.subtransactions > 0:
		return sqlerr.New(invalidTransactionTermination, "cannot roll back while a subtransaction is active")
	}
	return f.r.session.EndTransaction(f.ctx, commit, chain)
}

// Try implements routine.Runtime.
func (f *Frame) Try(body func() error) (caught *sqlerr.Error, err error) {
	r := f.r
	outer, err := r.stack.enter(r)
	if err != nil {
		return nil, err
	}
	defer r.stack.leave(outer)
	f.subtransactions++
	defer func() { f.subtransactions-- }()
	return r.session.Try(f.ctx, body)
}
