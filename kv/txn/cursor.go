package txn

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/meta/schema"
)

// Cursor is the snapshot of a query that continues after later statements have begun. It keeps the
// row versions of that snapshot from being garbage-collected until it is closed.
type Cursor struct {
	t     *Txn
	state Suspended
	// locked has the storages whose rows the query locks. It skips the rows in nesting.log from firstChange on.
	locked      []schema.TableID
	firstChange int
}

// OpenCursor records the snapshot of the current statement, which locks rows of some storages.
func (t *Txn) OpenCursor(locked []schema.TableID) *Cursor {
	c := &Cursor{t: t, locked: locked, firstChange: len(t.nesting.log)}
	c.record()
	t.nesting.cursors++
	t.nesting.locked = append(t.nesting.locked, locked...)
	return c
}

func (c *Cursor) record() {
	c.state = c.t.Suspend(nil)
	c.t.Resume(&c.state)
	c.state.barriers = localscan.Barriers{} // the transaction reuses its map for newer snapshots
}

// Enter makes the cursor's query the current statement. The caller must have suspended the statement
// that was running, and resumes it afterwards.
func (c *Cursor) Enter() {
	c.state.firstChange = len(c.t.nesting.log)
	c.t.nesting.depth++ // Resume lowers it again
	c.t.Resume(&c.state)
	c.t.RowLocks.statement.cursor = c
}

// skips returns a test for the rows that the transaction has updated or deleted since the cursor was opened. A query
// that locks rows must not return versions that are no longer current. It must not lock them either, because a lock
// that is stronger than that of the change would hold up the foreign keys of other transactions.
func (c *Cursor) skips(locators *vector.Vector) func(row uint16) bool {
	return func(row uint16) bool {
		return !locators.IsNull(int(row)) && c.t.nesting.newest[string(locators.Bytes(int(row)))] > c.firstChange
	}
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
func (c *Cursor) Close() {
	n := &c.t.nesting
	n.cursors--
	for _, storage := range c.locked {
		if i := slices.Index(n.locked, storage); i >= 0 {
			n.locked = slices.Delete(n.locked, i, i+1)
		}
	}
}
