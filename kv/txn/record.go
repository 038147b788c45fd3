package txn

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// Change is a batch of changed rows of a published table.
type Change struct {
	Table     *schema.Table
	Operation schema.Operations
	Rows      []uint16
	// New and Old are as for Txn.Update. Old has at least Table.RecordedColumns.
	New, Old []*vector.Vector
}

// AddRecord is the signature of Txn.AddRecord.
type AddRecord = func(changes, gap int, data []byte) error

// AddRecord adds a record for change feeds (package feed), which has the given number of changes. At
// least gap unused positions will separate the transaction's last change from its commit. The record is
// committed and rolled back like a row. data is copied.
func (t *Txn) AddRecord(changes, gap int, data []byte) error {
	if err := cmp.Or(t.usable(), t.broken); err != nil {
		return err
	}
	return t.fail(t.buffered.AddRecord(changes, gap, data, func() *writebuf.Buffer {
		groups := t.db.opts.Cluster.View().Groups()
		return t.buffer(groups[len(groups)-1].ID) // the last group is never removed
	}))
}

// RecordInserts records rows for the table's publications, as Insert does. It is for the rows of a new table,
// because Fill records nothing.
func (t *Txn) RecordInserts(tbl *schema.Table, b *vector.Batch) error {
	return t.record(tbl, schema.OpInsert, b.Rows(), b, nil)
}

// RecordTruncate records the truncation of those among some tables that are published. A partitioned table
// counts only if a publication sends changes under its name.
func (t *Txn) RecordTruncate(tables []*schema.Table, cascade, restartIdentity bool) error {
	tables = slices.DeleteFunc(slices.Clone(tables), func(t *schema.Table) bool {
		isViaRoot := slices.ContainsFunc(t.Feed.Publications, func(p schema.Published) bool { return p.IsViaRoot })
		// The changes of a partitioned table are otherwise sent under the names of its partitions.
		return t.Partitioning != nil && !isViaRoot || !t.Feed.Records(schema.OpTruncate)
	})
	if len(tables) == 0 {
		return nil
	}
	return t.db.opts.RecordTruncate(tables, cascade, restartIdentity, t.AddRecord)
}

// record passes written rows to Options.Record if a publication wants them. The transactions of rewrites
// and of retention are guarded, and an outdated statement has written nothing.
func (t *Txn) record(tbl *schema.Table, op schema.Operations, rows vector.Rows, b, old *vector.Batch) error {
	if !tbl.Feed.Records(op) || t.guarded || t.outdated || len(rows.Selection()) == 0 {
		return nil
	}
	c := Change{Table: tbl, Operation: op, Rows: rows.Selection()}
	if b != nil {
		c.New = b.Cols
	}
	if old != nil {
		c.Old = old.Cols
	}
	return t.fail(t.db.opts.Record(c, t.AddRecord))
}
