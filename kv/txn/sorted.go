package txn

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/writeindex"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// The sorted writes of all transactions may take one part in sortedPart of the cache size.
	sortedPart = 16
	// postponedWalks is how many scans pass before sorting is tried again after it has failed, or is
	// done although it seems too costly.
	postponedWalks = 1024
)

// sortedWrites indexes the older writes of a list to one table. Statements search the index, and walk
// only through the writes after it.
type sortedWrites struct {
	index *writeindex.Index
	end   position // where the writes begin that the index lacks
	// walks counts the scans since the index was extended, and walked the bytes that they have decoded.
	walks  int
	walked atomic.Int64
	// sent describes the index that a site keeps of the same writes.
	sent sentWrites
}

func (l *list) sortedOf(id schema.TableID) *sortedWrites {
	s := l.sorted[id]
	if s == nil {
		if s = (&sortedWrites{index: writeindex.New(&l.txn.db.sorted)}); l.sorted == nil {
			l.sorted = make(map[schema.TableID]*sortedWrites)
		}
		l.sorted[id] = s
	}
	return s
}

// position is a place in a list between two blocks: behind so many bytes of a piece.
type position struct{ piece, offset int }

func (p position) after(q position) bool {
	return cmp.Or(cmp.Compare(p.piece, q.piece), cmp.Compare(p.offset, q.offset)) > 0
}

func (p position) inIndex() writeindex.Position {
	return writeindex.Position(p.piece)<<32 | writeindex.Position(p.offset)
}

// worthExtending reports whether walking through the parts of w has cost about as much as sorting them
// would. packed says that the transaction has written rows in columnar form.
func (s *sortedWrites) worthExtending(w *written, packed bool) bool {
	walks := w.list.txn.db.opts.sortWalks
	if len(w.parts) > 1 {
		walks = max(walks/4, 2) // a walk then reads whole pieces, perhaps from the store
	}
	if s.walks < walks {
		return false
	}
	if !packed || s.walks >= postponedWalks {
		return true
	}
	// Packed rows take many times the space in the index. Scans of other shards skip them cheaply.
	size := 0
	for _, p := range w.parts {
		size += cmp.Or(p.end, p.piece.size) - p.from
	}
	return s.walked.Load() >= int64(size)
}

// extend moves the parts of w into the index. If that fails, for example on a full disk, scans go on
// walking through them.
func (s *sortedWrites) extend(ctx context.Context, w *written) error {
	if err := s.addParts(ctx, w); err != nil {
		s.index.Truncate(s.end.inIndex())
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		s.walks = -postponedWalks
		w.list.txn.db.opts.Logger.Warn("failed to index the writes of a transaction", slog.Any("error", err))
		return nil
	}
	s.end, s.walks, w.parts = w.list.seen, 0, nil
	s.walked.Store(0)
	return nil
}

func (s *sortedWrites) addParts(ctx context.Context, w *written) error {
	for i := range w.parts {
		p := &w.parts[i]
		var addErr error
		err := w.walk(p, nil, nil, leastShard, greatestShard, func(key []byte, it *mvcc.Writes) bool {
			addErr = s.index.Add(ctx, key, it.Write.Value, position{p.chunk, p.omitted + it.Offset()}.inIndex())
			return addErr == nil
		})
		if err := cmp.Or(err, addErr); err != nil {
			return err
		}
	}
	return s.index.Flush(ctx)
}

// unsort removes the writes after a position from the indexes.
func (l *list) unsort(at position) {
	for _, s := range l.sorted {
		if s.sent.end.after(at) {
			s.sent.end = at
		}
		if s.end.after(at) {
			s.end = at
			s.index.Truncate(at.inIndex())
		}
	}
}

// readSorted returns the first writes in the range [from, to) of store keys, or the last ones if desc
// is set, up to a limit. If there are more, stop is the bound up to which the overlay is complete.
func readSorted(v writeindex.View, from, to []byte, desc bool, limit int) (o *mvcc.Overlay, stop []byte, err error) {
	var entries []mvcc.OverlayEntry
	err = v.Scan(from[:len(from)-1], to[:len(to)-1], desc, func(key, value []byte) bool {
		if len(entries) < limit {
			entries = append(entries, mvcc.OverlayEntry{Key: key, Value: value})
			return true
		}
		if desc {
			key = entries[len(entries)-1].Key // a lower bound is inclusive
		}
		stop = keys.AppendEnd(slices.Clip(key))
		return false
	})
	if len(entries) == 0 || err != nil {
		return nil, nil, err
	}
	if desc {
		slices.Reverse(entries)
	}
	return mvcc.NewOverlay(entries), stop, nil
}

// All shards lie between these.
var (
	leastShard    = schema.ShardID{Start: math.MinInt64}
	greatestShard = schema.ShardID{Table: math.MaxUint32, Start: math.MaxInt64, Partition: math.MaxUint16, Sequence: math.MaxUint16}
)
