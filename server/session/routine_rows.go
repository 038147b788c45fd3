package session

import (
	"cmp"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/server/internal/statement"
)

// This file runs the planned statements of functions, and passes their rows on.

// nestedRun is one execution of a planned statement inside a function.
type nestedRun struct {
	statement *statement.Statement
	// prepare is called before each attempt plans the statement, and args afterwards.
	prepare func()
	args    func(*statement.Plan) ([]vector.Datum, error)
	// limit, if positive, is the most rows that are wanted.
	limit int64
	// stream, if set, takes the rows of a query as they come, and returns whether it wants more.
	// Otherwise the rows are collected in rows if keep is set, and charged to memory.
	stream func(*statement.Plan, *vector.Batch) (bool, error)
	keep   bool
	memory *op.Account

	plan  *statement.Plan
	rows  *vector.Builder
	count int64
}

// runNested runs a planned statement inside the running one.
func (f frameRunner) runNested(r *nestedRun) error {
	return f.retryNested(func() error {
		err := f.attemptNested(r)
		if r.streams() && r.count > 0 {
			f.s.runner.MarkDelivered()
		}
		return err
	})
}

// retryNested suspends the running statement, and repeats attempt until its outcome is final.
func (f frameRunner) retryNested(attempt func() error) error {
	at := statement.StableLevel
	if f.Rules().Fresh {
		at = statement.FunctionLevel
	}
	return f.s.runner.Nested(func() error { return f.s.runner.Retry(f.Context(), at, nil, attempt) })
}

// streams reports whether rows are passed on while the statement runs. A statement that writes or
// locks rows may have to restart until its last row.
func (r *nestedRun) streams() bool {
	return r.stream != nil && r.plan != nil && !r.plan.Writes && r.plan.Locks == "" && r.plan.Procedure == nil
}

// attemptNested runs a statement inside a function once.
func (f frameRunner) attemptNested(r *nestedRun) error {
	r.plan, r.rows, r.count = nil, nil, 0
	r.prepare()
	accept := func(p *statement.Plan) (statement.Opening, error) {
		r.plan = p
		params, err := r.args(p)
		return statement.Opening{Params: params, Limit: r.limit, IsStreamed: r.streams()}, err
	}
	_, err := f.s.runner.Run(f.Context(), statement.Request{Origin: statement.FromFunction, Statement: r.statement, KeepsSnapshot: !f.Rules().Fresh}, statement.Sink{Accept: accept, Drain: r.drain})
	return err
}

// drain takes the rows that the function wants.
func (r *nestedRun) drain(e *statement.Execution) error {
	for more := true; more; {
		e.Want(r.wanted())
		b, err := e.Next()
		if err != nil {
			return err
		}
		if b == nil {
			break
		}
		if more, err = r.take(b); err != nil {
			return err
		}
	}
	r.count = cmp.Or(e.RowsAffected(), r.count)
	return e.End()
}

// take passes on or keeps the rows of a batch, and reports whether the statement has to go on.
func (r *nestedRun) take(b *vector.Batch) (more bool, err error) {
	all := int64(b.Count())
	wanted := all
	if r.limit > 0 {
		wanted = max(0, min(all, r.limit-r.count))
	}
	if r.count += wanted; r.plan.Writes {
		r.count += all - wanted
	}
	more = r.plan.Writes || r.limit <= 0 || r.count < r.limit
	if wanted == 0 || !r.keep {
		return more, nil
	}
	if wanted < all {
		b = &vector.Batch{Len: b.Len, Sel: b.Rows().Selection()[:wanted], Cols: b.Cols}
	}
	if r.streams() {
		goOn, err := r.stream(r.plan, b)
		return more && goOn, err
	}
	if r.rows == nil {
		kinds := make([]vector.Kind, len(b.Cols))
		for i, v := range b.Cols {
			kinds[i] = v.Kind
		}
		r.rows = vector.NewBuilder(kinds...)
	}
	if err := r.rows.Append(b); err != nil {
		return false, err
	}
	return more, r.memory.Set(r.rows.Bytes())
}

// wanted returns how many more rows a statement inside a function has to compute. A FOR loop may exit
// early, and reads ahead as far as PostgreSQL's does.
func (r *nestedRun) wanted() int64 {
	const first, later = 10, 50
	switch {
	case r.limit > 0:
		return r.limit - r.count
	case r.count < first:
		return first - r.count
	}
	return later - (r.count-first)%later
}
