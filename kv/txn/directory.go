package txn

import (
	"slices"

	"github.com/dejaq/fasti/kv/directory"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// prefetchRows is how many rows are prefetched at a time. They must still be in the processor's
// cache when they are looked up.
const prefetchRows = 64

func (db *DB) directory() *directory.Directory { return db.opts.Host.Directory() }

// mayJournal reports whether the shards of a table may enter the directory.
func (db *DB) mayJournal(storage schema.TableID) bool {
	tbl := db.opts.Table(storage)
	return tbl != nil && len(tbl.Key) > 0 && db.opts.Cluster.View().Level() >= cluster.LevelJournal
}

// regularWithKey reports whether reads alone can bring a table's shards into the directory.
func regularWithKey(t *schema.Table) bool { return len(t.Key) > 0 && !t.Sliced() }

// prefetchKeys speeds up the lookups of the primary keys of loaded rows, in the shard that checks them.
func (w *table) prefetchKeys(group schema.GroupID, shard schema.ShardID, rows []uint16) {
	d := w.t.db.directory()
	if len(rows) < 2 || !d.Has(directory.ID{Group: group, Shard: shard}) {
		return
	}
	var locators [prefetchRows][]byte
	w.locator = slices.Grow(w.locator[:0], len(rows)*(keys.RowOffset+len(w.enc.Key(int(rows[0])))))
	for i, row := range rows {
		from := len(w.locator)
		w.locator = append(keys.AppendRowPrefix(w.locator, group, shard), w.enc.Key(int(row))...)
		locators[i] = w.locator[from:]
	}
	d.Prefetch(locators[:len(rows)])
}
