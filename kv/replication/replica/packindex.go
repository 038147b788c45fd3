package replica

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/meta/schema"
)

// This file stores the position lists of package packedindex, whose comment has the invariants L1 to L7.

type (
	// Pair is a key, without the prefix that its place implies, and a value.
	Pair = copies.Pair
	// PackedIndex marks an index in a shard, and gives it a new list.
	PackedIndex = copies.PackedIndex
)

// PackIndexes stores lists of one table. It skips a shard under the conditions of Repack, and while a move
// copies it.
func (l Local) PackIndexes(ctx context.Context, lists []*PackedIndex) error {
	return l.rewrite(ctx, l.rewriteOf(lists))
}

// PackNewIndex is PackIndexes for an index that has no entries in these shards. A crash can undo other
// rewrites, but here it would lose rows. So the marks always go through the log, and Done says that a
// shard has its mark. The pages must not get ahead of their segment, and so take the usual way.
func (l Local) PackNewIndex(ctx context.Context, lists []*PackedIndex) error {
	marks := make([]*PackedIndex, len(lists))
	for i, x := range lists {
		// The shard grows as if it had got the entries, because deleting a row subtracts its entry.
		marks[i] = &PackedIndex{Shard: x.Shard, Last: x.Last, Index: x.Index, AddedBytes: x.EntryBytes}
	}
	w := l.rewriteOf(marks)
	w.mustBeLogged = true
	if err := l.rewrite(ctx, w); err != nil {
		return err
	}
	err := l.PackIndexes(ctx, lists)
	for i, x := range lists {
		x.Done = marks[i].Done
	}
	return err
}

func (l Local) rewriteOf(lists []*PackedIndex) *rewrite {
	w := &rewrite{}
	if l.leader == nil {
		return w
	}
	l.g.m.mu.Lock()
	defer l.g.m.mu.Unlock()
	for _, x := range lists {
		if !l.isWriting(x.Shard) {
			w.lists = append(w.lists, x)
		}
	}
	return w
}

func appendPackedIndexes(dst []byte, lists []*PackedIndex) []byte {
	appendPairs := func(pairs []Pair) {
		dst = binary.AppendUvarint(dst, uint64(len(pairs)))
		for _, p := range pairs {
			dst = appendBlob(appendBlob(dst, p.Key), p.Value)
		}
	}
	dst = binary.AppendUvarint(dst, uint64(len(lists)))
	for _, x := range lists {
		dst = append(binary.LittleEndian.AppendUint32(appendTS(keys.AppendShard(dst, x.Shard), x.Last), uint32(x.Index)), 0)
		if x.ReplacesEntries {
			dst[len(dst)-1] = 1
		}
		dst = binary.AppendUvarint(dst, uint64(x.AddedBytes))
		appendPairs(x.Pages)
		appendPairs(x.Kept)
	}
	return dst
}

func decodePackedIndexes(b []byte) ([]*PackedIndex, error) {
	r := reader{b: b}
	readPairs := func() (pairs []Pair) {
		for range r.count(2) {
			pairs = append(pairs, Pair{Key: r.blob(), Value: r.blob()})
		}
		return pairs
	}
	lists := make([]*PackedIndex, r.count(keys.ShardLen+8+4+4))
	for i := range lists {
		x := new(PackedIndex)
		if id := r.bytes(keys.ShardLen); id != nil {
			x.Shard = keys.Shard(id)
		}
		x.Last, x.Index, x.ReplacesEntries = r.ts(), schema.TableID(r.uint32()), r.byte() == 1
		x.AddedBytes, x.Pages, x.Kept = int64(r.uvarint()), readPairs(), readPairs()
		lists[i] = x
	}
	return lists, r.done()
}

// packIndexes adds lists to the batch, and returns which of them it has taken.
func (m *machine) packIndexes(lists []*PackedIndex) (done []bool, err error) {
	done = make([]bool, len(lists))
	newest := schema.Timestamp(0)
	for i, x := range lists {
		// A copy that has begun would miss the mark (L5). An active target is no longer being copied.
		if v := m.moveList().Of(x.Shard); v != nil && v.Phase != MoveActive {
			continue
		}
		if done[i], err = m.rests(x.Shard, x.Last); err != nil {
			return nil, err
		}
		if !done[i] {
			continue
		}
		if err := m.putList(x); err != nil {
			return nil, err
		}
		if x.AddedBytes > 0 {
			s := m.shardToWrite(x.Shard)
			m.markTouched(s)
			s.addBytes += x.AddedBytes
		}
		if x.ReplacesEntries {
			newest = max(newest, x.Last)
		}
	}
	if newest == 0 {
		return done, nil
	}
	// The entries of older states are gone, so no replica may serve those (L2).
	return done, m.rows.ForgetPast(newest, lists[0].Shard.Table, newest)
}

func (m *machine) putList(x *PackedIndex) error {
	err := m.rows.MarkIndex(x.Shard, x.Index, x.ReplacesEntries)
	for _, p := range x.Pages {
		m.key = keys.AppendEnd(append(keys.AppendIndex(m.key[:0], m.gid, keys.KindList, x.Shard, x.Index), p.Key...))
		err = errors.Join(err, m.batch.Set(m.key, p.Value, nil))
	}
	for _, p := range x.Kept {
		m.key = keys.AppendVersion(append(keys.AppendIndex(m.key[:0], m.gid, keys.KindIndex, x.Shard, x.Index), p.Key...), x.Last)
		err = errors.Join(err, m.rows.Import(m.key, p.Value))
	}
	return err
}
