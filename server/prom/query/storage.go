package query

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"unsafe"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser/posrange"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/dejaq/fasti/server/prom/readapi"
	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/prom/store"
)

const (
	// maxSeries bounds the series that one selector matches.
	maxSeries = 500_000
	// maxAlternatives is the most values of a matcher such as a=~"x|y" that are looked up one by one.
	maxAlternatives = 64
	// Precompute plans batches of maxBatchSamples, or of 1/batchShare of a smaller memory limit.
	maxBatchSamples, batchShare = 1 << 19, 32
	// These estimate the memory of an element, without its texts.
	seriesBytes, labelBytes, pointBytes = 256, 48, 16
)

// limitError says that a query is too large, so that repeating it is useless.
type limitError string

func (e limitError) Error() string { return string(e) }

// Storage is the storage.Queryable of one request. It is not safe for concurrent use.
type Storage struct {
	reader       *store.Reader
	reserve      func(bytes int) error
	batchSamples int

	// results has the outcome of Precompute for the selector at each position, which is nil if the engine
	// has to do the work.
	results map[posrange.PositionRange]*precomputed
	// selections has the series of the selectors that Precompute has served, and unused has the series that
	// it has found, for the selectors that it leaves to the engine.
	// A selector is known by its first matcher.
	selections map[*labels.Matcher]seriesSet
	unused     map[*labels.Matcher]map[int64]*series
}

// NewStorage returns the storage for a request, whose Reserve is told about the memory that it loads.
func NewStorage(q readapi.Query) *Storage {
	return &Storage{
		reader: q.Reader, reserve: q.Reserve,
		batchSamples: int(min(max(cmp.Or(q.MaxMemory, defaultMaxMemory)/batchShare/pointBytes, 1), maxBatchSamples)),
		results:      map[posrange.PositionRange]*precomputed{},
		selections:   map[*labels.Matcher]seriesSet{}, unused: map[*labels.Matcher]map[int64]*series{},
	}
}

// Querier implements storage.Queryable.
func (s *Storage) Querier(from, to int64) (storage.Querier, error) { return &querier{s, from, to}, nil }

type querier struct {
	*Storage
	from, to int64
}

func (q *querier) Close() error { return nil }

// Select always sorts, because the last digits of a sum depend on the order of the series.
func (q *querier) Select(ctx context.Context, _ bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	if len(matchers) > 0 {
		if set, ok := q.selections[matchers[0]]; ok {
			return &set
		}
	}
	if hints == nil {
		hints = &storage.SelectHints{Start: q.from, End: q.to}
	}
	found, err := q.findSeries(ctx, matchers, hints.Start, hints.End)
	if err == nil && len(found) > 0 {
		if hints.Func == "series" { // Prometheus's convention for a caller that needs no samples
			err = q.keepActive(ctx, found, hints)
		} else {
			err = q.loadSamples(ctx, found, hints.Start, hints.End)
		}
	}
	if err != nil {
		return storage.ErrSeriesSet(err)
	}
	sorted := sortedSeries(found)
	if err := checkHistograms(sorted); err != nil {
		return storage.ErrSeriesSet(err)
	}
	return &seriesSet{rest: sorted}
}

func sortedSeries(found map[int64]*series) []*series {
	return slices.SortedFunc(maps.Values(found), func(a, b *series) int { return labels.Compare(a.labels, b.labels) })
}

// lookups returns sets of labels for the index. Each matching series has one of the sets.
func lookups(matchers []*labels.Matcher) []map[string]string {
	common := map[string]string{}
	for _, m := range matchers {
		if m.Type == labels.MatchEqual && m.Value != "" {
			common[m.Name] = m.Value
		}
	}
	var name string
	var alternatives []string
	for _, m := range matchers {
		if m.Type != labels.MatchRegexp || m.Matches("") || common[m.Name] != "" {
			continue
		}
		if values := m.SetMatches(); len(values) == 1 {
			common[m.Name] = values[0]
		} else if len(values) > 1 && len(values) <= maxAlternatives && (name == "" || m.Name == model.MetricNameLabel) {
			name, alternatives = m.Name, values
		}
	}
	// Filtering the series of one metric is usually cheaper than several lookups.
	if name == "" || common[model.MetricNameLabel] != "" {
		return []map[string]string{common}
	}
	sets := make([]map[string]string, len(alternatives))
	for i, value := range alternatives {
		sets[i] = maps.Clone(common)
		sets[i][name] = value
	}
	return sets
}

// acceptor returns a test for the matchers that the labels in having do not settle. A regular expression can
// be slow, so the test fails at once when ctx has ended. The caller must therefore check ctx afterwards.
func acceptor(ctx context.Context, matchers []*labels.Matcher, having map[string]string) func(store.Labels) bool {
	matchers = slices.DeleteFunc(slices.Clone(matchers), func(m *labels.Matcher) bool {
		return m.Type == labels.MatchEqual && m.Value != "" && having[m.Name] == m.Value
	})
	return func(stored store.Labels) bool {
		for _, m := range matchers {
			value := stored.Get([]byte(m.Name))
			if ctx.Err() != nil || !m.Matches(unsafe.String(unsafe.SliceData(value), len(value))) {
				return false
			}
		}
		return true
	}
}

// findSeries returns the matching series that have a sample in a range, and some that have none.
func (s *Storage) findSeries(ctx context.Context, matchers []*labels.Matcher, from, to int64) (map[int64]*series, error) {
	if len(matchers) > 0 && s.unused[matchers[0]] != nil {
		defer delete(s.unused, matchers[0])
		return s.unused[matchers[0]], nil
	}
	found := map[int64]*series{}
	var decoder labelDecoder
	visit := func(id int64, stored store.Labels) error {
		if len(found) == maxSeries {
			return limitError(fmt.Sprintf("a selector exceeds the limit of %d series", maxSeries))
		}
		found[id] = &series{id: id, labels: decoder.decode(stored)}
		return s.reserve(seriesBytes + labelBytes*len(decoder.pairs) + len(stored))
	}
	for _, having := range lookups(matchers) {
		if err := s.reader.Find(ctx, store.Search{From: from, To: to, Having: having, Accepts: acceptor(ctx, matchers, having), Reserve: s.reserve}, visit); err != nil {
			return nil, err
		}
	}
	return found, context.Cause(ctx)
}

// keepActive removes the series that have no sample in the range.
func (q *querier) keepActive(ctx context.Context, found map[int64]*series, hints *storage.SelectHints) error {
	doubtful := slices.Sorted(maps.Keys(found))
	if view := q.reader.KnownSeries(hints.Start, hints.End); view != nil {
		doubtful = slices.DeleteFunc(doubtful, view.Proves)
	}
	if len(doubtful) == 0 {
		return nil
	}
	newest, err := q.reader.Newest(ctx, doubtful, hints.Start, hints.End)
	for _, id := range doubtful {
		if _, isActive := newest[id]; !isActive {
			delete(found, id)
		}
	}
	return err
}

// loadSamples is keepActive that also reads the samples.
func (s *Storage) loadSamples(ctx context.Context, found map[int64]*series, from, to int64) error {
	err := s.reader.Samples(ctx, slices.Sorted(maps.Keys(found)), from, to, func(run *store.Run) error {
		return s.reserve(found[run.Series].append(run))
	})
	if err != nil {
		return err
	}
	for id, loaded := range found {
		if loaded.sort(); len(loaded.points) == 0 {
			delete(found, id)
		}
	}
	return nil
}

func (q *querier) LabelNames(ctx context.Context, _ *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	names, err := q.distinct(ctx, matchers, "")
	return names, nil, err
}

func (q *querier) LabelValues(ctx context.Context, label string, _ *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	values, err := q.distinct(ctx, matchers, label)
	return values, nil, err
}

// distinct returns the sorted values of a label among the matching series, or their names if label is empty.
func (q *querier) distinct(ctx context.Context, matchers []*labels.Matcher, label string) ([]string, error) {
	hasRange := q.from > -sample.MaxTime || q.to < sample.MaxTime
	if hasRange || len(matchers) > 0 {
		expected := broadSeries
		if lookups(matchers)[0][model.MetricNameLabel] != "" {
			expected = metricSeries
		}
		if view, err := q.reader.Indexed(ctx, q.from, q.to, expected); err != nil {
			return nil, err
		} else if view != nil {
			return q.indexedTexts(ctx, view, matchers, label)
		}
	}
	pick := func(name, value []byte) []byte {
		switch label {
		case "":
			return name
		case string(name):
			return value
		}
		return nil
	}
	texts := map[string]bool{}
	if len(matchers) > 0 {
		set := q.Select(ctx, false, &storage.SelectHints{Start: q.from, End: q.to, Func: "series"}, matchers...)
		for set.Next() {
			set.At().Labels().Range(func(l labels.Label) { texts[string(pick([]byte(l.Name), []byte(l.Value)))] = true })
		}
		delete(texts, "")
		return slices.Sorted(maps.Keys(texts)), set.Err()
	}
	if hasRange {
		return q.activeTexts(ctx, pick)
	}
	err := q.reader.Series(ctx, nil, func(_ int64, stored store.Labels) error {
		for name, value := range stored.All() {
			if text := pick(name, value); len(text) > 0 && !texts[string(text)] {
				texts[string(text)] = true
				if err := q.reserve(labelBytes + 2*len(text)); err != nil {
					return err
				}
			}
		}
		return nil
	})
	return slices.Sorted(maps.Keys(texts)), err
}
