package txn

import (
	"fmt"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// QuotaError refuses new rows for a table that has reached its MaxSize.
type QuotaError struct{ Table *schema.Table }

func (e *QuotaError) Error() string {
	return fmt.Sprintf("txn: table %q has reached %d bytes", e.Table.Name, e.Table.MaxSize)
}

// checkQuota refuses the new rows b if their table is full. It asks no other node: the size is what the groups'
// leaders have last published, plus what the transaction has inserted before b.
func (t *Txn) checkQuota(tbl *schema.Table, b *vector.Batch) error {
	if tbl.MaxSize == 0 || t.guarded || b.Count() == 0 {
		return nil
	}
	_, size, _ := t.db.opts.Cluster.View().TableRows(tbl.Storage())
	if size += t.added[tbl.Storage()]; size >= tbl.MaxSize && (t.IsExempt == nil || !t.IsExempt(tbl)) {
		return &QuotaError{tbl}
	}
	if t.added == nil {
		t.added = map[schema.TableID]int64{}
	}
	t.added[tbl.Storage()] += valueBytes(b.Cols[:len(tbl.Columns)], b.Rows().Selection())
	return nil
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
