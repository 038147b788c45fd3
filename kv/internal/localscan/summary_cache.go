package localscan

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// This file decides which shards get summaries (summary.go), and keeps them.
//
// A summary is valid as long as the newest commit of its shard is the same. That holds although commits
// are applied out of order. The scan that makes a summary has passed the read barrier at a timestamp that
// is not below the newest commit, so every commit that is applied later has a greater timestamp.

const (
	// minSummarizedShards is the number of shards from which a table's scans use summaries.
	minSummarizedShards = 4
	// seekCredit is how many keys of a shard may be summarized for each seek in it. A shard must earn
	// credit for all its rows without changing, so busy shards cause no wasted work.
	seekCredit = 512
	// quietTime is how long ago the newest commit of a shard must be. A queue that is being drained has few
	// rows and so would soon have the credit, but a summary would have to pass all its deleted keys.
	quietTime schema.Timestamp = 250 << schema.LogicalBits
	// maxSummarizedRows ends the summaries that one scan makes, which bounds its delay.
	maxSummarizedRows = 1 << 19
	// keysAfterCancel ends them sooner once the scan's context is cancelled, within a few milliseconds. It
	// is not 0, because a statement also cancels the scans of which it has enough rows.
	keysAfterCancel = 1 << 14
	// seekRows is how many keys are read in the time of the seek to the first.
	seekRows = 32
	// unusedSummaries is the time after which the summaries of a key make room for others.
	unusedSummaries = time.Minute
	// slotBytes is the size of a summarySlot.
	slotBytes = 64
)

// Summaries has the summaries of a node's shards. It is safe for concurrent use.
type Summaries struct {
	maxBytes int64
	bytes    atomic.Int64
	mu       sync.Mutex // guards keys, and is taken before the mutex of a keySummaries
	keys     map[summaryKey]*keySummaries
}

// summaryKey names a primary key (index 0) or an index.
type summaryKey struct{ storage, index schema.TableID }

func summaryKeyOf(t *schema.Table, x *schema.Index) summaryKey {
	if x == nil {
		return summaryKey{storage: t.Storage()}
	}
	return summaryKey{t.Storage(), x.ID}
}

// keySummaries has what is known about one key in all shards.
type keySummaries struct {
	usedAt time.Time // guarded by Summaries.mu

	mu sync.Mutex
	// slots has a list for each segment.Block, in the order of the shards. One list for all would make a
	// backward scan move every slot for each that it adds.
	slots     map[int64][]summarySlot
	bytes     int64
	isEvicted bool
}

// summarySlot describes a shard at one commit.
type summarySlot struct {
	shard   schema.ShardID
	commit  schema.Timestamp
	credit  int64
	summary *summary // nil until the shard has earned one
	outline outline  // of summary
}

// summaryRequest asks for the summary of a shard at its newest commit.
type summaryRequest struct {
	shard  schema.Shard
	index  *schema.Index // nil for the primary key
	commit schema.Timestamp
	rows   int64 // of this request and all before it
}

// NewSummaries returns an empty cache that takes at most about so many bytes.
func NewSummaries(maxBytes int64) *Summaries {
	return &Summaries{maxBytes: maxBytes, keys: map[summaryKey]*keySummaries{}}
}

// of returns the summaries of a key, and evicts those of unused keys if memory is short.
func (c *Summaries) of(key summaryKey) *keySummaries {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.keys[key]
	if k == nil {
		k = &keySummaries{slots: map[int64][]summarySlot{}}
		c.keys[key] = k
	}
	k.usedAt = now
	// Looking at a few random keys each time keeps this call short. It also removes dropped tables.
	const evictionTries = 2
	tries := evictionTries
	for other, old := range c.keys {
		if tries--; tries < 0 || c.bytes.Load() < c.maxBytes/2 {
			break
		}
		if now.Sub(old.usedAt) > unusedSummaries {
			delete(c.keys, other)
			old.mu.Lock()
			c.bytes.Add(-old.bytes)
			old.isEvicted = true
			old.mu.Unlock()
		}
	}
	return k
}

// resize accounts for a change in the memory of k, whose mutex is held. It refuses growth beyond a limit.
func (c *Summaries) resize(k *keySummaries, change, limit int64) bool {
	if k.isEvicted || change > 0 && c.bytes.Load()+change > limit {
		return false
	}
	k.bytes += change
	c.bytes.Add(change)
	return true
}

// clear removes the summary of a slot.
func (c *Summaries) clear(k *keySummaries, slot *summarySlot) {
	if m := slot.summary; m != nil {
		c.resize(k, -m.bytes()-8*int64(len(m.filter)), 0)
	}
	slot.summary, slot.credit = nil, 0
}

// findSlot returns the position of a shard's slot, or where it belongs. The slot is usually at the hint.
func findSlot(slots []summarySlot, id schema.ShardID, hint int) (at int, found bool) {
	if hint < len(slots) && slots[hint].shard == id {
		return hint, true
	}
	return slices.BinarySearchFunc(slots, id, func(s summarySlot, id schema.ShardID) int { return s.shard.Compare(id) })
}

// store keeps the summary of a shard at a commit, if that is still its newest and there is memory.
func (c *Summaries) store(key summaryKey, block int64, id schema.ShardID, commit schema.Timestamp, m *summary) {
	k := c.of(key)
	k.mu.Lock()
	defer k.mu.Unlock()
	slots := k.slots[block]
	at, found := findSlot(slots, id, 0)
	if !found || slots[at].commit != commit || slots[at].summary != nil || !c.resize(k, m.bytes(), c.maxBytes) {
		return
	}
	// The bounds are small and do most of the work, so filters leave them a quarter of the memory.
	if !c.resize(k, 8*int64(len(m.filter)), c.maxBytes/4*3) {
		m.filter = nil
	}
	slots[at].summary, slots[at].outline = m, m.outline()
}

// summariesOf returns the valid summary of each shard, or nil for it. The result is nil if the scan uses
// no summaries. The scan is about to seek the ranges in the shards, and has passed their barriers. A shard that
// lies outside all ranges may get an empty summary.
func (s *Scan) summariesOf(shards []schema.Shard, ranges []keyRange) []*summary {
	var x *schema.Index
	if s.index != nil {
		x = s.index.index.Index
	}
	c := s.env.Summaries
	if c == nil || !s.spec.Table.Sliced() || s.known < minSummarizedShards || x != nil && x.Inverted {
		return nil
	}
	commits, all := s.newestCommits(shards), make([]*summary, len(shards))
	k := c.of(summaryKeyOf(s.spec.Table, x))
	k.mu.Lock()
	defer k.mu.Unlock()
	next, wanted, empty := 0, outlineOfRanges(ranges), new(summary)
	var block int64
	var slots []summarySlot // of block
	for i, commit := range commits {
		if commit == 0 || commit+quietTime > s.at { // the shard is elsewhere, or is still changing
			continue
		}
		if b := segment.Block(s.spec.Table, shards[i].ID.Start); slots == nil || b != block {
			block, slots, next = b, k.slots[b], 0
		}
		at, found := findSlot(slots, shards[i].ID, next)
		if !found {
			if !c.resize(k, slotBytes, c.maxBytes) {
				continue
			}
			slots = slices.Insert(slots, at, summarySlot{shard: shards[i].ID})
			k.slots[block] = slots
		}
		slot := &slots[at]
		next = at + 1
		switch {
		case slot.commit != commit:
			c.clear(k, slot)
			slot.commit, slot.credit = commit, seekCredit
		case slot.summary != nil && !slot.outline.meets(wanted):
			all[i] = empty
		case slot.summary != nil:
			all[i] = slot.summary
		case c.bytes.Load() < c.maxBytes-c.maxBytes/16:
			slot.credit += seekCredit * int64(len(ranges))
			s.requestSummary(&shards[i], x, slot)
		}
	}
	return all
}

// requestSummary has Close summarize a shard, if the shard has earned that.
func (s *Scan) requestSummary(sh *schema.Shard, x *schema.Index, slot *summarySlot) {
	before := int64(0)
	if n := len(s.unsummarized); n > 0 {
		before = s.unsummarized[n-1].rows
	}
	g := s.env.Host.Group(sh.Group)
	if g == nil || before >= maxSummarizedRows {
		return
	}
	if st, ok := g.Shard(sh.ID); ok && st.Rows <= slot.credit {
		s.unsummarized = append(s.unsummarized, summaryRequest{*sh, x, slot.commit, before + seekRows + st.Rows})
		slot.credit = -st.Rows - seekCredit // so that concurrent scans do not repeat the work
	}
}

// newestCommits returns the timestamp of the newest commit in each shard, or 0 if it is not known.
func (s *Scan) newestCommits(shards []schema.Shard) []schema.Timestamp {
	commits := make([]schema.Timestamp, len(shards))
	var buffer [128]schema.ShardID
	for from := 0; from < len(shards); {
		ids := buffer[:0]
		for i := from; i < len(shards) && len(ids) < len(buffer) && shards[i].Group == shards[from].Group; i++ {
			ids = append(ids, shards[i].ID)
		}
		if g := s.env.Host.Group(shards[from].Group); g != nil {
			g.LastTS(ids, commits[from:from+len(ids)])
		}
		from += len(ids)
	}
	return commits
}
