package txn

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/shardcache"
	"github.com/dejaq/fasti/meta/schema"
)

// prefetchRows is how many rows are prefetched at a time. They must still be in the processor's
// cache when they are looked up.
const prefetchRows = 64

// prefetch speeds up the lookups of some locators in cached shards, if they follow soon. It helps
// only where neighbours belong to the same shard.
func prefetch(view *shardcache.View, locators [][]byte) {
	for len(locators) > 1 {
		n := 1
		for n < len(locators) && bytes.HasPrefix(locators[n], locators[0][:keys.RowOffset]) {
			n++
		}
		if shard := view.Shard(locators[0]); shard != nil {
			shard.Prefetch(locators[:n])
		}
		locators = locators[n:]
	}
}

// prefetchKeys is prefetch for the primary keys of loaded rows, in the shard that checks them.
func (w *table) prefetchKeys(group schema.GroupID, shard schema.ShardID, rows []uint16) {
	view := w.t.db.cachedShards()
	if len(rows) < 2 || !view.Has(shardcache.ID{Group: group, Shard: shard}) {
		return
	}
	var locators [prefetchRows][]byte
	w.locator = slices.Grow(w.locator[:0], len(rows)*(keys.RowOffset+len(w.enc.Key(int(rows[0])))))
	for i, row := range rows {
		from := len(w.locator)
		w.locator = append(keys.AppendRowPrefix(w.locator, group, shard), w.enc.Key(int(row))...)
		locators[i] = w.locator[from:]
	}
	prefetch(view, locators[:len(rows)])
}
