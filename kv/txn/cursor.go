package txn

import (
	"context"

	"github.com/dejaq/fasti/kv/txn/internal/localscan"
)

// Cursor is the snapshot of a query that continues after later statements have begun. It keeps the
// row versions of that snapshot from being garbage-collected until it is closed.
type Cursor struct {
	t     *Txn
	state Suspended
}

// OpenCursor records the snapshot of the current statement.
func (t *Txn) OpenCursor() *Cursor {
	c := &Cursor{t: t}
	c.record()
	t.nesting.cursors++
	return c
}

func (c *Cursor) record() {
	c.state = c.t.Suspend(false)
	c.t.Resume(&c.state)
	c.state.barriers = localscan.Barriers{} // the transaction reuses its map for newer snapshots
}

// Enter makes the cursor's query the current statement. The caller must have suspended the statement
// that was running, and resumes it afterwards.
func (c *Cursor) Enter() {
	c.state.firstChange = len(c.t.nesting.log)
	c.t.nesting.depth++ // Resume lowers it again
	c.t.Resume(&c.state)
}

// Renew moves an entered cursor to a new snapshot, after a changed row has made it Outdated. Unlike
// Restart it undoes nothing. The cursor still does not see the transaction's own later writes.
func (c *Cursor) Renew(ctx context.Context) error {
	c.t.outdated = false
	if err := c.t.Statement(ctx); err != nil {
		return err
	}
	seen := c.state.seen
	c.record()
	c.state.seen = seen
	c.Enter()
	return nil
}

// Close releases the snapshot. It must be called once.
func (c *Cursor) Close() { c.t.nesting.cursors-- }
