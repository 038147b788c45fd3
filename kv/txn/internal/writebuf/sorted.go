package writebuf

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/writeindex"
	"github.com/dejaq/fasti/meta/schema"
)

// postponedWalks is how many scans pass before sorting is tried again after it has failed, or is
// done although it seems too costly.
const postponedWalks = 1024

// sortedWrites indexes the older writes of a buffer to one table. Statements search the index, and walk
// only through the writes after it.
type sortedWrites struct {
	index *writeindex.Index
	end   Position // where the writes begin that the index lacks
	// walks counts the scans since the index was extended, and walked the bytes that they have decoded.
	walks  int
	walked atomic.Int64
	// sent describes the index that a site keeps of the same writes.
	sent sentWrites
	// order is the zero value unless the index also has all its rows by series.
	order seriesOrder
	// hasChanges says that those entries may be of updates and deletes too.
	hasChanges bool
	cleared    clearedRanges
}

// indexedWrites is what one statement sees of a sortedWrites.
type indexedWrites struct {
	older      writeindex.View
	order      seriesOrder
	hasChanges bool
	cleared    *clearedRanges
}

func (s *sortedWrites) view(seen Position) indexedWrites {
	return indexedWrites{s.index.View(seen.inIndex()), s.order, s.hasChanges, &s.cleared}
}

// truncate forgets the writes after a position.
func (s *sortedWrites) truncate(at Position) {
	s.index.Truncate(at.inIndex())
	s.cleared.truncate(at.inIndex())
}

func (buf *Buffer) sortedOf(id schema.TableID) *sortedWrites {
	s := buf.sorted[id]
	if s == nil {
		if s = (&sortedWrites{index: writeindex.New(&buf.set.env.Space)}); buf.sorted == nil {
			buf.sorted = make(map[schema.TableID]*sortedWrites)
		}
		buf.sorted[id] = s
	}
	return s
}

// Position is a boundary between two blocks of a Buffer. The zero value is its start.
type Position struct{ chunk, offset int }

func (p Position) after(q Position) bool {
	return cmp.Or(cmp.Compare(p.chunk, q.chunk), cmp.Compare(p.offset, q.offset)) > 0
}

func (p Position) inIndex() writeindex.Position {
	return writeindex.Position(p.chunk)<<32 | writeindex.Position(p.offset)
}

// worthExtending reports whether walking through the extents of v has cost about as much as sorting them
// would. packed says that the transaction has written rows in columnar form.
func (s *sortedWrites) worthExtending(v *View, packed bool) bool {
	walks := v.buffer.set.env.SortWalks
	if len(v.extents) > 1 {
		walks = max(walks/4, 2) // a walk then reads whole chunks, perhaps from the store
	}
	if s.walks < walks {
		return false
	}
	if !packed || s.walks >= postponedWalks {
		return true
	}
	// Packed rows take many times the space in the index. Scans of other shards skip them cheaply.
	size := 0
	for _, p := range v.extents {
		size += cmp.Or(p.end, p.chunk.size) - p.from
	}
	return s.walked.Load() >= int64(size)
}

// extend moves the extents of v into the index. If that fails, for example on a full disk, scans go on
// walking through them.
func (s *sortedWrites) extend(ctx context.Context, v *View) error {
	if err := s.addExtents(ctx, v); err != nil {
		s.index.Truncate(s.end.inIndex())
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		s.walks = -postponedWalks
		v.buffer.set.env.Logger.Warn("failed to index the writes of a transaction", slog.Any("error", err))
		return nil
	}
	s.end, s.walks, v.extents = v.buffer.Seen, 0, nil
	s.walked.Store(0)
	return nil
}

func (s *sortedWrites) addExtents(ctx context.Context, v *View) error {
	// The table may have got another order meanwhile, in which the index lacks its earlier rows.
	if order := seriesOrderOf(v.codec); s.index.View(math.MaxUint64).Runs() == 0 {
		s.order = order
	} else if order != s.order {
		s.order = seriesOrder{}
	}
	for i := range v.extents {
		p := &v.extents[i]
		var addErr error
		err := v.walk(p, nil, nil, leastShard, greatestShard, func(key []byte, it *mvcc.Writes) bool {
			at := Position{p.number, p.omitted + it.Offset()}.inIndex()
			addErr = s.index.Add(ctx, key, it.Write.Value, at)
			if addErr == nil && s.order != (seriesOrder{}) && !it.Write.Index {
				addErr = s.addToSeries(ctx, v.codec, key, &it.Write, at)
			}
			return addErr == nil
		})
		if err := cmp.Or(err, addErr); err != nil {
			return err
		}
	}
	return s.index.Flush(ctx)
}

// unsort removes the writes after a position from the indexes.
func (buf *Buffer) unsort(at Position) {
	for _, s := range buf.sorted {
		if s.sent.end.after(at) {
			s.sent.end = at
		}
		if s.end.after(at) {
			s.end = at
			s.truncate(at)
		}
	}
}

// Indexed returns the first indexed writes in the range [from, to) of store keys, or the last ones
// if desc is set, up to a limit. If there are more, stop is the bound up to which the overlay is
// complete. Newer has the other writes.
func (v *View) Indexed(from, to []byte, desc bool, limit int) (o *mvcc.Overlay, stop []byte, err error) {
	if v == nil {
		return nil, nil, nil
	}
	var entries []mvcc.OverlayEntry
	err = v.older.Scan(from[:len(from)-1], to[:len(to)-1], desc, func(key, value []byte) bool {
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
