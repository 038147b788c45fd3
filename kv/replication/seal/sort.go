package seal

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// sortedRows and sortedBytes bound the rows that a shardSorter holds at a time. So does its share
	// of the cache.
	sortedRows  = 256 << 10
	sortedBytes = 96 << 20
	// rankBytes is the memory that ranking takes for each row, in addition to the order columns.
	rankBytes = 48
	// maxPasses bounds how often a shard is read to sort it as a whole.
	maxPasses = 16
)

// errSortMemory ends a pass whose rows do not fit into the sorter's memory.
var errSortMemory = errors.New("seal: the rows do not fit into memory")

// rowSource passes all rows of a shard to visit, with the columns of the segment. It may be called
// several times, and returns the same rows in the same order each time.
type rowSource func(visit func(*vector.Batch) error) error

// shardSorter writes shards to a segment in the order of a table's OrderBy columns.
//
// A scan can search a shard only if it is sorted as a whole. For a shard that does not fit into
// memory, the sorter first sorts only the order columns, which gives each row its rank. It then
// reads the shard once for each range of ranks that fits. This needs no temporary files.
type shardSorter struct {
	w        *segment.Writer
	order    []int
	rows     *vector.Builder
	share    *store.Share
	maxBytes int64
	sorter   layout.Sorter
	sorted   []uint32 // row numbers in rows, in the order in which they are written
}

func newShardSorter(w *segment.Writer, t *schema.Table, data *store.Store) *shardSorter {
	share := data.Cache().Share(store.Sorting, nil, nil)
	var kinds []vector.Kind
	for i := range t.Columns {
		kinds = append(kinds, vector.KindOf(t.Columns[i].Type))
	}
	return &shardSorter{
		w: w, order: t.OrderBy, share: share, maxBytes: min(data.Cache().Limit(store.Sorting), sortedBytes),
		rows:   vector.RecycledBuilder(append(kinds, vector.Int64)...),
		sorter: layout.Sorter{Lead: t.Columns[t.OrderBy[0]].Type},
	}
}

// maxRankedRows returns about how many rows a shard can have and still be sorted as a whole.
func maxRankedRows(data *store.Store) int64 {
	const orderBytes = 16 // a series and a time
	return min(data.Cache().Limit(store.Sorting), sortedBytes) / (rankBytes + orderBytes)
}

func (s *shardSorter) close() {
	s.rows.Recycle()
	s.share.Hold(0)
}

// write writes the rows of a shard. whole reports whether they are sorted as a whole; otherwise
// they are in several sorted runs.
func (s *shardSorter) write(read rowSource) (whole bool, err error) {
	err = read(func(b *vector.Batch) error {
		if s.full() {
			return errSortMemory
		}
		return s.append(b)
	})
	if err == nil {
		return true, s.flush()
	}
	if !errors.Is(err, errSortMemory) {
		return false, err
	}
	fit := s.rows.Len()
	s.rows.Reset()
	ranks, err := s.rank(read, fit*maxPasses)
	switch {
	case errors.Is(err, errSortMemory):
		return false, s.writeRuns(read)
	case err != nil:
		return false, err
	}
	for from := 0; from < len(ranks); {
		to := min(from+fit, len(ranks))
		switch err := s.writeRanks(read, ranks, from, to); {
		case errors.Is(err, errSortMemory): // these rows are wider than the first ones
			fit = (to - from + 1) / 2
		case err != nil:
			return false, err
		default:
			from = to
		}
	}
	return true, nil
}

func (s *shardSorter) full() bool { return s.rows.Len() >= sortedRows || s.rows.Used() >= s.maxBytes }

func (s *shardSorter) append(b *vector.Batch) error {
	err := s.rows.Append(b)
	s.share.Hold(s.rows.Bytes())
	return err
}

// rank returns the position of each row in the sorted shard. It returns errSortMemory if the shard
// has more than maxRows rows, or if its order columns do not fit into memory.
func (s *shardSorter) rank(read rowSource, maxRows int) ([]uint32, error) {
	kinds, by := make([]vector.Kind, len(s.order)), make([]int, len(s.order))
	for i, o := range s.order {
		kinds[i], by[i] = s.rows.Columns()[o].Kind, i
	}
	keys, cols := vector.NewBuilder(kinds...), make([]*vector.Vector, len(s.order))
	err := read(func(b *vector.Batch) error {
		for i, o := range s.order {
			cols[i] = b.Cols[o]
		}
		if err := keys.Append(&vector.Batch{Len: b.Len, Cols: cols}); err != nil {
			return err
		}
		if keys.Len() > maxRows || keys.Used()+int64(keys.Len())*rankBytes > s.maxBytes {
			return errSortMemory
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.share.Hold(s.rows.Bytes() + keys.Bytes() + int64(keys.Len())*rankBytes)
	sorted := rowNumbers(nil, keys.Len())
	layout.SortRows(&layout.Sorter{Lead: s.sorter.Lead}, keys.Columns(), by, sorted)
	ranks := make([]uint32, len(sorted))
	for rank, row := range sorted {
		ranks[row] = uint32(rank)
	}
	return ranks, nil
}

// writeRanks writes the rows with ranks in [from, to). If they need twice the sorter's memory, it
// writes nothing and returns errSortMemory.
func (s *shardSorter) writeRanks(read rowSource, ranks []uint32, from, to int) error {
	defer s.rows.Reset()
	s.sorted = slices.Grow(s.sorted[:0], to-from)[:to-from]
	var picked []uint32
	err := read(func(b *vector.Batch) error {
		picked = picked[:0]
		for row, rank := range ranks[:b.Len] {
			if from <= int(rank) && int(rank) < to {
				s.sorted[int(rank)-from] = uint32(s.rows.Len() + len(picked))
				picked = append(picked, uint32(row))
			}
		}
		if ranks = ranks[b.Len:]; len(picked) == 0 {
			return nil
		}
		if s.rows.Used() > 2*s.maxBytes {
			return errSortMemory
		}
		err := s.rows.AppendRows(b.Cols, picked)
		s.share.Hold(s.rows.Bytes())
		return err
	})
	if err != nil {
		return err
	}
	return s.writeSorted()
}

// writeRuns sorts as many rows at a time as fit into memory. They still compress well.
func (s *shardSorter) writeRuns(read rowSource) error {
	err := read(func(b *vector.Batch) error {
		if err := s.append(b); err != nil || !s.full() {
			return err
		}
		return s.flush()
	})
	if err != nil {
		return err
	}
	return s.flush()
}

// flush sorts and writes the rows in memory.
func (s *shardSorter) flush() error {
	if s.rows.Len() == 0 {
		return nil
	}
	defer s.rows.Reset()
	s.sorted = rowNumbers(s.sorted[:0], s.rows.Len())
	layout.SortRows(&s.sorter, s.rows.Columns(), s.order, s.sorted)
	return s.writeSorted()
}

func (s *shardSorter) writeSorted() error {
	for rows := range slices.Chunk(s.sorted, vector.MaxRows) {
		if err := s.w.AppendRows(s.rows.Columns(), rows); err != nil {
			return err
		}
	}
	return nil
}

// rowNumbers appends 0 to n-1 to dst.
func rowNumbers(dst []uint32, n int) []uint32 {
	dst = slices.Grow(dst, n)
	for i := range n {
		dst = append(dst, uint32(i))
	}
	return dst
}
