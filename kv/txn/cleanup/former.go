package cleanup

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/schema"
)

// This file keeps the storage that a rewrite has replaced (schema.Table.Former) for older snapshots.

// formers has the former storages that DropTable has spared. The collector removes them later. The set
// is lost with its coordinator, and DB.Recover then finds them again.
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

// IsFormerAt reports whether a storage that no table has any more can still be read at a timestamp.
// The horizon keeps it for an ordinary snapshot, but a reader of the past may have come too late.
func (u *Shards) IsFormerAt(storage schema.TableID, at schema.Timestamp, past bool) bool {
	t, until := u.Former(storage)
	view := u.Cluster.View()
	return t != nil && at < until && (!past || view.ShardCount(storage) > 0 && !view.IsRemovingShards(storage))
}

// isFormerNeeded reports whether a snapshot or the history of a table may need a former storage.
func (u *Shards) isFormerNeeded(storage schema.TableID) bool {
	t, until := u.Former(storage)
	return t != nil && u.Cluster.View().ShardCount(storage) > 0 && layout.HistoryStart(t, u.node.Horizon(storage)) < until
}

// spareFormer reports whether DropTable has to leave a storage to the collector.
func (u *Shards) spareFormer(ctx context.Context, storage schema.TableID) bool {
	if !u.isFormerNeeded(storage) {
		return false
	}
	// On a single node this statement usually lifts the horizon far enough. If it fails, the storage stays.
	u.node.LiftHorizon(ctx)
	if !u.isFormerNeeded(storage) {
		return false
	}
	u.formers.add(storage)
	return true
}

// RemoveFormers removes the spared storages that are no longer needed.
func (u *Shards) RemoveFormers(ctx context.Context) (errs error) {
	for _, storage := range u.formers.take(func(id schema.TableID) bool { return !u.isFormerNeeded(id) }) {
		if err := u.DropTable(ctx, storage); err != nil {
			u.formers.add(storage)
			errs = errors.Join(errs, err)
		}
	}
	return errs
}
