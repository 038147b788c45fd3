package txn

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/meta/schema"
)

// Gate refuses to let a sliced table gain or change rows at some times. The times are in the µs by which
// slices count.
type Gate interface {
	CheckInsert(ctx context.Context, us int64) error
	// CheckUpdate is asked about the former time of a row whose Watched columns change.
	CheckUpdate(ctx context.Context, us int64) error
	// Watched returns the IDs of the columns that may have to stay as they are in the rows of [from, to), apart from
	// the time. It returns false if all may change.
	Watched(from, to int64) ([]schema.ColumnID, bool)
}

// Gates returns the Gate of a sliced table, or nil if it has none. The caller has locked the table.
type Gates func(context.Context, *schema.Table) (Gate, error)

// Bypass says which checks of gates a transaction skips.
type Bypass struct {
	Inserts, Deletes bool
	// Gates replaces the gates of some tables.
	Gates map[schema.TableID]Gate
}

// SetGates makes the writes of all transactions pass the gates of their tables.
func (db *DB) SetGates(gates Gates) { db.gates.Store(&gates) }

func (t *Txn) gateOf(ctx context.Context, tbl *schema.Table, isBypassed bool) (Gate, error) {
	// A guarded transaction only copies or trims rows that the table has already.
	if gates := t.db.gates.Load(); gates != nil && tbl.Sliced() && !isBypassed && !t.guarded {
		if own := t.Bypass.Gates[tbl.ID]; own != nil {
			return own, nil
		}
		return (*gates)(ctx, tbl)
	}
	return nil, nil
}

// CheckNewRows applies the quota and the gate of a locked table to new rows. Insert calls it.
func (t *Txn) CheckNewRows(ctx context.Context, tbl *schema.Table, b *vector.Batch) error {
	if err := t.checkQuota(tbl, b); err != nil {
		return err
	}
	return t.checkTimes(ctx, tbl, b, nil)
}

// checkTimes asks the gate of a locked table about the rows of b, except those in the ascending list spared.
func (t *Txn) checkTimes(ctx context.Context, tbl *schema.Table, b *vector.Batch, spared []uint16) error {
	gate, err := t.gateOf(ctx, tbl, t.Bypass.Inserts)
	if gate == nil {
		return err
	}
	places := layout.Of(tbl)
	for _, row := range b.Rows().Selection() {
		at := vector.At(b.Cols[tbl.Time], int(row))
		if _, isSpared := slices.BinarySearch(spared, row); at.Null || isSpared {
			continue
		}
		if err := gate.CheckInsert(ctx, places.Micros(at.I)); err != nil {
			return err
		}
	}
	return nil
}

// checkReplaced asks the gate about the stored rows that Update is about to replace by b. It returns the rows
// that the gate watches, but that keep all their watched values.
func (t *Txn) checkReplaced(ctx context.Context, tbl *schema.Table, locators *vector.Vector, b *vector.Batch) (same []uint16, _ error) {
	gate, err := t.gateOf(ctx, tbl, t.Bypass.Inserts)
	if gate == nil {
		return nil, err
	}
	var watched []uint16
	var ids []schema.ColumnID
	for _, row := range b.Rows().Selection() {
		_, shard, _, err := mvcc.SplitLocator(locators.Bytes(int(row)))
		if err != nil || shard.Partition == schema.NullPartition {
			continue // the write reports a bad locator
		}
		if list, ok := gate.Watched(shard.Start, tbl.ShardEnd(shard)); ok {
			watched, ids = append(watched, row), list
		}
	}
	if watched == nil {
		return nil, nil
	}
	columns := slices.DeleteFunc(tbl.Ordinals(ids), func(i int) bool { return i < 0 || i == tbl.Time })
	columns = append(columns, tbl.Time)
	var kinds []vector.Kind
	for _, i := range columns {
		kinds = append(kinds, vector.KindOf(tbl.Columns[i].Type))
	}
	stored := vector.NewBuilder(kinds...)
	if err := t.Fetch(ctx, tbl, columns, locators, vector.Rows{N: b.Len, Sel: watched}, stored); err != nil {
		return nil, err
	}
	old, places := stored.Columns(), layout.Of(tbl)
	for k, row := range watched {
		isSame := true
		for c, i := range columns {
			isSame = isSame && localscan.IsIdentical(vector.At(old[c], k), vector.At(b.Cols[i], int(row)))
		}
		if isSame {
			same = append(same, row)
		} else if err := gate.CheckUpdate(ctx, places.Micros(vector.At(old[len(old)-1], k).I)); err != nil {
			return nil, err
		}
	}
	slices.Sort(same)
	return same, nil
}

// reportDelete tells Txn.OnDelete about a row that Delete removes from a table with a gate.
func (w *table) reportDelete(gate Gate, r *located, row uint16) error {
	// Rows without a time belong to no bucket.
	if gate == nil || w.t.OnDelete == nil || r.shard.Partition == schema.NullPartition {
		return nil
	}
	if at := w.deletedTime(r.rowKey, row); at != replica.AllTimes {
		return w.t.OnDelete(w.tbl, at.First, at.Last)
	}
	return w.t.OnDelete(w.tbl, r.shard.Start, w.tbl.ShardEnd(r.shard)-1)
}
