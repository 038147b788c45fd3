package salvage

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Holes are the ranges in which a store may have lost writes.
type Holes []store.Hole

// Touch reports whether a hole overlaps [from, to).
func (holes Holes) Touch(from, to []byte) bool {
	return slices.ContainsFunc(holes, func(h store.Hole) bool { _, ok := h.Within(from, to); return ok })
}

func (holes Holes) contain(key []byte) bool {
	return slices.ContainsFunc(holes, func(h store.Hole) bool { return h.Contains(key) })
}

// TouchStorage reports whether a hole may have any key of a storage in a group.
func (holes Holes) TouchStorage(g schema.GroupID, storage schema.TableID) bool {
	kinds := append(keys.DataKinds(), keys.KindShard, mvcc.KindJournal)
	return slices.ContainsFunc(kinds, func(kind keys.Kind) bool { return holes.Touch(keys.TableBounds(g, kind, storage)) })
}

// Place is a shard in its group.
type Place struct {
	Group schema.GroupID
	Shard schema.ShardID
}

// Gap is a range of row keys in a shard. Its bounds are inclusive, and nil stands for an end of the shard.
type Gap struct {
	Shard       schema.ShardID
	First, Last []byte
}

func (g Gap) contains(rowKey []byte) bool {
	return bytes.Compare(g.First, rowKey) <= 0 && (g.Last == nil || bytes.Compare(rowKey, g.Last) <= 0)
}

// Table makes the shards of a table readable, and returns their gaps. now is a present timestamp.
func Table(ctx context.Context, data *store.Store, t *schema.Table, shards []Place, holes Holes, now schema.Timestamp) (gaps []Gap, err error) {
	codec, err := mvcc.NewCodec(t)
	if err != nil {
		return nil, err
	}
	source := mvcc.NewSource(data, nil, nil)
	defer source.Close()
	needsSegment := map[segment.ID]bool{}
	for _, id := range shards {
		s := shard{Place: id, data: data, view: source.Live(), codec: codec, holes: holes}
		s.segment = segment.ID{Group: id.Group, Table: t.Storage(), Block: segment.Block(t, id.Shard.Start)}
		for _, step := range []func() error{ctx.Err, s.mendVersions, s.mendParts, s.fillGaps} {
			if err := step(); err != nil {
				return nil, err
			}
		}
		if err := replica.DistrustShard(data, id.Group, id.Shard, now); err != nil {
			return nil, err
		}
		if needsSegment[s.segment] = needsSegment[s.segment] || s.hasSealedParts; !id.Shard.Index() {
			gaps = append(gaps, s.gaps...)
		}
	}
	// Scans must not prefer a copy that may be incomplete.
	for id, isNeeded := range needsSegment {
		if !isNeeded {
			err = errors.Join(err, segment.Delete(data, data.Apply, id))
		}
	}
	return gaps, err
}

// shard is a shard that is being mended.
type shard struct {
	Place
	data    *store.Store
	view    *mvcc.View
	codec   *mvcc.Codec
	holes   Holes
	segment segment.ID

	gaps           []Gap
	hasSealedParts bool
}

func (s *shard) prefix(kind keys.Kind) []byte {
	return keys.AppendShard(keys.AppendPrefix(nil, s.Group, kind), s.Shard)
}

// holesIn returns the holes among the shard's versions or parts, as ranges of row keys.
func (s *shard) holesIn(kind keys.Kind) (gaps []Gap) {
	prefix := s.prefix(kind)
	rowKey := func(key []byte) []byte {
		// The last byte of a key is the length of the version behind its zero byte.
		if end := len(key) - 1 - int(key[len(key)-1]); end > len(prefix) && bytes.HasPrefix(key, prefix) {
			return key[len(prefix):end]
		}
		return nil
	}
	for _, h := range s.holes {
		if part, ok := h.Within(keys.Bounds(prefix)); ok {
			gaps = append(gaps, Gap{s.Shard, rowKey(part.First), rowKey(part.Last)})
		}
	}
	return gaps
}

// mayHaveJournal returns false if the shard certainly had no journal.
func (s *shard) mayHaveJournal() bool {
	mayExist := func(kind keys.Kind) bool {
		from, to := keys.Bounds(s.prefix(kind))
		it, err := s.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
		if err != nil {
			return true
		}
		found := it.First()
		return it.Close() != nil || found
	}
	return s.holes.Touch(keys.Bounds(s.prefix(mvcc.KindJournal))) || mayExist(mvcc.KindJournal) || mayExist(keys.KindPage)
}

func (s *shard) mendVersions() error {
	s.gaps = s.holesIn(keys.KindRow)
	if !s.codec.RowID() && s.holes.Touch(keys.Bounds(s.prefix(keys.KindPage))) && s.mayHaveJournal() {
		s.gaps = []Gap{{Shard: s.Shard}} // a page can have any row
	}
	return mvcc.FlattenJournal(s.data, s.Group, s.Shard, func(rowKey, bodyKey []byte) {
		if s.holes.contain(bodyKey) {
			s.gaps = append(s.gaps, Gap{s.Shard, bytes.Clone(rowKey), bytes.Clone(rowKey)})
		}
	})
}
