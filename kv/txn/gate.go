package txn

import (
	"context"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/schema"
)

// Gate refuses to let a sliced table gain or lose rows at some times. The times are in the µs by which
// slices count.
type Gate interface {
	CheckInsert(ctx context.Context, us int64) error
	CheckDelete(ctx context.Context, us int64) error
}

// Gates returns the Gate of a sliced table, or nil if it has none. The caller has locked the table.
type Gates func(context.Context, *schema.Table) (Gate, error)

// Bypass says which checks of gates a transaction skips.
type Bypass struct{ Inserts, Deletes bool }

// SetGates makes the writes of all transactions pass the gates of their tables.
func (db *DB) SetGates(gates Gates) { db.gates.Store(&gates) }

func (t *Txn) gateOf(ctx context.Context, tbl *schema.Table, isBypassed bool) (Gate, error) {
	// A guarded transaction only copies or trims rows that the table has already.
	if gates := t.db.gates.Load(); gates != nil && tbl.Sliced() && !isBypassed && !t.guarded {
		return (*gates)(ctx, tbl)
	}
	return nil, nil
}

// CheckGate asks the gate of a locked table about new rows. If they replace the rows old, it asks only
// about those whose time changes. Insert and Update call it.
func (t *Txn) CheckGate(ctx context.Context, tbl *schema.Table, b, old *vector.Batch) error {
	gate, err := t.gateOf(ctx, tbl, t.Bypass.Inserts)
	if gate == nil {
		return err
	}
	places := layout.Of(tbl)
	for _, row := range b.Rows().Selection() {
		at := vector.At(b.Cols[tbl.Time], int(row))
		if at.Null || old != nil && old.Cols[tbl.Time] != nil && vector.At(old.Cols[tbl.Time], int(row)) == at {
			continue
		}
		if err := gate.CheckInsert(ctx, places.Micros(at.I)); err != nil {
			return err
		}
	}
	return nil
}

// checkDelete asks a gate about a row that Delete removes. If the row's time is unknown, the end of its
// shard stands for it.
func (w *table) checkDelete(ctx context.Context, gate Gate, r *located, row uint16) error {
	if gate == nil || r.shard.Partition == schema.NullPartition {
		return nil
	}
	if at := w.deletedTime(r.rowKey, row); at != replica.AllTimes {
		return gate.CheckDelete(ctx, at.First)
	}
	return gate.CheckDelete(ctx, w.tbl.ShardEnd(r.shard)-1)
}
