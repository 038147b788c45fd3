package seriesindex

import (
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

const (
	minute = int64(time.Minute / time.Microsecond)
	// The shortest ranges share a window if they begin within the same narrowestWindow. Each further class
	// of ranges is widthFactor times as long, so a window has not many more series than its queries need.
	narrowestWindow, widthFactor = 120 * minute, 8
	// reach is the multiple to which the end of a version is rounded up, because most ranges move forward.
	reach = 5 * minute
	// maxVersions lets a query whose snapshot is a little older than the last update find a version too.
	maxVersions = 3
	// The index grows only while 1/spareShare of its limit stays free in the node's memory.
	spareShare = 8
	// maxWindows bounds the windows of a node, and keepFor the time that an unused one stays.
	maxWindows, keepFor = 256, 30 * time.Minute
)

// windowKey names the window for ranges of up to width that begin in [start, start+width).
type windowKey struct {
	tables       Tables
	start, width int64
}

func keyOf(tables Tables, r Range) windowKey {
	width := narrowestWindow
	for width < r.length() {
		width *= widthFactor
	}
	return windowKey{tables, roundDown(r.First, width), width}
}

func roundDown(t, unit int64) int64 { return t - (t%unit+unit)%unit }

// window is the index for similar ranges. Index.mu guards its fields.
type window struct {
	// updating has an element while a query updates the window.
	updating chan struct{}
	// blank covers no times, and has the dictionary that the versions share.
	blank    *version
	versions []*version
	bytes    int64
	// usedAt is when a query has last used the window, and asked is the range of the last call of View.
	usedAt time.Time
	asked  Range
	// credit is the work that the index could have saved since the last update.
	credit float64
	// series estimates the series that have a sample in each usualInterval.
	series float64
	// Ranges of at least refusedLength are not indexed before refusedUntil, because one had too many series.
	refusedLength int64
	refusedUntil  time.Time
}

// baseFor returns the best version that is not newer than a snapshot.
func (w *window) baseFor(at schema.Timestamp, r Range) *version {
	best := w.blank
	for _, v := range w.versions {
		covers, bestCovers := v.covered.covers(r), best.covered.covers(r)
		if v.at <= at && (covers && !bestCovers || covers == bestCovers && v.at >= best.at) {
			best = v
		}
	}
	return best
}

// window returns the window of a key, which it may create; mu is held.
func (x *Index) window(key windowKey) *window {
	w := x.windows[key]
	if w == nil {
		if len(x.windows) >= maxWindows {
			x.evictOldest(0)
		}
		w = &window{updating: make(chan struct{}, 1), series: assumedSeries}
		x.reset(w)
		// The window that was used last knows best how many series there are.
		for otherKey, other := range x.windows {
			if otherKey.tables == key.tables && other.usedAt.After(w.usedAt) {
				w.series, w.usedAt = other.series, other.usedAt
			}
		}
		x.windows[key] = w
	}
	w.usedAt = time.Now()
	return w
}

// reset makes a window forget its series; mu is held.
func (x *Index) reset(w *window) {
	w.blank, w.versions = &version{dictionary: newDictionary(), covered: noTimes}, nil
	x.shrink(w, 0)
}

// shrink gives back the memory of a window beyond size; mu is held.
func (x *Index) shrink(w *window, size int64) {
	freed := max(w.bytes-size, 0)
	x.node.Release(freed)
	x.bytes, w.bytes = x.bytes-freed, w.bytes-freed
}

// grow lets a window that is being updated take so many bytes, or says why it may not. A window that is in use
// does not make room, because two that replaced each other would be slower than no index.
func (x *Index) grow(w *window, size int64) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	more := size - w.bytes
	if more <= 0 {
		return nil
	}
	for x.bytes+more > x.limit {
		if size > x.limit || !x.evictOldest(time.Minute) {
			return errTooLarge
		}
	}
	// Some memory must stay free, because the query would otherwise fail for the sake of its index.
	spare := x.limit / spareShare
	for !x.node.Take(more + spare) {
		if !x.evictOldest(time.Minute) {
			return errNodeIsFull
		}
	}
	x.node.Release(spare)
	x.bytes, w.bytes = x.bytes+more, size
	return nil
}

// evictOldest removes the least recently used window, if that has been idle for so long; mu is held.
func (x *Index) evictOldest(idle time.Duration) bool {
	var oldest *window
	var oldestKey windowKey
	for key, w := range x.windows {
		if len(w.updating) == 0 && (oldest == nil || w.usedAt.Before(oldest.usedAt)) {
			oldest, oldestKey = w, key
		}
	}
	if oldest == nil || time.Since(oldest.usedAt) < idle {
		return false
	}
	x.reset(oldest)
	delete(x.windows, oldestKey)
	return true
}

// EvictIdle frees the windows that queries have left.
func (x *Index) EvictIdle() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for x.evictOldest(keepFor) {
	}
}
