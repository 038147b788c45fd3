package txn

import (
	"context"
	"slices"
	"sync"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// unused are the indexes that no table has any more: they were dropped, or the transaction that has
// built them did not commit. The collector removes their entries when nobody can be reading them. The list
// is lost with its coordinator, and ReleaseOrphanedIndexes then finds them again.
type unused struct {
	mu   sync.Mutex
	list []unusedIndex
}

type unusedIndex struct {
	tableIndex
	at schema.Timestamp // whoever may be reading the index reads at or below it
}

// tableIndex is an index of the table whose rows are stored under an id.
type tableIndex struct{ storage, index schema.TableID }

// disuse takes those of some indexes that no table has any more. Scans of them return
// ErrTableGone from now on.
func (db *DB) disuse(list []tableIndex) {
	for _, x := range list {
		if tbl := db.opts.Table(x.storage); tbl == nil || tbl.Index(x.index) != nil {
			continue // all of the table goes, or the index stays
		}
		db.gone.noteIndex(x.storage, x.index)
		at := db.readers.last()
		db.unused.mu.Lock()
		db.unused.list = append(db.unused.list, unusedIndex{x, at})
		db.unused.mu.Unlock()
	}
}

// ReleaseDroppedIndexes frees the entries of those indexes of an earlier descriptor that have been
// dropped outside a transaction.
func (db *DB) ReleaseDroppedIndexes(earlier *schema.Table) {
	for _, x := range earlier.Indexes {
		db.disuse([]tableIndex{{earlier.Storage(), x.ID}})
	}
}

// removeUnused removes the entries of the indexes that nobody reads any more.
func (db *DB) removeUnused(ctx context.Context) error {
	db.unused.mu.Lock()
	list := db.unused.list
	db.unused.list = nil
	db.unused.mu.Unlock()
	var err error
	for _, x := range list {
		// A move would carry the entries to a group that this removal does not know.
		if before := db.opts.Cluster.View(); x.at < db.tableHorizon().Of(x.storage) && err == nil && !isCopied(before, x.storage) {
			err = db.removeEntries(ctx, x.tableIndex)
			if after := db.opts.Cluster.View(); err == nil && !isCopied(after, x.storage) && after.PlacementRev() == before.PlacementRev() {
				continue
			}
		}
		db.unused.mu.Lock()
		db.unused.list = append(db.unused.list, x)
		db.unused.mu.Unlock()
	}
	return err
}

func (db *DB) removeEntries(ctx context.Context, x tableIndex) error {
	groups := db.groupsOf(x.storage)
	if err := db.settle(ctx, groups); err != nil { // a commit may still bring some
		return err
	}
	_, err := db.maintain(ctx, groups, task{kind: taskDropIndex, storage: x.storage, index: x.index})
	return err
}

func isCopied(view *cluster.View, storage schema.TableID) bool {
	return slices.ContainsFunc(view.Moves(), func(m *cluster.Move) bool { return m.State == cluster.MoveCopying && m.Storage() == storage })
}
