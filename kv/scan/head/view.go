package head

import (
	"errors"
	"math"
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// Base stands for the segment's copy among the layers of a View, which are numbered from 0 upward.
const Base = -1

// MinRoom is the number of rows for which a caller of Pick must have room.
const MinRoom = 2 * fewRows

// View is a head as one scan sees it. It stays valid whatever happens to the head. One goroutine uses it at a time.
type View struct {
	head   *head
	at     schema.Timestamp
	layers []*layer
	// sizes has how many rows each layer had when the view was made. All later ones are invisible.
	sizes []layerSize
	// topHiding is the highest layer that hides keys, or Base.
	topHiding int

	hider hider
	key   []byte
	rows  []uint32
}

type layerSize struct{ rows, indexed int }

// set makes v a view of a head whose mutex is held. It reports whether that has extended an index.
func (v *View) set(h *head, at schema.Timestamp, usesIndex bool) (hasIndexed bool) {
	v.head, v.at, v.layers, v.sizes, v.topHiding = h, at, h.layers, v.sizes[:0], Base
	for i, l := range h.layers {
		if l.hides.since != nil {
			v.topHiding = i
		}
		if l.run != nil {
			v.sizes = append(v.sizes, layerSize{rows: l.run.Rows()})
			continue
		}
		hasIndexed = usesIndex && l.recent.indexIfWorthIt(h.shape) || hasIndexed
		v.sizes = append(v.sizes, layerSize{l.recent.rows.Len(), l.recent.indexed})
	}
	return hasIndexed
}

// Reset lets go of the head, and keeps the view's own memory.
func (v *View) Reset() {
	clear(v.hider.sets[:cap(v.hider.sets)])
	v.head, v.layers, v.hider.shape = nil, nil, nil
}

// HasBase reports whether the shard's rows in the segment lie below the layers.
func (v *View) HasBase() bool { return v.head.base != 0 }

// Layers returns the number of layers.
func (v *View) Layers() int { return len(v.layers) }

// Layer returns how many versions a layer has, and its run. A layer without a run is read with Pick.
func (v *View) Layer(i int) (rows int, run *Run) { return v.sizes[i].rows, v.layers[i].run }

// Overlay adds a layer with the writes of the scan's own transaction in the shard.
func (v *View) Overlay(own *mvcc.Overlay) error {
	s := v.head.shape
	l := &layer{recent: newRecent(s)}
	d := newDecoder(s, func(batch *vector.Batch, _ uint64, _ schema.Timestamp) error { return l.recent.append(batch, 0) })
	defer d.release()
	for _, e := range own.Entries() {
		key := e.Key[keys.RowOffset:]
		number, err := s.numberOf(key)
		if err = errors.Join(err, d.addVersion(key, e.Value, 0)); err != nil {
			return err
		}
		l.hides.add(key, number, 0)
	}
	err := d.flush()
	v.topHiding, v.layers, v.sizes = len(v.layers), append(slices.Clip(v.layers), l), append(v.sizes, layerSize{rows: l.recent.rows.Len()})
	return err
}

// MayHide reports whether rows of a layer, or of the Base, may have been replaced or deleted.
func (v *View) MayHide(layer int) bool { return layer < v.topHiding }

// AppendHidden appends first+i for each row i of a run or of the Base that is hidden. numbers has the row IDs.
// With a primary key it has the times, and leads the series.
func (v *View) AppendHidden(dst []uint16, layer, first int, leads, numbers *vector.Vector) []uint16 {
	v.head.mu.RLock()
	defer v.head.mu.RUnlock()
	v.hider.reset(v.head.shape, v.at, v.layers[layer+1:])
	for i := range numbers.Len {
		if v.hider.hides(leads, numbers, i) {
			dst = append(dst, uint16(first+i))
		}
	}
	return dst
}

// LeastID returns a row ID below which all rows of the layers are earlier than a time.
func (v *View) LeastID(time int64) uint64 {
	v.head.mu.RLock()
	defer v.head.mu.RUnlock()
	if v.head.shape.time < 0 {
		return 0
	}
	least := uint64(math.MaxUint64)
	for _, m := range v.head.marks {
		if m.newest >= time {
			least = min(least, m.leastID)
		}
	}
	return least
}

// Wanted says which rows Pick returns.
type Wanted struct {
	// Leads has the wanted series, and is distinct as stored. If it is nil, or for rows that are not indexed,
	// Filter appends those of rows [from, to) whose series are wanted.
	Leads  []vector.Datum
	Filter func(dst []uint32, leads *vector.Vector, from, to int) []uint32
	// Lo and Hi include their times.
	Lo, Hi int64
	// Desc returns each indexed series from its latest row on, and EndsOnly may leave out all but its first row.
	Desc, EndsOnly bool
	// MaxRows bounds the rows of one call. If it is below MinRoom, a call may return up to that many.
	MaxRows int
	// Columns are like those of Query.
	Columns []int
}

// Cursor is how far Pick has come in a layer. The zero value is its start.
type Cursor struct {
	// tested counts the rows that were tested one by one, and leads the series that are done.
	tested, leads int
	// last is the row that was returned last, if the next series has begun. Its position in the list may change.
	last     uint32
	hasBegun bool
}

// Pick appends the next wanted rows of a layer without a run to one builder for each column. The row IDs stand in
// for locators. It returns 0 at the end.
func (v *View) Pick(layer int, w *Wanted, at *Cursor, dst []*vector.Builder) (rows int, err error) {
	h, r, size := v.head, v.layers[layer].recent, v.sizes[layer]
	h.mu.RLock()
	defer h.mu.RUnlock()
	if w.Leads == nil {
		size.indexed = 0
	}
	v.rows = v.rows[:0]
	v.hider.reset(h.shape, v.at, v.layers[layer+1:])
	most := min(w.MaxRows, 1+int(mvcc.MorselBytes*int64(r.rows.Len())/(r.rows.Used()+1)))
	for size.indexed > 0 && at.leads < len(w.Leads) && len(v.rows) < most {
		v.key = h.shape.appendSeriesOf(v.key[:0], w.Leads[at.leads])
		if i, ok := r.series[string(v.key)]; !ok || v.pickSeries(r, r.lists[i], uint32(size.indexed), w, at, most) {
			at.leads, at.hasBegun = at.leads+1, false
		}
	}
	times, columns := r.times(h.shape), r.rows.Columns()
	for room := max(w.MaxRows, MinRoom); size.indexed+at.tested < size.rows && len(v.rows) < most; {
		// Testing fewRows at a time saves calls of the filter, but all of them may turn out to be wanted.
		from, before := size.indexed+at.tested, len(v.rows)
		to := min(size.rows, from+min(max(most-before, fewRows), room-before))
		v.rows, at.tested = w.Filter(v.rows, columns[0], from, to), to-size.indexed
		kept := slices.DeleteFunc(v.rows[before:], func(row uint32) bool {
			return times != nil && (times[row] < w.Lo || w.Hi < times[row]) || !v.sees(r, row)
		})
		v.rows = v.rows[:before+len(kept)]
	}
	for i := 0; i < len(w.Columns) && len(v.rows) > 0 && err == nil; i++ {
		p := h.shape.position(w.Columns[i])
		err = dst[i].AppendRows(columns[p:p+1], v.rows)
	}
	return len(v.rows), err
}

func (v *View) sees(r *recent, row uint32) bool {
	columns := r.rows.Columns()
	return r.isVisible(row, v.at) && (len(v.hider.sets) == 0 || !v.hider.hides(columns[0], columns[v.head.shape.number], int(row)))
}

// pickSeries appends the next wanted rows of a list to v.rows, up to most in all. Rows from indexed on are left
// to the test of single rows, even if another scan has indexed them meanwhile.
func (v *View) pickSeries(r *recent, list []uint32, indexed uint32, w *Wanted, at *Cursor, most int) (isDone bool) {
	times := r.times(v.head.shape)
	// after returns the position of the first row that follows the given one.
	after := func(time, row int64) int {
		return sort.Search(len(list), func(k int) bool {
			if times != nil && times[list[k]] != time {
				return times[list[k]] > time
			}
			return int64(list[k]) > row
		})
	}
	from, to, step := 0, len(list), 1
	if times != nil && times[list[0]] < w.Lo {
		from = after(w.Lo, -1)
	}
	if times != nil && times[list[to-1]] > w.Hi {
		to = after(w.Hi, math.MaxInt64)
	}
	if at.hasBegun {
		var time int64
		if times != nil {
			time = times[at.last]
		}
		if next := after(time, int64(at.last)); w.Desc {
			to = min(to, next-1)
		} else {
			from = max(from, next)
		}
	}
	i := from
	if w.Desc {
		i, step = to-1, -1
	}
	for ; from <= i && i < to; i += step {
		if row := list[i]; row < indexed && v.sees(r, row) {
			if v.rows = append(v.rows, row); w.EndsOnly && times != nil {
				return true
			}
			if len(v.rows) == most {
				at.last, at.hasBegun = row, true
				return false
			}
		}
	}
	return true
}
