package txn

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// This file selects the shards that a scan has to read, by its time bounds and its primary key.

// keep returns the shards that may hold rows of the scan.
func (t *Txn) keep(ctx context.Context, sc *Scan) ([]schema.Shard, error) {
	if len(sc.spec.Key) > 0 {
		return t.keepKey(ctx, sc)
	}
	return t.rowShards(&sc.spec), nil
}

// rowShards returns the shards within the time bounds of a scan.
func (t *Txn) rowShards(s *Spec) []schema.Shard {
	lo, hi, nulls := s.times()
	return t.shards(s.Table.Storage(), lo, hi, nulls)
}

// times returns the time bounds of a scan as the view of the shards takes them.
func (s *Spec) times() (lo, hi int64, nulls bool) {
	switch {
	case !s.Table.Sliced():
		return math.MinInt64, math.MaxInt64, true
	case s.Lo >= s.Hi && s.Lo != math.MaxInt64:
		return math.MinInt64, math.MinInt64, s.Nulls // no time at all
	}
	return s.Lo, s.Hi, s.Nulls
}

// shards returns the shards of a sliced table that may hold times in [lo, hi).
func (t *Txn) shards(id schema.TableID, lo, hi int64, nulls bool) []schema.Shard {
	if lo >= hi && lo != math.MaxInt64 {
		lo, hi = math.MinInt64, math.MinInt64 // no time at all
	}
	if t.visit == nil {
		return t.view.Shards(id, lo, hi, nulls)
	}
	return t.view.ShardsIn(id, lo, hi, nulls, func(g schema.GroupID) bool {
		_, wanted := t.visit.witnesses[g]
		return wanted
	})
}

// keyBounds is what the leading columns of a primary key say about where its rows are.
type keyBounds struct {
	// at has the slice if timed is set, and the partition if partitioned is.
	at                 layout.Place
	timed, partitioned bool
	lo, hi             int64
}

func boundsOfKey(s *Spec, sp *layout.Layout, key []vector.Datum) keyBounds {
	tbl := s.Table
	fixed := func(o int) (vector.Datum, bool) {
		i := slices.Index(tbl.Key, o)
		if i < 0 || i >= len(key) {
			return vector.Datum{}, false
		}
		return key[i], true
	}
	lo, hi := int64(math.MinInt64), int64(math.MaxInt64)
	timed := !tbl.Sliced()
	at := layout.Place{}
	if tbl.Sliced() {
		lo, hi = s.Lo, s.Hi
		if d, ok := fixed(tbl.Time); ok {
			us := sp.Micros(d.I)
			timed = true
			at.Start = tbl.SliceStart(us)
			lo, hi = max(lo, at.Start), min(hi, tbl.SliceEnd(at.Start))
			if us == math.MaxInt64 {
				hi = s.Hi
			}
		}
	}
	partition := tbl.Partitions == 1
	if !partition && len(sp.Hashed) > 0 {
		partition = true
		var buf []byte
		for _, o := range sp.Hashed {
			d, ok := fixed(o)
			if !ok {
				partition = false
				break
			}
			buf = keys.AppendNullable(buf, tbl.Columns[o].Type, d)
		}
		if partition {
			at.Partition = sp.PartitionOf(buf)
		}
	}
	return keyBounds{at, timed, partition, lo, hi}
}

// keepKey is keep of a scan that fixes a part of the key.
func (t *Txn) keepKey(ctx context.Context, sc *Scan) ([]schema.Shard, error) {
	s := &sc.spec
	tbl := s.Table
	sp := layout.Of(tbl)
	if len(s.Key) == len(tbl.Key) {
		if t.visit != nil {
			return nil, errors.New("txn: a lookup of whole keys cannot be divided among nodes")
		}
		return t.keepHome(ctx, sc, &sp)
	}
	b := boundsOfKey(s, &sp, s.Key)
	shards := t.shards(tbl.Storage(), b.lo, b.hi, s.Nulls && !sp.KeyHasTime)
	if b.partitioned && tbl.Partitions > 1 {
		shards = slices.DeleteFunc(shards, func(sh schema.Shard) bool {
			return sh.ID.Partition != b.at.Partition && sh.ID.Partition != schema.NullPartition
		})
	}
	return shards, nil
}

// homeShards returns the home of a whole key, followed by the overflow shards of that slice. It
// returns none if the home does not exist. The slice belongs to the view.
func (t *Txn) homeShards(sc *Scan, sp *layout.Layout, key []vector.Datum) []schema.Shard {
	home := boundsOfKey(&sc.spec, sp, key).at
	if sp.KeyCheck != layout.InRowPlace {
		home = sp.KeyPlace(home, sc.codec.AppendKeyPrefix(nil, key))
	}
	shards := t.view.Slice(sc.spec.Table.Storage(), home.Start, home.Partition)
	if len(shards) == 0 || !shards[0].State.Live() {
		return nil
	}
	return shards
}

// keepHome looks a whole key up at its home and returns the shard of its row, none if
// it has no row.
func (t *Txn) keepHome(ctx context.Context, sc *Scan, sp *layout.Layout) ([]schema.Shard, error) {
	first := t.homeShards(sc, sp, sc.spec.Key)
	if len(first) == 0 {
		return nil, nil
	}
	if sp.KeyCheck == layout.InRowPlace && len(first) == 1 {
		return first, nil
	}
	h := first[0]
	r := rowOf(sc.codec, &h, sc.spec.Key)
	if err := t.keyBarrier(ctx, h.Group, h.ID, r.key()); err != nil {
		return nil, err
	}
	if err := t.look(&r, sc.own[h.Group], &h); err != nil {
		return nil, err
	}
	if len(r.value) == 0 {
		return nil, nil
	}
	if !mvcc.IsStub(r.value) {
		return []schema.Shard{h}, nil
	}
	id, err := mvcc.StubShard(r.value)
	if err != nil {
		return nil, err
	}
	sh, ok := t.view.Shard(id)
	if !ok || !sh.State.Live() {
		return nil, nil
	}
	return []schema.Shard{sh}, nil
}
