package session

import (
	"cmp"
	"context"
	"encoding/binary"
	"sync"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/rowenc"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/expr"
)

// cursor is an open plan whose rows go to the client.
type cursor struct {
	*statement.Execution
	tag string
	// columns, their formats and the encoder; nil when there are no rows to send.
	columns   []pgwire.Column
	formats   []int16
	enc       *rowenc.Encoder
	announced bool          // RowDescription has been sent
	batch     *vector.Batch // of the plan, sent up to at
	at        int
	held      *held // all rows that are left, nil while the plan makes them
	past      *past // of a cursor that keeps its rows, else nil
	// row is the one that the cursor is on, counted from 1: the rows taken so far.
	// begun: it is not before the first row any more; atEnd: it is behind the last.
	row          int64
	begun, atEnd bool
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

// drain sends every row, or runs a statement without rows to its end, and returns the count for the command tag.
func (c *cursor) drain(ctx context.Context, w *pgwire.Writer) (rows int64, err error) {
	rows, _, err = c.fetch(ctx, w, -1)
	return cmp.Or(c.RowsAffected(), rows), err
}

// fetch sends at most limit rows (below 0: all). more says that it stopped at
// the limit, which says nothing about what is left.
func (c *cursor) fetch(ctx context.Context, w *pgwire.Writer, limit int64) (rows int64, more bool, err error) {
	defer c.Link(ctx)()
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
	if c.past != nil && c.past.isOptional && c.past.returnedBytes(c.row) > maxOptionalPast {
		c.forgetPast()
	}
}

func (c *cursor) forgetPast() {
	c.past.memory.Shrink(c.past.memory.Used())
	c.past = nil
}

// advance returns how many of at most limit rows (below 0: any number) stand in
// batch from at on; 0 at the end.
func (c *cursor) advance(limit int64) (n int, err error) {
	if c.batch == nil || c.at == c.batch.Count() {
		if c.Want(limit); limit < 0 {
			c.Want(vector.MaxRows)
		}
		if err := c.nextBatch(); c.batch == nil || err != nil {
			return 0, err
		}
	}
	n = c.batch.Count() - c.at
	if limit >= 0 {
		n = int(min(int64(n), limit))
	}
	return n, nil
}

// nextBatch takes the next batch, nil at the end.
func (c *cursor) nextBatch() (err error) {
	c.batch, c.at = nil, 0
	if c.past != nil && c.row < c.past.rows() {
		c.at = c.past.seek(c, c.row)
		return nil
	}
	c.batch, err = c.Next()
	if c.past != nil && c.batch != nil && err == nil {
		var kept *vector.Batch
		if kept, err = c.past.add(c.batch); c.past.isOptional && err != nil {
			c.forgetPast()
			return nil
		}
		c.batch = kept
	}
	return err
}

// hold runs the plan to its end and keeps its rows.
func (c *cursor) hold(ctx context.Context) error {
	defer c.Link(ctx)()
	h := spareResults.Get().(*held) //nolint:errcheck // the pool holds only *held
	h.memory, c.held = c.ResultMemory("result"), h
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

// endsWithin reports whether the LIMIT of a plan keeps it within a number of rows. Drivers send a fetch
// size with every statement, and a queue's claims should not pay for being suspendable.
func endsWithin(n physical.Node, params []vector.Datum, rows int64) bool {
	switch n := n.(type) {
	case *physical.Project:
		return endsWithin(n.Input, params, rows)
	case *physical.Values:
		return int64(len(n.Rows)) <= rows
	case *physical.Limit:
		count := n.Count
		if cast, ok := count.(expr.Call); ok && cast.Func == "cast(int4,int8)" {
			count = cast.Args[0]
		}
		value := vector.NullDatum
		switch count := count.(type) {
		case expr.Const:
			value = count.Value
		case expr.Param:
			value = params[count.N-1]
		}
		return !value.Null && value.I <= rows && len(n.Ties) == 0
	}
	return false
}
