package query

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/dejaq/fasti/server/prom/seriesindex"
	"github.com/dejaq/fasti/server/prom/store"
)

// A listing is assumed to take as long as reading metricSeries if it names a metric, and else broadSeries.
const metricSeries, broadSeries = 500, 20_000

// indexedTexts is distinct through the index of live series. One series with a sample is enough for a text,
// and mostly the index can prove that the first has one.
func (q *querier) indexedTexts(ctx context.Context, view *seriesindex.View, matchers []*labels.Matcher, label string) (_ []string, err error) {
	active := map[string]bool{}
	var accepts func(store.Labels) bool
	for _, tried := range []int{1, math.MaxInt} {
		holders := map[string][]int64{}
		visit := func(text string, s seriesindex.Series) bool {
			switch {
			case text == "" || active[text] || err != nil:
				return false
			case !accepts(s.Labels):
				return true
			case s.IsProven:
				active[text], err = true, q.reserve(labelBytes+2*len(text))
				delete(holders, text)
				return false
			}
			holders[text], err = append(holders[text], s.ID), q.reserve(labelBytes)
			return len(holders[text]) < tried
		}
		for _, having := range lookups(matchers) {
			accepts = acceptor(ctx, matchers, having)
			view.EachText(having, label, visit)
		}
		if err = cmp.Or(err, context.Cause(ctx)); err == nil {
			err = q.confirmActive(ctx, holders, tried, active)
		}
		if err != nil || len(holders) == 0 {
			break
		}
	}
	return slices.Sorted(maps.Keys(active)), err
}
