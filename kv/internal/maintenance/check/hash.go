package check

import (
	"context"
	"encoding/binary"

	"github.com/dejaq/fasti/kv/internal/storage/indexkey"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/mvcc"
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
	addEntry := func(key, value []byte) error {
		if len(key) < keys.RowOffset+4 {
			return mvcc.ErrCorrupt
		}
		if x := tbl.Index(schema.TableID(binary.BigEndian.Uint32(key[keys.RowOffset:]))); x != nil && x.State == schema.IndexReady {
			hash += entryHash(key, indexkey.CurrentValue(view, value))
		}
		return ctx.Err()
	}
	for _, s := range view.AllShards(tbl.Storage()) {
		if s.Group != group || !s.State.Live() {
			continue
		}
		from, to := keys.Bounds(keys.AppendIndexPrefix(nil, s.Group, s.ID))
		if err = EachVisible(snapshot, at, from, to, addEntry); err == nil && homes.MayForward(view, s.ID) {
			from, to = keys.ShardBounds(s.Group, s.ID)
			err = EachVisible(snapshot, at, from, to, addStub)
		}
		if err != nil {
			return 0, err
		}
	}
	return hash, nil
}
