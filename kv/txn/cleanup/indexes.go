package cleanup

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
	Index
	at schema.Timestamp // whoever may be reading the index reads at or below it
}

// Index is an index of the table whose rows are stored under an id.
type Index struct{ Storage, ID schema.TableID }

// Release takes those of some indexes that no table has any more. Scans of them return
// ErrTableGone from now on, unless the index was rebuilt. In that case LastRead must be above the snapshots
// of all nodes that show the old index.
func (c *Collector) Release(list []Index) {
	for _, x := range list {
		tbl := c.local.Table(x.Storage)
		if tbl == nil || tbl.Index(x.ID) != nil {
			continue // all of the table goes, or the index stays
		}
		if !tbl.HasRebuilt(x.ID) {
			c.Leaders.Gone.AddIndex(x.Storage, x.ID)
		}
		at := c.LastRead()
		c.unused.mu.Lock()
		c.unused.list = append(c.unused.list, unusedIndex{x, at})
		c.unused.mu.Unlock()
	}
}

// ReleaseDroppedIndexes frees the entries of those indexes of an earlier descriptor that have been
// dropped outside a transaction.
func (c *Collector) ReleaseDroppedIndexes(earlier *schema.Table) {
	for _, x := range earlier.Indexes {
		c.Release([]Index{{earlier.Storage(), x.ID}})
	}
}

// removeUnused removes the entries of the indexes that nobody reads any more.
func (c *Collector) removeUnused(ctx context.Context) error {
	c.unused.mu.Lock()
	list := c.unused.list
	c.unused.list = nil
	c.unused.mu.Unlock()
	var err error
	for _, x := range list {
		// A move would carry the entries to a group that this removal does not know.
		if before := c.local.View(); x.at < c.Horizon().Of(x.Storage) && err == nil && !isCopied(before, x.Storage) {
			err = c.Leaders.DropIndex(ctx, x.Storage, x.ID)
			if after := c.local.View(); err == nil && !isCopied(after, x.Storage) && after.PlacementRev() == before.PlacementRev() {
				continue
			}
		}
		c.unused.mu.Lock()
		c.unused.list = append(c.unused.list, x)
		c.unused.mu.Unlock()
	}
	return err
}

func isCopied(view *cluster.View, storage schema.TableID) bool {
	return slices.ContainsFunc(view.Moves(), func(m *cluster.Move) bool { return m.State == cluster.MoveCopying && m.Storage() == storage })
}
