package head

import (
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// Up to fewRows new rows are indexed at once. More wait until scans have passed them indexPasses times,
	// which costs about as much. Most rows of a fast load are frozen before that.
	fewRows, indexPasses = 256, 16
	// seriesIndexBytes is about the memory of a series in the index, and recentBytes that of an empty layer.
	seriesIndexBytes, recentBytes = 96, 1024
)

// recent has the versions of a layer that is not frozen, in the order of their arrival. The head's mutex guards it.
type recent struct {
	rows *vector.Builder
	// A version is visible from its commit on, and before until unless that is 0.
	from, until []schema.Timestamp
	// newest is the newest commit, also of a deletion, and replaced counts the versions that have an until.
	newest   schema.Timestamp
	replaced int
	// byKey has the versions that have no until. It is nil until a row changes, and then covers the first keyed rows.
	byKey map[string]uint32
	keyed int

	// lists has the first indexed rows by series, each list by time and then by arrival.
	series  map[string]int
	lists   [][]uint32
	indexed int
	// passed counts the rows that scans have tested one by one since the index grew.
	passed int
	key    []byte
}

func newRecent(s *shape) *recent { return &recent{rows: vector.NewBuilder(s.kinds...)} }

// append adds the versions that one commit has written.
func (r *recent) append(batch *vector.Batch, ts schema.Timestamp) error {
	for range batch.Len {
		r.from, r.until = append(r.from, ts), append(r.until, 0)
	}
	r.newest = max(r.newest, ts)
	return r.rows.Append(batch)
}

// replace ends the newest version of a key at a commit, and reports whether the layer has one.
func (r *recent) replace(s *shape, key []byte, ts schema.Timestamp) bool {
	if r.byKey == nil {
		r.byKey = map[string]uint32{}
	}
	for columns := r.rows.Columns(); r.keyed < r.rows.Len(); r.keyed++ {
		r.key = s.appendKey(r.key[:0], columns[0], columns[s.number], r.keyed)
		r.byKey[string(r.key)] = uint32(r.keyed)
	}
	r.newest = max(r.newest, ts)
	row, ok := r.byKey[string(key)]
	if ok {
		r.until[row], r.replaced = ts, r.replaced+1
		delete(r.byKey, string(key))
	}
	return ok
}

func (r *recent) isVisible(row uint32, at schema.Timestamp) bool {
	return r.from[row] <= at && (r.until[row] == 0 || at < r.until[row])
}

// times returns the time of each row, or nil if the table has no timestamps.
func (r *recent) times(s *shape) []int64 {
	if s.time < 0 {
		return nil
	}
	return r.rows.Columns()[s.time].I64
}

// indexIfWorthIt is called for each scan that could use the index, and reports whether it has extended that.
func (r *recent) indexIfWorthIt(s *shape) bool {
	n := r.rows.Len() - r.indexed
	if r.passed += n; n == 0 || n > fewRows && r.passed < indexPasses*n {
		return false
	}
	if r.series == nil {
		r.series = map[string]int{}
	}
	leads, times := r.rows.Columns()[0], r.times(s)
	for r.passed = 0; r.indexed < r.rows.Len(); r.indexed++ {
		row := r.indexed
		if leads.IsNull(row) {
			continue
		}
		r.key = s.appendSeries(r.key[:0], leads, row)
		i, ok := r.series[string(r.key)]
		if !ok {
			i, r.lists = len(r.lists), append(r.lists, nil)
			r.series[string(r.key)] = i
		}
		list := r.lists[i]
		at := len(list)
		if at > 0 && times != nil && times[list[at-1]] > times[row] {
			at = sort.Search(at, func(k int) bool { return times[list[k]] > times[row] })
		}
		r.lists[i] = slices.Insert(list, at, uint32(row))
	}
	return true
}

func (r *recent) bytes() int64 {
	return r.rows.Bytes() + int64(recentBytes+16*cap(r.from)+hiddenKeyBytes*len(r.byKey)+seriesIndexBytes*len(r.lists)+8*r.indexed)
}
