package session

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"sync"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/server/rowenc"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// cursor is a running plan.
type cursor struct {
	operators // root is nil when they are closed
	plan      *planner.Prepared
	q         *op.Context
	// cancel ends the context of a cursor that may outlive the call that opened it; else nil.
	cancel context.CancelCauseFunc
	tag    string
	// statement is the number of the one that opened it, in its transaction.
	statement int
	// columns, their formats and the encoder; nil when there are no rows to send.
	columns   []pgwire.Column
	formats   []int16
	enc       *rowenc.Encoder
	announced bool          // RowDescription has been sent
	batch     *vector.Batch // of root, sent up to at
	at        int
	held      *held // all rows that are left, nil while root makes them
	past      *past // of a cursor that keeps its rows, else nil
	// row is the one that the cursor is on, counted from 1: the rows taken so far.
	// begun: it is not before the first row any more; atEnd: it is behind the last.
	row          int64
	begun, atEnd bool
	// running is set during a call of root.Next, which may call functions.
	running bool
	// onDemand is set if the query has side effects and outlives its statement.
	onDemand *onDemand
}

// held is the result of a statement that has come to its end before its client has
// taken all rows.
type held struct {
	rows   []byte // DataRow messages
	sent   int    // bytes of rows
	memory *op.Account
}

// spareResults are results that have been sent, with the memory of their rows.
var spareResults = sync.Pool{New: func() any { return new(held) }}

// maxSpareResult is the most memory that a spare result keeps.
const maxSpareResult = 640 << 10

// recycle ends the use of a result whose cursor is closed.
func (h *held) recycle() {
	if cap(h.rows) <= maxSpareResult {
		*h = held{rows: h.rows[:0]}
		spareResults.Put(h)
	}
}

// open starts a plan, which ends with ctx.
func (s *Session) open(ctx context.Context, p *planner.Prepared, params []vector.Datum, input op.Operator) (*cursor, error) {
	return s.start(ctx, p, params, input, nil)
}

// openLasting starts a plan that may be suspended: it ends with the contexts of the calls that
// run it.
func (s *Session) openLasting(ctx context.Context, p *planner.Prepared, params []vector.Datum) (*cursor, error) {
	own, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer (&cursor{cancel: cancel}).link(ctx)()
	s.nest.partial = p.Effect != expr.Pure && !p.Writes
	c, err := s.open(own, p, params, nil)
	s.nest.partial = false
	if err != nil {
		cancel(nil)
		return nil, err
	}
	c.cancel = cancel
	return c, nil
}

// start is open with a profile of what the operators do; nil for none.
func (s *Session) start(ctx context.Context, p *planner.Prepared, params []vector.Datum, input op.Operator, profile *executor.Profile) (*cursor, error) {
	defer func() { s.tx.frame.shown = nil }()
	if err := s.permitted(p); err != nil {
		return nil, err
	}
	if err := cmp.Or(checkPopulated(p), checkNotFetched(s, p)); err != nil {
		return nil, err
	}
	if !p.DDL {
		if err := s.openDrafts(ctx); err != nil {
			return nil, err
		}
	}
	t, err := s.data(ctx)
	if err == nil {
		err = checkPartitions(s, p, t.ReadTS())
	}
	if err != nil {
		return nil, err
	}
	q, err := s.opContext(ctx, params)
	if err != nil {
		return nil, err
	}
	if p.RunAs != 0 {
		q.Session.User = s.view().ObjectByID(p.RunAs).Name
		q.Session.Sequences = s.sequences.As(p.RunAs)
		q.System = refreshFunctions{functions{s.system(), s}}
	}
	s.allowCalls(p, q)
	s.allowRoutines(p, q)
	c := &cursor{plan: p, q: q, statement: s.tx.statements}
	if c.operators, err = s.build(p, t, input, profile); err != nil {
		c.close()
		return nil, err
	}
	q.Scalars = c.scalars
	if err := c.root.Open(q); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// checkPopulated refuses a plan that reads a materialized view without data.
func checkPopulated(p *planner.Prepared) error {
	for _, a := range p.Access {
		if a.Unpopulated {
			return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "materialized view \"%s\" has not been populated", a.Name).
				WithHint("Use the REFRESH MATERIALIZED VIEW command.")
		}
	}
	return nil
}

// link makes a cursor that outlives calls end with ctx while one of them runs.
func (c *cursor) link(ctx context.Context) (unlink func()) {
	if c.cancel == nil {
		return func() {}
	}
	stop := context.AfterFunc(ctx, func() { c.cancel(context.Cause(ctx)) })
	return func() { stop() }
}

// drain sends every row, or runs a statement without rows to its end, and
// returns the count for the command tag.
func (c *cursor) drain(ctx context.Context, w *pgwire.Writer) (rows int64, err error) {
	rows, _, err = c.fetch(ctx, w, -1)
	if n := executor.RowsAffected(c.root); n > 0 {
		rows = n
	}
	return rows, err
}

// fetch sends at most limit rows (below 0: all). more says that it stopped at
// the limit, which says nothing about what is left.
func (c *cursor) fetch(ctx context.Context, w *pgwire.Writer, limit int64) (rows int64, more bool, err error) {
	defer c.link(ctx)()
	if limit == 0 {
		limit = -1
	}
	if c.held != nil {
		return c.held.send(w, limit)
	}
	for rows != limit {
		n, err := c.advance(limit - rows)
		if err != nil {
			return rows, false, err
		}
		if c.enc != nil && !c.announced {
			// Not before there is a first batch: a statement that fails at once
			// answers nothing but the error.
			c.announced = true
			w.Columns(c.columns, c.formats)
		}
		if n == 0 {
			return rows, false, nil
		}
		if c.enc != nil {
			if err := w.Batch(c.enc, c.batch, c.at, c.at+n); err != nil {
				return rows, false, err
			}
		}
		rows += int64(n)
		c.took(n)
	}
	return rows, true, nil
}

// took notes that n rows were taken.
func (c *cursor) took(n int) {
	c.at += n
	c.row += int64(n)
	c.begun = true
}

// advance returns how many of at most limit rows (below 0: any number) stand in
// batch from at on; 0 at the end.
func (c *cursor) advance(limit int64) (n int, err error) {
	if c.batch == nil || c.at == c.batch.Count() {
		if c.demand.Set(limit); limit < 0 {
			c.demand.Set(vector.MaxRows)
		}
		if err := c.next(); c.batch == nil || err != nil {
			return 0, err
		}
	}
	n = c.batch.Count() - c.at
	if limit >= 0 {
		n = int(min(int64(n), limit))
	}
	return n, nil
}

// next takes the next batch, nil at the end.
func (c *cursor) next() (err error) {
	c.batch, c.at = nil, 0
	switch {
	case c.past != nil && c.row < c.past.rows():
		c.at = c.past.seek(c, c.row)
		return nil
	case c.root == nil: // at its end, and past has all rows
		return nil
	}
	c.running = true
	if c.onDemand != nil {
		c.batch, err = c.onDemand.next(c)
	} else {
		c.batch, err = c.root.Next()
	}
	c.running = false
	if c.past != nil && c.batch != nil && err == nil {
		c.batch, err = c.past.add(c.batch)
	}
	return err
}

// hold runs the plan to its end and keeps its rows.
func (c *cursor) hold(ctx context.Context) error {
	defer c.link(ctx)()
	h := spareResults.Get().(*held) //nolint:errcheck // the pool holds only *held
	h.memory, c.held = c.q.Memory.Child("result"), h
	for {
		n, err := c.advance(-1)
		if n == 0 || err != nil {
			return err
		}
		if h.rows, err = c.enc.AppendRows(h.rows, c.batch, c.at, c.at+n); err != nil {
			return err
		}
		c.at += n
		if err := h.memory.Set(int64(min(cap(h.rows), len(h.rows)+len(h.rows)/4))); err != nil {
			return err
		}
	}
}

// send is fetch over held rows.
func (h *held) send(w *pgwire.Writer, limit int64) (rows int64, more bool, err error) {
	for rows != limit {
		if h.sent == len(h.rows) {
			return rows, false, nil
		}
		size := 1 + int(binary.BigEndian.Uint32(h.rows[h.sent+1:]))
		if err := w.Row(h.rows[h.sent:][:size]); err != nil {
			return rows, false, err
		}
		h.sent += size
		rows++
	}
	return rows, true, nil
}

// end closes the operators.
func (c *cursor) end() error {
	if c.root == nil {
		return nil
	}
	root := c.root
	c.root = nil
	c.onDemand.close()
	return root.Close()
}

func (c *cursor) close() {
	_ = c.end()
	if c.held != nil {
		c.held.memory.Close()
	}
	if c.past != nil {
		c.past.memory.Close()
	}
	c.q.Close()
	if c.cancel != nil {
		c.cancel(errors.New("cursor closed"))
	}
}
