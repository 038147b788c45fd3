package check

import (
	"context"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// HashRequired returns the sum of the hashes of the entries that the rows of a table require.
func HashRequired(ctx context.Context, source Source) (hash uint64, err error) {
	err = source.EachStored(ctx, func(*Row) error {
		source.EachEntry(func(_ schema.TableID, key, value []byte) { hash += entryHash(key, value) })
		return nil
	})
	return hash, err
}

// HashStored returns the part of that sum which one group has stored at a timestamp.
func HashStored(ctx context.Context, snapshot *mvcc.View, at schema.Timestamp, view *cluster.View, tbl *schema.Table, group schema.GroupID) (hash uint64, err error) {
	homes := layout.Of(tbl)
	addStub := func(key, value []byte) error {
		if mvcc.IsStub(value) {
			hash += entryHash(key, currentStub(view, value))
		}
		return ctx.Err()
	}
	addEntry := func(_ schema.TableID, key, value []byte) error {
		hash += entryHash(key, indexkey.CurrentValue(view, value))
		return ctx.Err()
	}
	indexes := storedIndexes{tbl, snapshot, at}
	for _, s := range view.AllShards(tbl.Storage()) {
		if s.Group != group || !s.State.Live() {
			continue
		}
		bounds := func(kind keys.Kind) (from, to []byte) {
			return keys.Bounds(keys.AppendShard(keys.AppendPrefix(nil, group, kind), s.ID))
		}
		if err = indexes.each(ctx, group, bounds, addEntry); err == nil && homes.MayForward(view, s.ID) {
			from, to := keys.ShardBounds(s.Group, s.ID)
			err = EachVisible(snapshot, at, from, to, addStub)
		}
		if err != nil {
			return 0, err
		}
	}
	return hash, nil
}
