package localscan

import (
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// summary describes the keys of a shard. The sealer stores it.
type summary segment.Summary

// emptySummary is that of a shard without keys. It never changes.
var emptySummary = new(summary)

func (m *summary) isEmpty() bool { return m.Columns == nil }

// mayHave reports whether the shard may have a key in the range.
func (m *summary) mayHave(k *keyRange) bool {
	return m.meets(k) && (len(k.ends) < 2 || (*segment.Summary)(m).PassesFilter(k.from[k.ends[0]:k.ends[1]]))
}

// meets is mayHave by the bounds alone, which is several times faster.
func (m *summary) meets(k *keyRange) bool {
	for i := range min(len(k.ends), len(m.Columns)) {
		if c := &m.Columns[i]; c.Min != nil && (k.endsBefore(i, c.Min) || k.beginsAfter(i, c.Max)) {
			return false
		}
	}
	return !m.isEmpty()
}

// summariesOf returns the valid summary of each shard, or nil for it. The result is nil if the scan uses
// no summaries. The scan must have passed the barriers of the shards.
func (s *Scan) summariesOf(shards []schema.Shard) []*summary {
	t, index := s.spec.Table, schema.TableID(0)
	if !t.Sliced() || s.known < segment.MinSummarizedShards || s.index != nil && s.index.index.Inverted {
		return nil
	}
	if s.index != nil {
		index = s.index.index.ID
	}
	cache, all := s.env.Host.Rows().Live().Segments(), make([]*summary, len(shards))
	var id segment.ID
	var block segment.BlockSummaries
	hint, isRefreshed := 0, false
	// A shard without rows has no entries of such an index. The leases of a queue that is sliced by its due time
	// would otherwise search each consumed slice until that gets its summary.
	var areDrained []bool
	if s.index != nil && s.index.index.Placement == indexkey.WithRow {
		areDrained = make([]bool, len(shards))
	}
	for i, commit := range s.newestCommits(shards, areDrained) {
		sh, seen := &shards[i], copies.SeenAt(commit, s.at)
		if _, ok := seen.Stamp(); !ok { // the shard is elsewhere, or the scan sees older keys
			continue
		}
		if areDrained != nil && areDrained[i] {
			all[i] = emptySummary
			continue
		}
		if next := (segment.ID{Group: sh.Group, Table: sh.ID.Table, Block: segment.Block(t, sh.ID.Start)}); next != id {
			id, block, hint, isRefreshed = next, cache.Summaries(next, index, false), 0, false
		}
		m := block.Of(sh.ID, &hint)
		if seen.Summary(m) != copies.Current && !isRefreshed {
			block, isRefreshed = cache.Summaries(id, index, true), true
			m = block.Of(sh.ID, &hint)
		}
		if seen.Summary(m) == copies.Current {
			all[i] = (*summary)(m)
		}
	}
	return all
}

// newestCommits returns the timestamp of the newest commit in each shard, or 0 if it is not known. Unless
// areEmpty is nil, it notes there which shards have no rows.
func (s *Scan) newestCommits(shards []schema.Shard, areEmpty []bool) []schema.Timestamp {
	commits := make([]schema.Timestamp, len(shards))
	var buffer [128]schema.ShardID
	for from := 0; from < len(shards); {
		ids := buffer[:0]
		for i := from; i < len(shards) && len(ids) < len(buffer) && shards[i].Group == shards[from].Group; i++ {
			ids = append(ids, shards[i].ID)
		}
		if g := s.env.Host.Group(shards[from].Group); g != nil && areEmpty != nil {
			g.LastCommits(ids, commits[from:], areEmpty[from:])
		} else if g != nil {
			g.LastTS(ids, commits[from:from+len(ids)])
		}
		from += len(ids)
	}
	return commits
}
