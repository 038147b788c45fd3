package txn

import (
	"context"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// A full table must still let consumers lease and finish its rows, which writes their names or a state. So an
// update may lengthen a value up to shortValue bytes, until its transaction has added growthWhenFull.
const shortValue, growthWhenFull = 256, 1 << 20

// packedValueBytes is about what a number or a time takes in a column.
const packedValueBytes = 2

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

// isFull reports whether a table has reached its MaxSize and the transaction is not exempt. It asks no
// other node. The size is what the leaders have last published, plus what the transaction has added.
func (t *Txn) isFull(tbl *schema.Table) bool {
	size := t.db.opts.Cluster.View().QuotaBytes(tbl.Storage())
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
	t, tbl := w.t, w.tbl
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
	if err := w.eachOldLength(ctx, locators, b.Rows(), old, b, compare); err != nil {
		return err
	}
	// A full table still takes updates that grow only a little, because consumers have to lease and retry its rows.
	if total > 0 && (hasLongValue || t.added[tbl.Storage()] >= growthWhenFull) && t.isFull(tbl) {
		return &QuotaError{tbl}
	}
	t.noteAdded(tbl, total)
	return nil
}

// statesSizes reports whether inserts and deletes tell the replicas the sizes of their rows. Otherwise a delete frees the
// mean of its shard's rows, and the size of a table drifts if its long rows come and go while its short ones stay.
func (w *table) statesSizes() bool {
	return w.tbl.MaxSize != 0 && w.t.db.opts.Cluster.View().Level() >= cluster.LevelRowSizes
}

// fixedSize returns the stated size of a row without its values of variable length. It does not depend on NULLs,
// because an update states only the change of those lengths.
func (w *table) fixedSize() int64 {
	// A row with a key takes about so much as a version. A table without a key stores its rows by column.
	size, perValue := int64(36), int64(8)
	if len(w.tbl.Key) == 0 {
		size, perValue = 1, packedValueBytes
	}
	for i := range w.tbl.Columns {
		if vector.KindOf(w.tbl.Columns[i].Type) != vector.Bytes {
			size += perValue
		}
	}
	return size
}

// statedSize returns the stated size of some loaded rows, or 0 unless the table statesSizes.
func (w *table) statedSize(rows []uint16) int64 {
	if !w.statesSizes() {
		return 0
	}
	size := w.fixedSize() * int64(len(rows))
	for _, v := range w.enc.Columns()[:len(w.tbl.Columns)] {
		for i := 0; v.Kind == vector.Bytes && i < len(rows); i++ {
			size += int64(lengthAt(v, int(rows[i])))
		}
	}
	return size
}

// measureDeletes sets w.growth for the arguments of Delete.
func (w *table) measureDeletes(ctx context.Context, locators *vector.Vector, rows vector.Rows, old *vector.Batch) error {
	if w.growth = w.growth[:0]; !w.statesSizes() || w.t.guarded {
		return nil
	}
	w.growth = slices.Repeat([]int64{-w.fixedSize()}, rows.N)
	return w.eachOldLength(ctx, locators, rows, old, nil, func(_ int, row uint16, was int) { w.growth[row] -= int64(was) })
}

// eachOldLength visits the lengths of the stored values of some rows, and fetches those that old lacks. It leaves out
// the columns that old shares with b. Either batch may be nil.
func (w *table) eachOldLength(ctx context.Context, locators *vector.Vector, rows vector.Rows, old, b *vector.Batch, visit func(column int, row uint16, was int)) error {
	var unread []int
	for i := range w.tbl.Columns {
		switch {
		case vector.KindOf(w.tbl.Columns[i].Type) != vector.Bytes:
		case old == nil || old.Cols[i] == nil:
			unread = append(unread, i)
		case b == nil || old.Cols[i] != b.Cols[i]:
			for _, row := range rows.Selection() {
				visit(i, row, lengthAt(old.Cols[i], int(row)))
			}
		}
	}
	if len(unread) == 0 {
		return nil
	}
	stored := vector.NewBuilder(slices.Repeat([]vector.Kind{vector.Bytes}, len(unread))...)
	if err := w.t.Fetch(ctx, w.tbl, unread, locators, rows, stored); err != nil {
		return err
	}
	for c, v := range stored.Columns() {
		for k, row := range rows.Selection() {
			visit(unread[c], row, lengthAt(v, k))
		}
	}
	return nil
}

// measureMoves changes w.growth for the loaded rows that an update deletes and inserts again.
func (w *table) measureMoves(rows []uint16) {
	if !w.statesSizes() {
		w.growth = w.growth[:0]
	}
	for i := 0; i < len(rows) && len(w.growth) > 0; i++ {
		w.growth[rows[i]] -= w.statedSize(rows[i : i+1])
	}
}

// growthOf returns how many bytes the running Update or Delete adds to some of its rows.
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
	for _, v := range columns {
		for _, row := range rows {
			switch {
			case v.IsNull(int(row)):
			case v.Kind == vector.Bytes:
				size += int64(len(v.Bytes(int(row))))
			default:
				size += packedValueBytes
			}
		}
	}
	return size
}
