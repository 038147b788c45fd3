package rowstore

import (
	"math/bits"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// A leader has to prove that the rows which a transaction locks or writes have not changed since it read
// them. A seek for each row would take half of a large UPDATE. So the leader notes when each row was last
// written, in a hash table without keys. Rows that share their slots only cause a needless seek.

const (
	// The table has a line for each cacheBytesPerLine of the store's cache, but at most maxRecentLines.
	cacheBytesPerLine, maxRecentLines = 8 << 10, 1 << 16
	// The rows of a write set that is longer than largeSet are not noted.
	largeSet = 256 << 10
)

// recentWrites has timestamps in lines of the processor's cache. Each row key has two slots in one line, both
// at or above the newest commit that has written the row on this node.
type recentWrites [][8]atomic.Uint64

func newRecentWrites(cacheBytes int64) recentWrites {
	return make(recentWrites, min(1+cacheBytes/cacheBytesPerLine, maxRecentLines))
}

func (r recentWrites) slots(w *mvcc.Write) [2]*atomic.Uint64 {
	const spread = 0x9e3779b97f4a7c15 // separates the equal keys of different tables
	hash := xxhash.Sum64(w.Key) + uint64(w.Shard.Table)*spread
	line, _ := bits.Mul64(hash, uint64(len(r)))
	return [2]*atomic.Uint64{&r[line][hash&3], &r[line][4+hash>>2&3]}
}

func (r recentWrites) newest(w *mvcc.Write) schema.Timestamp {
	slots := r.slots(w)
	return schema.Timestamp(min(slots[0].Load(), slots[1].Load()))
}

// noteRecent notes the write of a row.
func (g *Group) noteRecent(s *Shard, w *mvcc.Write, ts schema.Timestamp, setBytes int) {
	// Loads would fill the table, and a follower would keep it in vain.
	if g.bulk != nil || setBytes > largeSet || w.Kind == mvcc.Pack || g.owner.IsFollower() {
		s.pending.unnoted = max(s.pending.unnoted, ts)
		return
	}
	for _, slot := range g.s.recent.slots(w) {
		for old := slot.Load(); old < uint64(ts) && !slot.CompareAndSwap(old, uint64(ts)); {
			old = slot.Load() // the writer of another group has come between
		}
	}
}

// Changes tells which keys of a shard may have changed. It covers the entries that were published before it was taken.
type Changes struct {
	recent recentWrites
	// newest is the shard's newest commit, and unnoted the newest one whose rows are not in recent.
	newest, unnoted schema.Timestamp
}

// ChangesOf returns the Changes of a shard whose newest commit is given. s is nil if the shard is idle.
// The caller holds the group's mutex.
func (g *Group) ChangesOf(s *Shard, newest schema.Timestamp) Changes {
	if s == nil {
		return Changes{g.s.recent, newest, newest}
	}
	return Changes{g.s.recent, newest, s.unnoted}
}

// HasAnyAfter reports whether the shard has a commit above a timestamp.
func (c *Changes) HasAnyAfter(ts schema.Timestamp) bool { return c.newest > ts }

// MayInclude returns false only if the key of a write has no version above its CheckTS.
func (c *Changes) MayInclude(w *mvcc.Write) bool {
	return c.newest > w.CheckTS && (w.Index || c.unnoted > w.CheckTS || c.recent.newest(w) > w.CheckTS)
}
