package txn

import (
	"context"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// A full table must still let consumers lease and finish its rows, which writes their names or a state. So an
// update may lengthen a value up to shortValue bytes, until its transaction has added growthWhenFull.
const shortValue, growthWhenFull = 256, 1 << 20

// QuotaError refuses new or longer rows for a table that has reached its MaxSize.
type QuotaError struct{ Table *schema.Table }

func (e *QuotaError) Error() string {
	return fmt.Sprintf("txn: table %q has reached %d bytes", e.Table.Name, e.Table.MaxSize)
}

// checkQuota refuses the new rows b if their table is full.
func (t *Txn) checkQuota(tbl *schema.Table, b *vector.Batch) error {
	if tbl.MaxSize == 0 || t.guarded || b.Count() == 0 {
		return nil
	}
	if t.isFull(tbl) {
		return &QuotaError{tbl}
	}
	t.noteAdded(tbl, valueBytes(b.Cols[:len(tbl.Columns)], b.Rows().Selection()))
	return nil
}

// isFull asks no other node: the size is what the groups' leaders have last published, plus what the transaction has added.
func (t *Txn) isFull(tbl *schema.Table) bool {
	_, size, _ := t.db.opts.Cluster.View().TableRows(tbl.Storage())
	return size+t.added[tbl.Storage()] >= tbl.MaxSize && (t.IsExempt == nil || !t.IsExempt(tbl))
}

func (t *Txn) noteAdded(tbl *schema.Table, bytes int64) {
	if t.added == nil {
		t.added = map[schema.TableID]int64{}
	}
	t.added[tbl.Storage()] += bytes
}

// measureGrowth sets w.growth for the arguments of Update, and refuses rows that a full table has no room for.
func (w *table) measureGrowth(ctx context.Context, locators *vector.Vector, b, old *vector.Batch) error {
	t, tbl, rows := w.t, w.tbl, b.Rows().Selection()
	if tbl.MaxSize == 0 || t.guarded {
		return nil
	}
	w.growth = append(w.growth[:0], make([]int64, b.Len)...)
	var total int64
	hasLongValue := false
	compare := func(column int, row uint16, was int) {
		now := lengthAt(b.Cols[column], int(row))
		w.growth[row] += int64(now - was)
		total, hasLongValue = total+int64(now-was), hasLongValue || now > max(was, shortValue)
	}
	var unread []int
	for i, v := range b.Cols[:len(tbl.Columns)] {
		switch {
		case vector.KindOf(tbl.Columns[i].Type) != vector.Bytes:
		case old == nil || old.Cols[i] == nil:
			unread = append(unread, i)
		case old.Cols[i] != v:
			for _, row := range rows {
				compare(i, row, lengthAt(old.Cols[i], int(row)))
			}
		}
	}
	if len(unread) > 0 {
		stored := vector.NewBuilder(slices.Repeat([]vector.Kind{vector.Bytes}, len(unread))...)
		if err := t.Fetch(ctx, tbl, unread, locators, b.Rows(), stored); err != nil {
			return err
		}
		for c, v := range stored.Columns() {
			for k, row := range rows {
				compare(unread[c], row, lengthAt(v, k))
			}
		}
	}
	if total > 0 && (hasLongValue || t.added[tbl.Storage()] >= growthWhenFull) && t.isFull(tbl) {
		return &QuotaError{tbl}
	}
	t.noteAdded(tbl, total)
	return nil
}

// growthOf returns how many bytes the running Update adds to some of its rows.
func (w *table) growthOf(rows []uint16) (bytes int64) {
	for i := 0; i < len(rows) && len(w.growth) > 0; i++ {
		bytes += w.growth[rows[i]]
	}
	return bytes
}

func lengthAt(v *vector.Vector, row int) int {
	if v.IsNull(row) {
		return 0
	}
	return len(v.Bytes(row))
}

// valueBytes estimates the size of some rows. It errs on the low side, so that a load that fits is not refused.
func valueBytes(columns []*vector.Vector, rows []uint16) (size int64) {
	const fixedBytes = 2
	for _, v := range columns {
		for _, row := range rows {
			switch {
			case v.IsNull(int(row)):
			case v.Kind == vector.Bytes:
				size += int64(len(v.Bytes(int(row))))
			default:
				size += fixedBytes
			}
		}
	}
	return size
}
