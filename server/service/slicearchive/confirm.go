package slicearchive

import (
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

// currentPieces returns the IDs of the pieces whose slices are all among starts, and are still as they were archived.
func currentPieces(ctx context.Context, tx *txn.Txn, t *schema.Table, pending []piece, starts []int64) (map[string]bool, error) {
	candidates, since := []piece{}, tx.Snapshot.ReadTS()
	for _, p := range pending {
		if p.Snapshot != 0 && p.Storage == t.Storage() && t.Changed <= p.Snapshot && p.Digest == digestOf(p.within(starts)) {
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
func (s *Service) Confirm(ctx context.Context, t *schema.Table, shards []schema.ShardID) (confirmed []schema.ShardID, _ error) {
	// Another node may have given the table its archive just before the lock was taken.
	if err := s.DB.Sync(ctx); err != nil {
		return nil, err
	}
	if t = s.Catalog.Table(t.ID); t == nil || t.Archive == "" {
		return shards, nil
	}
	// After this, no flagged piece has lost its slices.
	if err := s.Settle(ctx, t.Storage()); err != nil {
		return nil, err
	}
	records, err := s.loadOwn(ctx)
	r := recordOf(records, t.ID, t.Archive)
	if r == nil {
		return nil, err
	}
	starts := s.liveStarts(t, shards)
	var current map[string]bool
	if err := s.atSnapshot(ctx, func(tx *txn.Txn) (err error) {
		current, err = currentPieces(ctx, tx, t, r.Pending, starts)
		return err
	}); err != nil {
		return nil, err
	}
	if err := s.update(ctx, r, func(r *record) error {
		for i := range r.Pending {
			if p := &r.Pending[i]; p.Storage == t.Storage() {
				p.IsDropping = current[p.ID]
			}
		}
		return nil
	}); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(shards), func(id schema.ShardID) bool {
		_, hasRows := slices.BinarySearch(starts, id.Start)
		return hasRows && !slices.ContainsFunc(r.Pending, func(p piece) bool { return current[p.ID] && p.overlaps(id.Start, t.SliceEnd(id.Start)) })
	}), nil
}

// Settle implements cleanup.Archiver. It makes the flagged pieces final whose slices have expired.
func (s *Service) Settle(ctx context.Context, storage schema.TableID) error {
	view := s.Cluster.View()
	if view.Level() < cluster.LevelArchives {
		return nil
	}
	var expired [][2]int64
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
	if len(expired) == 0 {
		return nil
	}
	isDropped := func(p piece) bool {
		return p.IsDropping && p.Storage == storage && slices.ContainsFunc(expired, func(r [2]int64) bool { return p.overlaps(r[0], r[1]) })
	}
	records, err := s.load(ctx, "")
	for _, r := range records {
		if slices.ContainsFunc(r.Pending, isDropped) {
			err = errors.Join(err, s.update(ctx, r, func(r *record) error {
				r.Pending = slices.DeleteFunc(r.Pending, isDropped)
				return nil
			}))
		}
	}
	return err
}
