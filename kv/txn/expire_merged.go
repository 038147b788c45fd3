package txn

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// This file keeps retention and drop_chunks exact to the slice where slices have been merged.

// trimBytes is about how much one transaction of deleteTimes writes.
const trimBytes = 4 << 20

// trimMerged takes the sorted slices that a table is to lose, all of which lie within times, and returns
// the shards that can be dropped as a whole. From the merged shards that keep other slices, it deletes
// the rows. The caller holds the table's lock.
func (db *DB) trimMerged(ctx context.Context, t *schema.Table, ids []schema.ShardID, times read.TimeRange) (whole []schema.ShardID, err error) {
	view := db.opts.Cluster.View()
	for ranges := view.Merged(t.Storage()); len(ids) > 0; {
		r, n := ranges.At(ids[0].Start), 1
		for r != nil && n < len(ids) && ids[n].Start < r.End {
			n++
		}
		switch {
		case r == nil:
			whole = append(whole, ids[0])
		// While a merge is unfinished, its sources still have rows. If their range went, a new slice could
		// take the ID of such a source.
		case times.Lo <= r.Start && r.End <= times.Hi && n == len(slices.Collect(r.Slices(math.MinInt64, math.MaxInt64))) && view.MergeOf(ids[0]) == nil:
			for _, s := range view.AllShardsIn(t.Storage(), r.Start, r.End) {
				whole = append(whole, s.ID)
			}
		default:
			if err := db.trimSlices(ctx, t, ids[:n]); err != nil {
				return nil, err
			}
		}
		ids = ids[n:]
	}
	return whole, nil
}

// trimSlices removes neighbouring slices of one merged range. The metadata lists them until their rows
// are gone, so the next attempt completes an interrupted one.
func (db *DB) trimSlices(ctx context.Context, t *schema.Table, ids []schema.ShardID) error {
	if err := db.deleteTimes(ctx, t, ids[0].Start, t.SliceEnd(ids[len(ids)-1].Start)); err != nil {
		return err
	}
	rev, err := db.opts.Cluster.RemoveShards(ctx, ids)
	if err != nil {
		return err
	}
	return db.announce(ctx, rev)
}

// deleteTimes deletes the rows in [lo, hi) with their index entries, in as many transactions as it needs.
func (db *DB) deleteTimes(ctx context.Context, t *schema.Table, lo, hi int64) (err error) {
	defer db.sites.SurvivePanic(&err) // the expressions of indexes are the user's
	derive, end, err := db.opts.Derive(ctx, t)
	if err != nil {
		return err
	}
	defer end()
	reader, writer, places := db.Begin(ReadCommitted), filler{db: db, table: t}, layout.Of(t)
	defer func() { err = errors.Join(err, writer.rollback(ctx), reader.Rollback(ctx)) }()
	err = reader.eachBatch(ctx, read.Spec{Table: t, Lo: lo, Hi: hi}, true, func(b *vector.Batch) (err error) {
		n := len(t.Columns)
		old := &vector.Batch{Len: b.Len, Cols: b.Cols[:n:n]}
		for row := range b.Len { // a scan may return other times too
			if us, ok := places.RowTime(b.Cols[t.Time], row); ok && lo <= us && us < hi {
				old.Sel = append(old.Sel, uint16(row))
			}
		}
		if old.Sel == nil {
			return nil
		}
		if derive != nil {
			if old, err = derive(old); err != nil {
				return err
			}
		}
		return db.inPieces(t, old, func(old *vector.Batch) error {
			tx := writer.current()
			if err := tx.Delete(ctx, t, b.Cols[n], old.Rows(), old); err != nil || tx.buffered.Bytes() < min(trimBytes, db.opts.MaxTxnBytes/4) {
				return err
			}
			return writer.commit(ctx)
		})
	})
	if err != nil {
		return err
	}
	return writer.commit(ctx)
}
