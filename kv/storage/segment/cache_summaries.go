package segment

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// This file keeps decoded summaries in the Cache. Each names its commit, so an outdated one does no harm.

const (
	// summaryBytes is about the memory of a summary without its values and its filter.
	summaryBytes = 224
	// keepSummaries is how long the summaries stay when others find no room. Replacing them one by one would
	// make each search of a large table read all of its filters.
	keepSummaries = time.Minute
)

// BlockSummaries has the summaries of one key in one block. It is immutable.
type BlockSummaries struct {
	list []*Summary // by shard
	// version is store.Store.HeaderWrites from before they were read.
	version uint64
}

type blockIndex struct {
	id    ID
	index schema.TableID
}

// Find is Of, but returns nil unless the summary is as of a certain commit.
func (b BlockSummaries) Find(shard schema.ShardID, commit schema.Timestamp, hint *int) *Summary {
	if m := b.Of(shard, hint); m != nil && m.Commit == commit {
		return m
	}
	return nil
}

// Of returns the summary of a shard, which may be outdated, or nil. hint is the position at which it is
// likely to be, and is advanced for the next shard.
func (b BlockSummaries) Of(shard schema.ShardID, hint *int) *Summary {
	at, ok := *hint, *hint < len(b.list) && b.list[*hint].Shard == shard
	if !ok {
		at, ok = slices.BinarySearchFunc(b.list, shard, func(m *Summary, id schema.ShardID) int { return m.Shard.Compare(id) })
	}
	if *hint = at + 1; !ok {
		return nil
	}
	return b.list[at]
}

// Summaries returns the summaries of a key in a block. With refresh, it reads them again if they may have changed.
func (c *Cache) Summaries(id ID, index schema.TableID, refresh bool) BlockSummaries {
	key, version := blockIndex{id, index}, c.store.HeaderWrites()
	c.mu.Lock()
	if !c.fullSince.IsZero() && time.Since(c.fullSince) > keepSummaries {
		c.clearSummaries()
	}
	old, isKnown := c.summaries[key]
	c.mu.Unlock()
	if isKnown && (!refresh || old.version == version) {
		optimization.KeySummaries.Count()
		return old
	}
	fresh, added, hint := BlockSummaries{version: version}, 0, 0
	if !isKnown {
		added = summaryBytes
	}
	loadFilter := func(m *Summary) []byte {
		return c.readFilter(id.summaryKey(keys.KindFilter, SummaryID{index, m.Shard}), m)
	}
	// An error only leaves shards without a summary.
	_ = eachSummary(c.store.Reader(), id.summaryPrefix(keys.KindSummary, index), func(_ keys.Key, m *Summary) error {
		if same := old.Find(m.Shard, m.Commit, &hint); same != nil { // it may have its filter already
			fresh.list = append(fresh.list, same)
			return nil
		}
		m.loadFilter, added = loadFilter, added+summaryBytes+min(m.filterLen, maxInlineFilter)
		for _, bounds := range m.Columns {
			added += len(bounds.Min) + len(bounds.Max)
		}
		fresh.list = append(fresh.list, m)
		return nil
	})
	if c.reserveForSummaries(added, c.summaryShare.Limit()) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.summaries[key] = fresh
	}
	return fresh
}

func (c *Cache) clearSummaries() {
	c.summaries, c.fullSince = map[blockIndex]BlockSummaries{}, time.Time{}
	c.summaryShare.Hold(0)
}

func (c *Cache) reserveForSummaries(size int, limit int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.summaryShare.Bytes()+int64(size) <= limit {
		c.summaryShare.Add(int64(size))
		return true
	}
	if c.fullSince.IsZero() {
		c.fullSince = time.Now()
	}
	return false
}

// readFilter returns the large filter of a summary, or nil if it has been replaced or finds no room.
func (c *Cache) readFilter(key []byte, m *Summary) []byte {
	// The bounds are small and do most of the work, so filters leave them a quarter of the memory.
	if !c.reserveForSummaries(m.filterLen, c.summaryShare.Limit()/4*3) {
		return nil
	}
	value, closer, err := c.store.Reader().Get(key)
	if err != nil {
		return nil
	}
	defer func() { _ = closer.Close() }()
	if len(value) != 8+m.filterLen || binary.LittleEndian.Uint64(value) != uint64(m.Commit) {
		return nil
	}
	return bytes.Clone(value[8:])
}
