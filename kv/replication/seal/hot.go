package seal

import (
	"context"
	"encoding/binary"
	"errors"
	"math"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file packs the older rows of shards that are still being written. A sorted table has no index
// entries for its series, so a query would otherwise step through every version of such a shard.

const (
	// denseRows is the mean number of rows per version or part from which a range is not worth packing.
	denseRows = 512
	// flushKeys is how many versions and parts are replaced before the store is flushed. Scans step
	// through deleted keys one by one while these share a memtable with their range deletion.
	flushKeys = 8 << 10
)

// hotShard is how far a shard that is being written has been packed. It is only a hint.
type hotShard struct {
	writes int64  // replica.Group.RowWrites when the shard was last packed
	anchor uint64 // a row ID in the last part that needs no more work; 0 if there is none
}

// packHot packs those shards of one table that have received many small writes.
func (s *Sealer) packHot(ctx context.Context, g *replica.Group, shards []replica.ShardStat) error {
	t, view := s.node.Table(shards[0].ID.Table), s.node.View()
	if t == nil || !t.Sliced() || len(t.OrderBy) == 0 || s.opts.PackRows <= 0 {
		return nil
	}
	c, err := s.node.Codec(t)
	if err != nil || !c.RowID() || !c.Packs() { // Pass reports the error
		return nil
	}
	if len(s.hot) > packedMax {
		clear(s.hot)
	}
	homes := layout.Of(t)
	for _, sh := range shards {
		state, writes := s.hot[shardIn{g.ID(), sh.ID}], g.RowWrites(sh.ID)
		if writes < state.writes { // the shard was dropped and opened again
			state = hotShard{}
		}
		if writes-state.writes < int64(s.opts.HotWrites) || sh.ID.Index() || !c.PacksIn(sh.ID) || homes.MayForward(view, sh.ID) {
			continue
		}
		done, e := s.packHotShard(ctx, g, t, sh.ID, &state.anchor)
		if done || e != nil { // a corrupt shard is not read again at once
			state.writes = writes
		}
		s.hot[shardIn{g.ID(), sh.ID}], err = state, errors.Join(err, e)
	}
	return err
}

// packHotShard packs the rows after the part that has the row anchor, and advances anchor. done is
// false if it should be tried again soon, for example because a transaction still reads an old snapshot.
func (s *Sealer) packHotShard(ctx context.Context, g *replica.Group, t *schema.Table, id schema.ShardID, anchor *uint64) (done bool, err error) {
	// Row IDs are timestamps, so all future parts have IDs above the horizon (M4 of package mvcc).
	// The fence must stand before the snapshot is taken.
	fence := s.state[g.ID()].Fence(id, *anchor, uint64(layout.HistoryStart(t, s.node.Horizon(id.Table))))
	if fence == nil {
		return false, nil
	}
	defer fence.Lift()
	p, err := s.newPacker(ctx, g, id.Table)
	if p == nil || err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, p.close()) }()

	r := hotRange{fence: fence, from: fence.From, to: fence.To, anchor: *anchor}
	if err := r.findParts(p); err != nil {
		return false, err
	}
	if *anchor = r.anchor; r.from >= r.to {
		return false, nil
	}
	if err := r.findVersions(p); err != nil {
		return false, err
	}
	stored, rows := r.versions+len(r.parts), r.versions
	for _, part := range r.parts {
		rows += part.rows
	}
	switch {
	case r.versions+len(r.parts)*replica.PartWrites < max(1, s.opts.HotWrites/2):
		return false, nil
	case rows >= stored*denseRows:
		*anchor = r.parts[len(r.parts)-1].first
		return true, nil
	}

	// The new parts hide all changes up to the horizon, and also the later ones that the collector
	// has removed from the snapshot. Every replica must refuse reads from before either.
	stat, _ := g.Shard(id)
	asOf := min(stat.LastTS, max(p.horizon, g.Forgot(id.Table)))
	done, err = p.packRange(fence.Bound(r.from), fence.Bound(r.to), func(from, to []byte, parts []replica.Repacked, _ bool) (bool, error) {
		ok, err := fence.Repack(ctx, asOf, from, to, parts)
		if ok && len(parts) > 0 {
			*anchor = binary.BigEndian.Uint64(parts[len(parts)-1].RowKey)
		}
		return ok, err
	})
	if !done {
		return false, err
	}
	if s.unflushed += stored; s.unflushed >= flushKeys {
		s.unflushed = 0
		_, err = s.opts.Data.FlushAsync()
	}
	return true, err
}

// hotRange narrows a fence to the row IDs [from, to) that can be packed. The range begins at the start
// of the shard or directly after a part, cuts through no part, and has no commit above the horizon.
type hotRange struct {
	fence    *replica.Fence
	from, to uint64
	anchor   uint64 // as in hotShard; the range begins after its part
	parts    []partSpan
	versions int
}

// partSpan has the first and last row ID of a part, and its number of rows.
type partSpan struct {
	first, last uint64
	rows        int
}

// findParts lists the parts of the range. It moves the start past the anchor's part and past sealed
// parts, and the end before the first part that is too new.
func (r *hotRange) findParts(p *packer) (err error) {
	parts, err := mvcc.NewParts(p.snap, math.MaxInt64)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, parts.Close()) }()
	parts.Seek(r.fence.Bound(r.from), r.fence.Bound(r.to))
	for anchored := r.anchor == 0; ; anchored = true {
		part, err := parts.NextRange()
		if err != nil {
			return err
		}
		if part == nil {
			if !anchored { // the collector has removed the part, so the next attempt starts over
				r.anchor, r.to = 0, r.from
			}
			return nil
		}
		span := partSpan{first: binary.BigEndian.Uint64(part.Locator[keys.RowOffset:]), last: binary.BigEndian.Uint64(part.LastKey()), rows: part.Rows()}
		switch {
		case !anchored || part.Sealed():
			r.anchor, r.from, r.parts = span.last, span.last+1, nil
		case part.TS > p.horizon || span.last >= r.to:
			r.to = span.first
			return nil
		default:
			r.parts = append(r.parts, span)
		}
	}
}

// findVersions counts the versions of the range. It ends the range before the first row that has a
// version above the horizon, or before that row's part.
func (r *hotRange) findVersions(p *packer) (err error) {
	it, err := p.snap.NewIter(&store.IterOptions{LowerBound: r.fence.Bound(r.from), UpperBound: r.fence.Bound(r.to)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
		key := it.Key()
		if len(key) != keys.RowOffset+mvcc.RowIDLen+keys.VersionLen {
			return mvcc.ErrCorrupt
		}
		if ts := schema.Timestamp(binary.BigEndian.Uint64(key[len(key)-keys.VersionLen+1:])); ts > p.horizon {
			r.to = binary.BigEndian.Uint64(key[keys.RowOffset:])
			break
		}
		r.versions++
	}
	for n := len(r.parts); n > 0 && r.parts[n-1].last >= r.to; n-- {
		r.to, r.parts = min(r.to, r.parts[n-1].first), r.parts[:n-1]
	}
	return it.Error()
}
