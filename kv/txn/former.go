package txn

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/meta/schema"
)

// This file keeps the storage that a rewrite has replaced (schema.Table.Former) for older snapshots.

// formers has the former storages that DropTable has spared. The collector removes them later. The set
// is lost with its coordinator, and Recover then finds them again.
type formers struct {
	mu     sync.Mutex
	spared map[schema.TableID]bool
}

func (f *formers) add(storage schema.TableID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.spared == nil {
		f.spared = map[schema.TableID]bool{}
	}
	f.spared[storage] = true
}

// take removes and returns the storages for which a condition holds.
func (f *formers) take(condition func(schema.TableID) bool) []schema.TableID {
	f.mu.Lock()
	defer f.mu.Unlock()
	taken := slices.DeleteFunc(slices.Collect(maps.Keys(f.spared)), func(id schema.TableID) bool { return !condition(id) })
	for _, id := range taken {
		delete(f.spared, id)
	}
	return taken
}

// isFormerAt reports whether a storage that no table has any more can still be read at a timestamp.
// The horizon keeps it for an ordinary snapshot, but a reader of the past may have come too late.
func (db *DB) isFormerAt(storage schema.TableID, at schema.Timestamp, past bool) bool {
	t, until := db.opts.Former(storage)
	view := db.opts.Cluster.View()
	return t != nil && at < until && (!past || view.ShardCount(storage) > 0 && !view.IsRemovingShards(storage))
}

// isFormerNeeded reports whether a snapshot or the history of a table may need a former storage.
func (db *DB) isFormerNeeded(storage schema.TableID) bool {
	t, until := db.opts.Former(storage)
	return t != nil && db.opts.Cluster.View().ShardCount(storage) > 0 && layout.HistoryStart(t, db.tableHorizon().Of(storage)) < until
}

// spareFormer reports whether DropTable has to leave a storage to the collector.
func (db *DB) spareFormer(ctx context.Context, storage schema.TableID) bool {
	if !db.isFormerNeeded(storage) {
		return false
	}
	// On a single node this statement usually lifts the horizon far enough. If it fails, the storage stays.
	_, _ = db.Horizon(ctx)
	if !db.isFormerNeeded(storage) {
		return false
	}
	db.formers.add(storage)
	return true
}

// removeFormers removes the spared storages that are no longer needed.
func (db *DB) removeFormers(ctx context.Context) (errs error) {
	for _, storage := range db.formers.take(func(id schema.TableID) bool { return !db.isFormerNeeded(id) }) {
		if err := db.DropTable(ctx, storage); err != nil {
			db.formers.add(storage)
			errs = errors.Join(errs, err)
		}
	}
	return errs
}

// HasWritten reports whether the transaction may have written a storage.
func (t *Txn) HasWritten(storage schema.TableID) bool { return t.tables[storage] != nil }
