package head

import (
	"math"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/store"
)

const (
	// maxRunRows bounds a run, and with it the time that one merge takes.
	maxRunRows = 256 << 10
	// A new run takes in the one below it unless that is over mergeFactor times as large. Sorting a row
	// again costs far less than the visits of many queries to one more run.
	mergeFactor = 4
	// sortBytes is the memory that sorting takes for each row, in addition to its values.
	sortBytes = 48
	// A layer of Options.FreezeRows stays open for openFor, unless it grows to hurryFactor times that.
	// Under a fast load, small runs would be merged again and again.
	openFor, hurryFactor = time.Second, 8
	// A long row counts as one row for each wideBytes, and a replaced version as replacedWeight rows,
	// because each scan of its series steps over it.
	wideBytes, replacedWeight = 256, 4
)

// canSort reports whether so many rows, whose values take plainBytes, may become one run.
func (h *head) canSort(rows int, plainBytes int64) bool {
	return rows <= maxRunRows && plainBytes+int64(rows)*sortBytes <= h.sortLimit
}

// isDue reports whether the open layer should be closed. mu is held.
func (h *head) isDue(freezeRows int) bool {
	r := h.open().recent
	weight := max(r.rows.Len()+replacedWeight*r.replaced, int(r.rows.Used()/wideBytes))
	return weight >= freezeRows && (weight >= hurryFactor*freezeRows || time.Since(h.openedAt) >= openFor)
}

// firstClosed returns the position of the lowest closed layer that is not frozen, or -1. mu is held.
func (h *head) firstClosed() int {
	return slices.IndexFunc(h.layers[:len(h.layers)-1], func(l *layer) bool { return l.run == nil })
}

// freeze turns the closed layers into runs. Only one goroutine calls it, and scans go on meanwhile.
func (h *head) freeze(cache *store.Cache, groupRows int) error {
	memory := cache.Share(store.Sorting, nil, nil)
	defer memory.Close()
	for !h.tail.IsBroken() {
		h.mu.RLock()
		layers, top := h.layers, h.firstClosed()
		h.mu.RUnlock()
		if top < 0 {
			break
		}
		r, first := layers[top].recent, top
		n, plainBytes := r.rows.Len(), r.rows.Used()
		for ; first > 0; first-- {
			below := layers[first-1].run
			if below.Rows() > mergeFactor*max(n, 1) || !h.canSort(n+below.Rows(), plainBytes+below.plainBytes) {
				break
			}
			n, plainBytes = n+below.Rows(), plainBytes+below.plainBytes
		}
		memory.Hold(plainBytes + int64(n)*sortBytes)
		merged, err := h.merge(layers[first:top+1], first > 0 || h.base != 0, groupRows)
		if err != nil {
			return err
		}
		h.mu.Lock()
		h.layers = slices.Concat(h.layers[:first], []*layer{merged}, h.layers[top+1:])
		h.floor, h.hidden = max(h.floor, r.newest), 0 // the run has no timestamps
		for _, l := range h.layers {
			h.hidden += len(l.hides.since)
		}
		h.mu.Unlock()
	}
	return nil
}

// merge returns a frozen layer with the newest versions of some closed layers. hasRowsBelow says that it
// still has to hide what those did.
func (h *head) merge(layers []*layer, hasRowsBelow bool, groupRows int) (_ *layer, err error) {
	rows := vector.RecycledBuilder(h.shape.kinds...)
	defer rows.Recycle()
	merged := new(layer)
	var x hider
	var kept []uint32
	// The older rows come first, because sorting takes one pass less if each series is in the order of time.
	for i, l := range layers {
		if hasRowsBelow {
			merged.hides.addAll(&l.hides)
		}
		mayHide := x.reset(h.shape, math.MaxUint64, layers[i+1:])
		if l.run != nil {
			err = l.run.eachBatch(func(b *vector.Batch) error {
				if !mayHide {
					return rows.Append(b)
				}
				kept = kept[:0]
				for row := range b.Len {
					if !x.hides(b.Cols[0], b.Cols[h.shape.number], row) {
						kept = append(kept, uint32(row))
					}
				}
				return rows.AppendRows(b.Cols, kept)
			})
		} else { // it is the last
			err = l.recent.appendNewest(rows)
		}
		if err != nil {
			return nil, err
		}
	}
	w := spareWriters.Get().(*runWriter) //nolint:errcheck // the pool holds only this type
	defer spareWriters.Put(w)
	w.shape, w.groupRows = h.shape, groupRows
	merged.run, err = w.write(h.key.Shard, rows)
	return merged, err
}

// appendNewest copies the versions of a closed layer that have not been replaced.
func (r *recent) appendNewest(dst *vector.Builder) error {
	kept := make([]uint32, 0, min(r.rows.Len(), vector.MaxRows))
	for from := 0; from < r.rows.Len(); from += vector.MaxRows {
		kept = kept[:0]
		for row := from; row < min(from+vector.MaxRows, r.rows.Len()); row++ {
			if r.until[row] == 0 {
				kept = append(kept, uint32(row))
			}
		}
		if err := dst.AppendRows(r.rows.Columns(), kept); err != nil {
			return err
		}
	}
	return nil
}
