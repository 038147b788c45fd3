package seriesindex

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
)

// Work is counted in samples that an update reads, each of which takes some nanoseconds.
const (
	// lookupWork is that of a search in the gin index, and seriesWork that of each series that it finds.
	lookupWork, seriesWork = 20_000, 250
	// Following a window's changes is taken to serve burst queries, because panels and rules come in groups.
	// Adding times serves reuse queries, because the next write does not outdate that work.
	burst, reuse = 4, 16
	// maxSharedWork bounds the delay that a query takes on for the sake of others.
	maxSharedWork = 500_000
	// An update gives up when it has read overrun times the expected samples, and at least minRows.
	overrun, minRows = 4, 10_000_000
	// assumedSeries have a sample in each usualInterval, until an update has shown otherwise.
	assumedSeries, usualInterval = 20_000, minute / 4
	// patientSeries is from how many series on a selector waits for another query's update.
	patientSeries = 2000
	// refuseFor is how long a range that has had too many series is not tried again.
	refuseFor = 2 * time.Minute
	// yieldFor is the same for a range whose memory other work has held.
	yieldFor = 10 * time.Second
)

// Never is the threshold of a range that cannot be indexed.
const Never = math.MaxInt

// Index serves all databases of a node. It is safe for concurrent use.
type Index struct {
	mu           sync.Mutex
	windows      map[windowKey]*window
	bytes, limit int64
	// node has been charged for bytes.
	node *op.Account
}

// New returns an empty index that takes at most limit bytes, and only as many as node can spare. node may be nil.
func New(limit int64, node *op.Account) *Index {
	return &Index{windows: map[windowKey]*window{}, limit: limit, node: node}
}

// Bytes returns the memory that the index takes.
func (x *Index) Bytes() int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.bytes
}

// Snapshot is one query's use of an Index. It is not safe for concurrent use.
type Snapshot struct {
	Index  *Index
	Source Source
	// Postpone asks for a call of View with these arguments in the background.
	Postpone func(r Range, series int)
	// current has the versions that are known to serve the snapshot.
	current []*version
}

// Credit reports that a selector has done without the index, and has read so many series.
func (s *Snapshot) Credit(r Range, series int) {
	s.Index.mu.Lock()
	defer s.Index.mu.Unlock()
	key, work := keyOf(s.Source.Tables(), r), lookupWork+seriesWork*float64(series)
	if key.width > narrowestWindow {
		work /= widthFactor // such a query spends its time on samples, and would hardly notice the index
	}
	s.Index.window(key).credit += work
}

// Known returns the series of a range if an earlier call of View has covered it, or else nil.
func (s *Snapshot) Known(r Range) *View {
	for _, v := range s.current {
		if v.covered.covers(r) {
			return &View{version: v, times: r}
		}
	}
	return nil
}

// View returns the series of a range. The caller would otherwise have to read at least so many series. If
// that is cheaper than updating the index, View returns nil and a greater number, from which on it is not.
func (s *Snapshot) View(ctx context.Context, r Range, series int) (_ *View, threshold int, err error) {
	if view := s.Known(r); view != nil {
		return view, 0, nil
	}
	// An attempt fails if another query is updating the window, or if it learns something about the window.
	const attempts = 16
	for range attempts {
		v, threshold, err := s.attempt(ctx, r, series)
		if v != nil {
			s.current = append(s.current[max(0, len(s.current)-maxVersions):], v)
			return &View{version: v, times: r}, 0, nil
		}
		if threshold > series || err != nil {
			return nil, threshold, err
		}
	}
	return nil, Never, nil
}

func (s *Snapshot) attempt(ctx context.Context, r Range, series int) (_ *version, threshold int, err error) {
	x := s.Index
	x.mu.Lock()
	w := x.window(keyOf(s.Source.Tables(), r))
	w.asked = r
	state, base := *w, w.baseFor(s.Source.Timestamp(), r)
	x.mu.Unlock()
	if state.usedAt.Before(state.refusedUntil) && r.length() >= state.refusedLength {
		return nil, Never, nil
	}
	u, err := planUpdate(ctx, s.Source, base, Range{roundDown(r.First, minute), roundDown(r.Last, reach) + reach})
	if err != nil {
		return nil, 0, err
	}
	price, work := state.estimate(u)
	if threshold = seriesFor(price - state.credit); work > maxSharedWork && seriesFor(price) > series {
		// The query does not repay the update alone, and should not wait for it.
		if threshold <= series && len(w.updating) == 0 {
			x.mu.Lock()
			w.credit = 0
			x.mu.Unlock()
			s.Postpone(r, seriesFor(overrun*price))
		}
		threshold = seriesFor(price)
	}
	if threshold > series {
		return nil, threshold, nil
	}
	if err := u.findChangedSeries(ctx); err != nil {
		return nil, 0, err
	}
	if u.isNeedless() {
		return base, 0, nil
	}
	select {
	case w.updating <- struct{}{}:
		defer func() { <-w.updating }()
		v, err := x.apply(ctx, w, u, r)
		return v, 0, err
	default:
	}
	if series < patientSeries {
		return nil, patientSeries, nil
	}
	select {
	case w.updating <- struct{}{}:
		<-w.updating
		return nil, 0, nil // the other query has probably done the work
	case <-ctx.Done():
		return nil, 0, context.Cause(ctx)
	}
}

// scrapesIn estimates the samples that one series has in some ranges.
func scrapesIn(ranges []Range) (scrapes float64) {
	for _, r := range ranges {
		scrapes += 0.5 + float64(r.length())/float64(usualInterval)
	}
	return scrapes
}

// seriesFor returns how many series a search in the gin index finds with so much work.
func seriesFor(work float64) int {
	return int(min(max((work-lookupWork)/seriesWork, 0), math.MaxInt32))
}

// estimate returns the work of an update, and as its price the savings that justify it.
func (w *window) estimate(u *update) (price, work float64) {
	following, adding := w.series*scrapesIn(u.changed), w.series*scrapesIn(u.added)
	if u.base == w.blank && adding > 0 {
		adding += w.series * seriesWork
	}
	return following/burst + adding/reuse, following + adding
}

// apply runs an update for the range r, and adds its version to the window. It returns nil if the update
// has given up. The caller holds w.updating.
func (x *Index) apply(ctx context.Context, w *window, u *update, r Range) (*version, error) {
	scrapes := scrapesIn(u.changed) + scrapesIn(u.added)
	x.mu.Lock()
	wasReset, wasEmpty := w.blank.dictionary != u.base.dictionary, len(w.versions) == 0
	u.maxRows = int64(min(max(overrun*w.series*scrapes, minRows), math.MaxInt64/2))
	x.mu.Unlock()
	if wasReset {
		return nil, nil
	}
	u.witnessBefore = r.Last - min(r.length()/2, 5*minute)
	u.grow = func(size int64) error { return x.grow(w, size) }
	err := u.run(ctx)

	x.mu.Lock()
	defer x.mu.Unlock()
	x.shrink(w, u.base.dictionary.bytes)
	switch {
	case err == nil:
		w.versions = append(slices.Delete(w.versions, 0, max(0, len(w.versions)+1-maxVersions)), u.next)
		w.series, w.credit = float64(len(u.next.ids)), 0
		return u.next, nil
	case errors.Is(err, errTooSlow):
		w.series = float64(u.rows) / scrapes
	case errors.Is(err, errNodeIsFull):
		w.refusedLength, w.refusedUntil, w.credit = 0, time.Now().Add(yieldFor), 0
		x.reset(w)
	case errors.Is(err, errTooLarge) && wasEmpty:
		w.refusedLength, w.refusedUntil, w.credit = r.length(), time.Now().Add(refuseFor), 0
		x.reset(w)
	case errors.Is(err, errTooLarge), errors.Is(err, errRelabeled):
		x.reset(w) // the range may fit without those of earlier queries
	default:
		return nil, err
	}
	return nil, nil
}
