package store

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/server/prom/seriesindex"
	"github.com/dejaq/fasti/server/session"
)

const (
	seriesByID = "SELECT id, labels FROM prometheus.series WHERE id = ANY ($1::int8[])"
	// pageSeries bounds the IDs in one statement.
	pageSeries = 8192
	// maxHeldBytes bounds the labels that a search holds before it knows which series have ended.
	maxHeldBytes = 2 << 20
	// A search under a policy cannot count the series that it passes over, and is assumed to pass hiddenSeries.
	hiddenSeries = 20_000
)

// Search describes the series of a selector.
type Search struct {
	From, To int64
	// The series have all the labels in Having, and pass Accepts.
	Having  map[string]string
	Accepts func(Labels) bool
	// Reserve is told about the memory that the search takes.
	Reserve func(bytes int) error
}

func timesOf(from, to int64) seriesindex.Range {
	return seriesindex.Range{First: toTimestamp(from), Last: toTimestamp(to)}
}

// Find visits the matching series that have a sample in the range, and some that have none. The Labels are
// valid during the visit.
func (r *Reader) Find(ctx context.Context, s Search, visit func(id int64, labels Labels) error) error {
	if err := r.openIndex(ctx); err != nil || s.From > s.To {
		return err
	}
	times := timesOf(s.From, s.To)
	known := 0
	if r.hidesSeries {
		known = hiddenSeries
	}
	// Only the table shows how many series a selector has. It is read until updating the index is cheaper.
	for {
		limit := seriesindex.Never
		if r.index != nil {
			view, threshold, err := r.index.View(ctx, times, known)
			if err != nil {
				return err
			} else if view != nil {
				return r.findInIndex(ctx, view, s, visit)
			}
			limit = max(threshold, 2*known)
		}
		found, err := r.searchTable(ctx, s, limit)
		if err != nil {
			return err
		}
		if known = found.read; known < limit {
			if r.index != nil {
				r.index.Credit(times, known)
			}
			return r.visitMatches(ctx, s, found, visit)
		}
	}
}

func (r *Reader) findInIndex(ctx context.Context, view *seriesindex.View, s Search, visit func(int64, Labels) error) error {
	offer := func(id int64, labels Labels) error {
		if !s.Accepts(labels) {
			return nil
		}
		return visit(id, labels)
	}
	var page []int64
	for series := range view.Having(s.Having) {
		var err error
		// Under a policy, the index only proposes IDs, and the role reads their rows itself.
		if !r.hidesSeries {
			err = offer(series.ID, series.Labels)
		} else if page = append(page, series.ID); len(page) == pageSeries {
			page, err = page[:0], r.readSeries(ctx, page, offer)
		}
		if err != nil {
			return err
		}
	}
	return r.readSeries(ctx, page, offer)
}

func (r *Reader) readSeries(ctx context.Context, ids []int64, visit func(int64, Labels) error) error {
	if len(ids) == 0 {
		return nil
	}
	return r.scan(ctx, seriesByID, []vector.Datum{idArray(ids)}, func(c []*vector.Vector, row int) error { return visit(c[0].I64[row], c[1].Bytes(row)) })
}

// matches is the result of a search in the table, which knows no times.
type matches struct {
	ids []int64
	// labels has those of the first IDs.
	labels []Labels
	// read also counts the series that Search.Accepts has refused.
	read int
}

// searchTable stops when it has read limit series.
func (r *Reader) searchTable(ctx context.Context, s Search, limit int) (m matches, err error) {
	held := 0
	err = r.Series(ctx, s.Having, func(id int64, labels Labels) error {
		if m.read++; m.read >= limit {
			return session.ErrEnough
		}
		if !s.Accepts(labels) {
			return nil
		}
		if held += len(labels); held <= maxHeldBytes {
			m.labels = append(m.labels, bytes.Clone(labels))
		}
		if m.ids = append(m.ids, id); len(m.ids)%pageSeries == 0 {
			return s.Reserve(8 * pageSeries)
		}
		return nil
	})
	return m, err
}

// visitMatches leaves out the ended series among those whose labels were too many to hold.
func (r *Reader) visitMatches(ctx context.Context, s Search, m matches, visit func(int64, Labels) error) error {
	for i, labels := range m.labels {
		if err := visit(m.ids[i], labels); err != nil {
			return err
		}
	}
	return r.ActiveSeries(ctx, m.ids[len(m.labels):], s.From, s.To, visit)
}

// ActiveSeries visits those of some series that have a sample in a range. It sorts ids.
func (r *Reader) ActiveSeries(ctx context.Context, ids []int64, from, to int64, visit func(id int64, labels Labels) error) error {
	slices.Sort(ids)
	for page := range slices.Chunk(ids, pageSeries) {
		newest, err := r.Newest(ctx, page, from, to)
		if err == nil {
			err = r.readSeries(ctx, slices.Sorted(maps.Keys(newest)), visit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Indexed returns the series of a range with their proofs, for a caller that would otherwise read about so
// many series. It returns nil if that is cheaper, or if a policy restricts the role.
func (r *Reader) Indexed(ctx context.Context, from, to int64, series int) (*seriesindex.View, error) {
	if err := r.openIndex(ctx); err != nil || r.index == nil || r.hidesSeries || r.hidesSamples {
		return nil, err
	}
	view, _, err := r.index.View(ctx, timesOf(from, to), series)
	if view == nil {
		r.index.Credit(timesOf(from, to), series)
	}
	return view, err
}

// KnownSeries is Indexed for a range in which r has just found series, and only for asking about those. It
// does no work, and returns nil unless the index has served that search.
func (r *Reader) KnownSeries(from, to int64) *seriesindex.View {
	if r.index == nil || r.hidesSamples {
		return nil
	}
	return r.index.Known(timesOf(from, to))
}

// LastSample is View.LastSample in Unix milliseconds.
func LastSample(view *seriesindex.View, id int64) (at int64, value float64, ok bool) {
	at, value, ok = view.LastSample(id)
	return toMillis(at), value, ok
}
