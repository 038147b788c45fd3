package head

import (
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxHiddenKeys bounds the keys that all layers of a head hide. A new head has fewer, or no base.
	maxHiddenKeys = 32 << 10
	// The rows of a layer may take maxRowBytes on average, and spareBytes more in all. Longer ones would be
	// copied and compressed again and again, and soon overflow the budget.
	maxRowBytes, spareBytes = 4 << 10, 256 << 10
	// headBytes is the memory of an empty head, with what its tail does not report.
	headBytes = 12 << 10
	// markRows is the least number of rows of a mark, except for the last.
	markRows, markBytes = 1024, 24
	// spareWrites bounds the list of writes that a head keeps for its tail.
	spareWrites = 64
)

// These errors say why a head cannot follow its shard any more.
var (
	errNeedsRowIDs = errors.New("head: a row has changed, and the head has no row IDs")
	errOvertaken   = errors.New("head: writes of one key may have been applied out of order")
	errTooWide     = errors.New("head: the rows are too long")
	errTooManyKeys = errors.New("head: too many rows have changed")
)

// layer has either a run or recent rows. A layer with a run is immutable.
type layer struct {
	run    *Run
	recent *recent
	hides  hiddenKeys
}

// mark describes some rows that have arrived together. A scan for the last seconds of all series gains nothing
// from sorted rows, but the marks tell it which parts have only earlier times.
type mark struct {
	leastID uint64
	newest  int64
	rows    int
}

// head is the head of one shard.
type head struct {
	key   Key
	shape *shape
	tail  *copies.Tail
	// base is the commit as of which the segment has the rows below the layers. It is 0 if they have all rows.
	base schema.Timestamp
	// loaded is the timestamp at which the store was read.
	loaded schema.Timestamp
	// A layer is closed at maxRunRows, or when sorting it takes sortLimit bytes.
	sortLimit int64

	mu sync.RWMutex
	// layers is replaced and never changed, because views share it. The last layer is open.
	layers []*layer
	// floor is the least timestamp that can be read.
	floor schema.Timestamp
	// unordered is the newest commit that may have overtaken an earlier write of its key.
	unordered schema.Timestamp
	marks     []mark
	// rows counts all versions that have been added, and hidden the keys that the layers hide.
	rows     int64
	hidden   int
	openedAt time.Time
	spare    []copies.Write
	// needsRowIDs says that the head has broken its tail for lack of them.
	needsRowIDs atomic.Bool
}

func (h *head) open() *layer { return h.layers[len(h.layers)-1] }

// addLayer closes the open layer.
func (h *head) addLayer() {
	h.layers, h.openedAt = append(slices.Clip(h.layers), &layer{recent: newRecent(h.shape)}), time.Now()
}

// catchUp moves the writes of the tail to the open layer, and reports whether there were any. mu is held.
func (h *head) catchUp() bool {
	writes := h.tail.Take(h.spare)
	if h.spare = nil; len(writes) > 0 {
		if err := h.apply(writes); err != nil {
			h.needsRowIDs.Store(errors.Is(err, errNeedsRowIDs))
			h.tail.Break()
		}
	}
	if cap(writes) <= spareWrites {
		clear(writes)
		h.spare = writes
	}
	return len(writes) > 0
}

func (h *head) apply(writes []copies.Write) error {
	d := newDecoder(h.shape, h.append)
	defer d.release()
	hasKey := !h.shape.codec.RowID()
	for i := range writes {
		w := &writes[i]
		// A key can be locked in another shard, its home. Its next row may then arrive before its deletion.
		if hasKey && !w.IsNew && w.TS < h.unordered {
			return errOvertaken
		}
		if hasKey && w.IsUnlocked {
			h.unordered = max(h.unordered, w.TS)
		}
		var err error
		if w.IsPart {
			if err = d.part.Load(w.Value); err == nil {
				err = d.addPart(&d.part, 0, d.part.Rows(), w.TS)
			}
		} else {
			if !w.IsNew || hasKey && w.TS <= h.loaded { // H1
				err = errors.Join(d.flush(), h.replace(w.Key, w.TS))
			}
			err = errors.Join(err, d.addVersion(w.Key, w.Value, w.TS))
		}
		if err != nil {
			return err
		}
	}
	return d.flush()
}

// append is the sink of the head's decoders.
func (h *head) append(batch *vector.Batch, leastID uint64, ts schema.Timestamp) error {
	if rows := h.open().recent.rows; rows.Len() > 0 && !h.canSort(rows.Len()+batch.Len, rows.Used()) {
		h.addLayer()
	}
	r := h.open().recent
	if err := r.append(batch, ts); err != nil {
		return err
	}
	if r.rows.Used() > spareBytes+maxRowBytes*int64(r.rows.Len()) {
		return errTooWide
	}
	h.rows += int64(batch.Len)
	if times := r.times(h.shape); times != nil && h.shape.codec.RowID() {
		if len(h.marks) == 0 || h.marks[len(h.marks)-1].rows >= markRows {
			h.marks = append(h.marks, mark{leastID: math.MaxUint64, newest: math.MinInt64})
		}
		m, n := &h.marks[len(h.marks)-1], r.rows.Len()
		*m = mark{min(m.leastID, leastID), max(m.newest, slices.Max(times[n-batch.Len:n])), m.rows + batch.Len}
	}
	return nil
}

// replace hides the row with a key from a commit on, wherever it is.
func (h *head) replace(key []byte, ts schema.Timestamp) error {
	if h.shape.number < 0 {
		return errNeedsRowIDs
	}
	// If the open layer has the row, the write that put it there has hidden all earlier versions.
	if h.open().recent.replace(h.shape, key, ts) {
		return nil
	}
	number, err := h.shape.numberOf(key)
	if err != nil {
		return err
	}
	return h.hide(h.open(), key, number, ts)
}

func (h *head) hide(l *layer, key []byte, number int64, ts schema.Timestamp) error {
	before := len(l.hides.since)
	l.hides.add(key, number, ts)
	if h.hidden += len(l.hides.since) - before; h.hidden > maxHiddenKeys {
		return errTooManyKeys
	}
	return nil
}

// bytes returns the head's memory. mu is held.
func (h *head) bytes() int64 {
	n := int64(headBytes + markBytes*cap(h.marks))
	for _, l := range h.layers {
		if n += l.hides.bytes(); l.run != nil {
			n += l.run.bytes
		} else {
			n += l.recent.bytes()
		}
	}
	return n
}
