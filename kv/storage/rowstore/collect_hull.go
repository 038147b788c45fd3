package rowstore

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// keyHulls has the least and the greatest of some store keys of one shard, without their versions. The
// rows and each index have a hull of their own, because a single one would span nearly the whole shard.
type keyHulls []keyHull

type keyHull struct{ least, greatest []byte }

// maxHullKey bounds the memory of a hull. A key is cut to this length, and stands for all that begin so.
const maxHullKey = 128

func (h *keyHulls) add(key []byte) {
	const indexIDLen = 4
	key = key[:min(len(key), maxHullKey)]
	section := key[:keys.RowOffset]
	if keys.Kind(key[kindOffset]) == keys.KindIndex {
		section = key[:min(len(key), keys.RowOffset+indexIDLen)]
	}
	for i := range *h {
		switch x := &(*h)[i]; {
		case !bytes.HasPrefix(x.least, section):
			continue
		case bytes.Compare(key, x.greatest) > 0:
			x.greatest = append(x.greatest[:0], key...)
		case bytes.Compare(key, x.least) < 0:
			x.least = append(x.least[:0], key...)
		}
		return
	}
	*h = append(*h, keyHull{slices.Clone(key), slices.Clone(key)})
}

// scanBounds is the store keys in [from, to).
type scanBounds struct{ from, to []byte }

// beginScan returns the ranges that contain the missed keys of a shard. If those may be anywhere, as after a
// restart, it also returns a timestamp above which each has a version, or else 0.
func (g *Group) beginScan(id schema.ShardID) (ranges []scanBounds, after schema.Timestamp) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s, ok := g.collector.missed[id]
	if !ok {
		return nil, 0
	}
	s.oldestNew = mvcc.MaxTimestamp
	g.collector.missed[id] = s
	if s.within == nil {
		rows, entries := keys.AppendRowPrefix(nil, g.id, id), keys.AppendIndexPrefix(nil, g.id, id)
		s.within = &keyHulls{{rows, rows}, {entries, entries}}
		if s.imported == 0 {
			after = s.done
		}
	}
	for _, h := range *s.within {
		_, to := keys.Bounds(slices.Clone(h.greatest))
		ranges = append(ranges, scanBounds{keys.AppendEnd(slices.Clone(h.least)), to})
	}
	return ranges, after
}
