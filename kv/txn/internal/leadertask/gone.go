package leadertask

import (
	"sync/atomic"

	"github.com/dejaq/fasti/meta/schema"
)

// Gone remembers the storages that were dropped last: a statement that was planned before
// finds no shards of them, which must not pass for a table without rows. A later one may
// take the place of an earlier, but not before hundreds of others were dropped while a
// statement was about to begin.
type Gone [1024]atomic.Uint64

func (g *Gone) at(id schema.TableID) *atomic.Uint64 { return &g[uint(id)%uint(len(g))] }

// Add remembers a storage.
func (g *Gone) Add(id schema.TableID) { g.at(id).Store(uint64(id)) }

// Has reports whether a storage is remembered.
func (g *Gone) Has(id schema.TableID) bool { return g.at(id).Load() == uint64(id) }

// AddIndex remembers an index together with its storage. After TRUNCATE or a rewrite, the kept storage
// loses its indexes, while the table's new storage has them under the same IDs.
func (g *Gone) AddIndex(storage, index schema.TableID) {
	g.at(index).Store(uint64(storage)<<32 | uint64(index))
}

// HasIndex reports whether an index of a storage is remembered.
func (g *Gone) HasIndex(storage, index schema.TableID) bool {
	return g.at(index).Load() == uint64(storage)<<32|uint64(index)
}
