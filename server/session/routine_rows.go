package session

import (
	"cmp"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/routine"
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
	// Otherwise the rows are collected if keep is set, and charged to memory.
	stream func(*statement.Plan, *vector.Batch) (bool, error)
	keep   bool
	memory *op.Account

	plan *statement.Plan
	// first is the first row that is kept, and rows has the others. Most statements of functions have only one.
	first []vector.Datum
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
	r.plan, r.first, r.rows, r.count = nil, nil, nil, 0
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
	return more, r.collect(b)
}

// collect keeps the rows of a batch.
func (r *nestedRun) collect(b *vector.Batch) error {
	if r.first == nil {
		sel := b.Rows().Selection()
		r.first = statement.AppendRow(make([]vector.Datum, 0, len(b.Cols)), b.Cols, int(sel[0]))
		if len(sel) == 1 {
			return r.memory.Set(sizeOfRow(r.first))
		}
		b = &vector.Batch{Len: b.Len, Sel: sel[1:], Cols: b.Cols}
	}
	if r.rows == nil {
		r.rows = vector.NewBuilder(vector.Kinds(b.Cols)...)
	}
	if err := r.rows.Append(b); err != nil {
		return err
	}
	return r.memory.Set(sizeOfRow(r.first) + r.rows.Bytes())
}

// eachRow passes the kept rows to each, until that has had enough.
func (r *nestedRun) eachRow(each routine.RowFunc) error {
	row := r.first
	for i := 0; row != nil; i++ {
		if more, err := each(r.plan.ResultFields(), row); !more || err != nil || r.rows == nil || i == r.rows.Len() {
			return err
		}
		row = statement.AppendRow(row[:0], r.rows.Columns(), i)
	}
	return nil
}

// sizeOfRow returns about how much memory a row takes.
func sizeOfRow(row []vector.Datum) (size int64) {
	const datumBytes = 64
	for i := range row {
		size += int64(datumBytes + len(row[i].S))
	}
	return size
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
