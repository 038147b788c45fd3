package colscan

import (
	"github.com/dejaq/fasti/kv/column/vector"
)

// This file puts the rows that one series has in several shards of a segment into one morsel. A device that
// reports every few minutes has a row or two in each slice, and a morsel costs more than finding those.

const (
	// maxJoinedWindow is the size up to which a window is joined with others. Longer ones are better decoded in place.
	maxJoinedWindow = 48
	// maxSkippedRows is the size of the largest shard that skipShards searches.
	maxSkippedRows = 1024
)

// seriesRows has the rows of a window of the kind fromSeries.
type seriesRows struct {
	groups []seriesGroup
	rows   []uint16 // in their row groups
	// next is a window that was found after those rows, and could not join them. It is empty if there is none.
	next window
	flat vector.Scratch
}

// seriesGroup is a row group, whose wanted rows end before seriesRows.rows[end].
type seriesGroup struct{ group, end int }

// wantsOne reports whether a single series is searched for.
func (s *seeker) wantsOne() bool { return len(s.leads) == 1 && len(s.ranges) == 1 }

// skipShards moves src past the next shards that lack the only wanted series and lie wholly in its next n rows, and
// reports whether there were any. Their searches share the work of opening the row group.
func (c *Source) skipShards(src *extent, w *window, n int) (bool, error) {
	s, h, before := &c.seeker, src.header, src.at
	if !s.wantsOne() || src.at != src.shard.row || c.entered.Rows > maxSkippedRows || !c.ordered(h) {
		return false, nil
	}
	ch, err := w.chunk(s.column)
	if err != nil {
		return false, err
	}
	leads, ok := s.searcher(&ch.Chunk, before-w.start, before+n-w.start)
	for at := src.shard; ok && at.number < len(h.Shards); at.number++ {
		// A large shard is left to seekRuns, which would search it a second time if it had the series.
		sh, end := &h.Shards[at.number], at.end(h)
		if end > before+n || !sh.Sorted || sh.Rows > maxSkippedRows {
			break
		}
		if row := leads.atLeast(at.row-w.start, end-w.start, &s.ranges[0].lo); row < end-w.start && leads.compare(row, &s.ranges[0].lo) == 0 {
			break
		}
		src.at, at.row = end, end
	}
	return src.at > before, nil
}

// isJoinable reports whether a window has a few rows of the only wanted series.
func (c *Source) isJoinable(w *window) bool {
	// A locator depends on its shard. The pieces of a long run come one by one, so that the caller can stop them.
	return c.seeker.wantsOne() && w.extent.kind == fromSegment && w.extent.run == nil && w.rows <= maxJoinedWindow &&
		!c.locators && c.runs.long.from == c.runs.long.to
}

// joinSeries adds the following joinable windows to that of the morsel, which is joinable itself.
func (c *Source) joinSeries() error {
	s, w := &c.series, &c.morsel.window
	s.groups, s.rows = s.groups[:0], s.rows[:0]
	s.add(w)
	last := w.last
	for len(c.pending) > 0 && len(s.rows)+maxJoinedWindow <= vector.MaxRows {
		e := &c.pending[0]
		if e.kind != fromSegment || e.header != w.extent.header {
			break
		}
		ok, err := c.nextWindow(e, &s.next)
		if err != nil {
			return err
		}
		if !ok {
			c.pending = c.pending[1:]
			continue
		}
		if !c.isJoinable(&s.next) {
			break
		}
		s.add(&s.next)
		last, s.next.rows = s.next.last, 0
	}
	// The searches have used the memory of the first window, so it is rewritten even if it is the only one.
	w.extent.kind, w.rows, w.picked, w.hidden, w.sorted, w.last = fromSeries, len(s.rows), nil, nil, w.sorted && last == w.first, last
	for i := range c.slots {
		c.slots[i].ready = false
	}
	return nil
}

func (s *seriesRows) add(w *window) {
	s.rows = append(s.rows, w.picked...)
	for i := 0; i < w.rows && w.picked == nil; i++ {
		at, _ := w.place(i)
		s.rows = append(s.rows, uint16(w.from+at))
	}
	if n := len(s.groups); n == 0 || s.groups[n-1].group != w.group {
		s.groups = append(s.groups, seriesGroup{group: w.group})
	}
	s.groups[len(s.groups)-1].end = len(s.rows)
}

// appendSeries appends a column of a window of the kind fromSeries to its joined column.
func (w *window) appendSeries(col int) error {
	c, from := w.source, 0
	for _, g := range c.series.groups {
		w.group = g.group
		chunk, err := w.chunk(col)
		if err != nil {
			return err
		}
		chunk.Gather(c.series.rows[from:g.end], &c.all)
		values := &c.all
		if values.Form == vector.Dict { // the builder would copy the whole dictionary
			values = c.series.flat.Flatten(values, vector.Rows{N: values.Len})
		}
		if err := c.slots[col].joined.Append(&vector.Batch{Len: values.Len, Cols: []*vector.Vector{values}}); err != nil {
			return err
		}
		from = g.end
	}
	return nil
}
