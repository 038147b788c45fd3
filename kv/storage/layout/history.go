package layout

import (
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

// HistoryStart returns the oldest timestamp whose row versions a table with a gc_ttl must retain, for
// transactions that begin at or after from.
func HistoryStart(t *schema.Table, from schema.Timestamp) schema.Timestamp {
	return from - min(from>>schema.LogicalBits, schema.Timestamp(t.History/1000))<<schema.LogicalBits
}

// TrackedHistory is how long a table keeps its old row versions for Snapshot.ChangedRows.
const TrackedHistory = 2 * time.Minute

// TrackedStart is HistoryStart for TrackedHistory.
func TrackedStart(from schema.Timestamp) schema.Timestamp {
	return from - min(from>>schema.LogicalBits, schema.Timestamp(TrackedHistory.Milliseconds()))<<schema.LogicalBits
}

// WithDroppedColumns returns a table with all the columns that stored rows still have. Rewritten rows
// must keep them, because statements that were planned before a column was dropped still read it.
func WithDroppedColumns(t *schema.Table) *schema.Table {
	all := *t
	all.Columns, all.Dropped = slices.Concat(t.Columns, t.Dropped), nil
	return &all
}
