package localscan

import (
	"math"

	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// pruneOverflow removes the shards of overflowing slices whose rows are known to lie outside the time
// bounds; see segment.Times. The scan must have passed the barriers of the shards, which are in order.
func (s *Scan) pruneOverflow(shards []schema.Shard) []schema.Shard {
	if !s.spec.Table.Sliced() || len(s.own) > 0 || !s.readsColumns() {
		return shards
	}
	return s.keepOnly(shards, func(i int, sh *schema.Shard) bool {
		overflows := sh.ID.Sequence > 0 || i+1 < len(shards) && shards[i+1].ID.Sequence > 0
		return !overflows || !s.missesTimes(sh)
	})
}

// missesTimes reports whether a shard certainly has no row within the time bounds.
func (s *Scan) missesTimes(sh *schema.Shard) bool {
	lo, hi := s.spec.Lo, s.spec.Hi
	if sh.ID.Partition == schema.NullPartition || lo <= sh.ID.Start && sh.End <= hi {
		return false
	}
	if b := s.view.Closed(sh.ID.Table).Bounds(sh.ID); b != nil && b.HoldAt(s.at) {
		return b.LastTime < lo || hi <= b.FirstTime && hi != math.MaxInt64
	}
	if hi != math.MaxInt64 { // the greatest bound includes infinity
		hi--
	}
	id := segment.ID{Group: sh.Group, Table: sh.ID.Table, Block: segment.Block(s.spec.Table, sh.ID.Start)}
	packed := s.env.Host.Rows().Live().Segments().LastSeen(id, sh.ID)
	return packed != nil && packed.Times.Miss(lo, hi) &&
		copies.SeenAt(s.env.Host.NewestCommit(sh.Group, sh.ID), s.at).Segment(packed) == copies.Current
}
