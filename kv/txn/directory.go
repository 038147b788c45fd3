package txn

import (
	"slices"

	"github.com/dejaq/fasti/kv/internal/localscan"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// mayJournal reports whether the shards of a table may enter the directory.
func (db *DB) mayJournal(storage schema.TableID) bool {
	tbl := db.opts.Table(storage)
	return tbl != nil && len(tbl.Key) > 0 && db.opts.Cluster.View().Level() >= cluster.LevelJournal
}

// prefetchKeys speeds up the lookups of the primary keys of loaded rows, in the shard that checks them.
func (w *table) prefetchKeys(group schema.GroupID, shard schema.ShardID, rows []uint16) {
	d := w.t.db.opts.Host.Rows()
	if len(rows) < 2 || !d.IsBusy(group, shard) {
		return
	}
	var locators [localscan.PrefetchRows][]byte
	w.locator = slices.Grow(w.locator[:0], len(rows)*(keys.RowOffset+len(w.enc.Key(int(rows[0])))))
	for i, row := range rows {
		from := len(w.locator)
		w.locator = append(keys.AppendRowPrefix(w.locator, group, shard), w.enc.Key(int(row))...)
		locators[i] = w.locator[from:]
	}
	d.Prefetch(locators[:len(rows)])
}
