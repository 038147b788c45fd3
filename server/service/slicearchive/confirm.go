package slicearchive

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// hasLiveRows reports whether a result of cluster.View.Slices may have rows that are not being removed yet.
func hasLiveRows(view *cluster.View, id schema.ShardID) bool {
	if merged := view.Merged(id.Table).At(id.Start); merged != nil {
		return merged.HasSlice(id.Start) && !merged.IsExpired(id.Start)
	}
	shard, ok := view.Shard(id)
	return ok && shard.State.Live() && !id.Index()
}

// liveStarts returns the sorted starts of the slices that may have rows in some shards.
func (s *Service) liveStarts(t *schema.Table, shards []schema.ShardID) (starts []int64) {
	view := s.Cluster.View()
	for _, id := range shards {
		if id.Table == t.Storage() && hasLiveRows(view, id) {
			starts = append(starts, id.Start)
		}
	}
	slices.Sort(starts)
	return slices.Compact(starts)
}

func endOf(t *schema.Table, starts []int64) int64 { return t.SliceEnd(starts[len(starts)-1]) }

// within returns the sorted starts that lie in the range of a piece.
func (p *piece) within(starts []int64) []int64 {
	from, _ := slices.BinarySearch(starts, p.From)
	to, _ := slices.BinarySearch(starts, p.Before)
	return starts[from:to]
}

// shardsIn returns the sorted shards that start in [from, before).
func shardsIn(shards []schema.ShardID, from, before int64) []schema.ShardID {
	position := func(us int64) int { return sort.Search(len(shards), func(i int) bool { return shards[i].Start >= us }) }
	return shards[position(from):position(before)]
}

func digestOf(starts []int64) uint64 {
	h := fnv.New64a()
	_ = binary.Write(h, binary.BigEndian, starts) // a hash takes all writes
	return h.Sum64()
}

// newestChange returns the newest commit that changes reports in [from, before), or 0.
func newestChange(changes txn.ChangeSet, from, before int64) (newest schema.Timestamp) {
	ranges := changes.Ranges
	for i := sort.Search(len(ranges), func(i int) bool { return ranges[i].Hi > from }); i < len(ranges) && ranges[i].Lo < before; i++ {
		newest = max(newest, ranges[i].Newest)
	}
	return newest
}

// currentPieces returns the IDs of the pieces whose slices are all among the sorted shards, are still as they
// were archived, and can expire at once. starts is liveStarts of those shards.
func (s *Service) currentPieces(ctx context.Context, tx *txn.Txn, t *schema.Table, pending []piece, shards []schema.ShardID, starts []int64) (map[string]bool, error) {
	candidates, since := []piece{}, tx.Snapshot.ReadTS()
	for _, p := range pending {
		if p.Snapshot != 0 && p.Storage == t.Storage() && t.Changed <= p.Snapshot && p.Digest == digestOf(p.within(starts)) &&
			s.Cluster.View().ExpiresAtOnce(shardsIn(shards, p.From, p.Before)) {
			candidates, since = append(candidates, p), min(since, p.Snapshot)
		}
	}
	current := map[string]bool{}
	if len(candidates) == 0 {
		return current, nil
	}
	changes, err := tx.Snapshot.ChangedSince(ctx, t, starts[0], endOf(t, starts), since)
	for _, p := range candidates {
		if newestChange(changes, p.From, p.Before) <= p.Snapshot {
			current[p.ID] = true
		}
	}
	return current, err
}

// Confirm implements cleanup.Archiver. It flags the current pieces, and returns the shards that those have.
func (s *Service) Confirm(ctx context.Context, t *schema.Table, shards []schema.ShardID) (steps [][]schema.ShardID, _ error) {
	// Another node may have given the table its archive just before the lock was taken.
	if err := s.DB.Sync(ctx); err != nil {
		return nil, err
	}
	if err := s.Withdraw(ctx, t.Storage()); err != nil {
		return nil, err
	}
	if t = s.Catalog.Table(t.ID); t == nil || t.Archive == "" {
		return [][]schema.ShardID{shards}, nil
	}
	records, err := s.loadOwn(ctx)
	r := recordOf(records, t.ID, t.Archive)
	if r == nil {
		return nil, err
	}
	starts := s.liveStarts(t, shards)
	var current map[string]bool
	findCurrent := func(tx *txn.Txn) (err error) {
		current, err = s.currentPieces(ctx, tx, t, r.Pending, shards, starts)
		return err
	}
	if err := s.atSnapshot(ctx, findCurrent); err != nil {
		return nil, err
	}
	if busy := alwaysWritten(t, r.Pending, current, shards); len(busy) > 0 {
		s.catchUp(ctx, t, busy)
		if err := s.reload(ctx, r); err != nil {
			return nil, err
		}
		if err := s.atSnapshot(ctx, findCurrent); err != nil {
			return nil, err
		}
	}
	view := s.Cluster.View()
	expired := expiredIn(view, t.Storage())
	var flagged []piece
	if err := s.update(ctx, r, func(r *record) error {
		flagged = nil
		for i := range r.Pending {
			// What has expired already would pass for the commit of this piece.
			if p := &r.Pending[i]; current[p.ID] && !expired.touch(p) {
				p.IsDropping = true
				flagged = append(flagged, *p)
			}
		}
		return nil
	}); err != nil {
		return nil, err
	}
	slices.SortFunc(flagged, func(a, b piece) int { return cmp.Compare(a.From, b.From) })
	steps = stepsOf(view, flagged, shards)
	// Shards without rows need no piece.
	rest := slices.DeleteFunc(slices.Clone(shards), func(id schema.ShardID) bool {
		_, hasRows := slices.BinarySearch(starts, id.Start)
		return hasRows || slices.ContainsFunc(flagged, func(p piece) bool { return p.overlaps(id.Start, id.Start+1) })
	})
	if len(rest) > 0 {
		steps = append(steps, rest)
	}
	return steps, nil
}

// stepsOf returns the shards of some sorted, current pieces, in lists of whole pieces that expire at once.
func stepsOf(view *cluster.View, pieces []piece, shards []schema.ShardID) [][]schema.ShardID {
	if len(pieces) == 0 {
		return nil
	}
	var ids []schema.ShardID
	for _, p := range pieces {
		ids = append(ids, shardsIn(shards, p.From, p.Before)...)
	}
	if len(pieces) == 1 || view.ExpiresAtOnce(ids) {
		return [][]schema.ShardID{ids}
	}
	half := len(pieces) / 2
	return append(stepsOf(view, pieces[:half], shards), stepsOf(view, pieces[half:], shards)...)
}

// timeRanges lists ranges [from, before).
type timeRanges [][2]int64

func (l timeRanges) touch(p *piece) bool {
	return slices.ContainsFunc(l, func(r [2]int64) bool { return p.overlaps(r[0], r[1]) })
}

// expiredIn returns the times of the expired shards and slices of a storage.
func expiredIn(view *cluster.View, storage schema.TableID) (expired timeRanges) {
	for _, id := range view.ExpiredSlices(storage) {
		expired = append(expired, [2]int64{id.Start, id.Start + 1})
	}
	if view.IsRemovingShards(storage) {
		for _, shard := range view.AllShards(storage) {
			if shard.State == schema.ShardExpired && shard.ID.Partition != schema.NullPartition && !shard.ID.Index() {
				expired = append(expired, [2]int64{shard.ID.Start, shard.End})
			}
		}
	}
	return expired
}

// Settle implements cleanup.Archiver. It makes the flagged pieces final whose slices have expired.
func (s *Service) Settle(ctx context.Context, storage schema.TableID) error {
	if len(expiredIn(s.Cluster.View(), storage)) == 0 {
		return nil
	}
	return s.resolveFlags(ctx, storage, false)
}

// Withdraw implements cleanup.Archiver. It is Settle, and takes back the flags of the other pieces.
func (s *Service) Withdraw(ctx context.Context, storage schema.TableID) error {
	return s.resolveFlags(ctx, storage, true)
}

func (s *Service) resolveFlags(ctx context.Context, storage schema.TableID, withdraws bool) error {
	if s.Cluster.View().Level() < cluster.LevelArchives {
		return nil
	}
	isFlagged := func(p piece) bool { return p.IsDropping && p.Storage == storage }
	records, err := s.load(ctx, "")
	records = slices.DeleteFunc(records, func(r *record) bool { return !slices.ContainsFunc(r.Pending, isFlagged) })
	if withdraws && len(records) > 0 {
		// An outdated view could hide the commit of a piece, whose files would then be deleted. A change of
		// nothing brings the view up to the manager's.
		_, err = s.DB.Shards.Cluster.SetShardState(ctx, nil, schema.ShardExpired)
	}
	if len(records) == 0 || err != nil {
		return err
	}
	expired := expiredIn(s.Cluster.View(), storage)
	for _, r := range records {
		err = errors.Join(err, s.update(ctx, r, func(r *record) error {
			var pending []piece
			for _, p := range r.Pending {
				if !isFlagged(p) || !expired.touch(&p) {
					p.IsDropping = p.IsDropping && (!withdraws || p.Storage != storage)
					pending = append(pending, p)
					continue
				}
				r.FinalFiles += p.Files
				if w := r.Waiting; w != nil && p.overlaps(w.Start, w.Start+1) {
					r.Waiting = nil
				}
			}
			r.Pending = pending
			return nil
		}))
	}
	return err
}
