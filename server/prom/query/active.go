package query

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/dejaq/fasti/server/prom/store"
)

// pageSeries is how many series activeTexts examines at a time.
const pageSeries = 10_000

// activeTexts returns what pick returns for the labels of all series that have a sample in the time range.
// One such series is enough for a text, so most series need no search for their samples.
func (q *querier) activeTexts(ctx context.Context, pick func(name, value []byte) []byte) ([]string, error) {
	active, pageBytes := map[string]bool{}, 0
	// New series come first, because most ranges are recent.
	for last, seen := int64(math.MaxInt64), pageSeries; seen == pageSeries; {
		// holders has the series of the page for each text that is not known to be active.
		holders, size := map[string][]int64{}, 0
		seen = 0
		err := q.reader.SeriesPage(ctx, last, pageSeries, func(id int64, stored store.Labels) error {
			last, seen = id-1, seen+1
			for name, value := range stored.All() {
				if text := pick(name, value); len(text) > 0 && !active[string(text)] {
					holders[string(text)], size = append(holders[string(text)], id), size+labelBytes+len(text)
				}
			}
			grown := max(0, size-pageBytes)
			pageBytes += grown
			return q.reserve(grown)
		})
		// The first search tries one series for each text, and the second all that could still matter.
		for _, tried := range []int{1, pageSeries} {
			if err == nil {
				err = q.confirmActive(ctx, holders, tried, active)
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return slices.Sorted(maps.Keys(active)), nil
}

// confirmActive searches the samples of the first holders of each text, and moves the texts that it
// confirms to active. It removes the series that it has searched from holders.
func (q *querier) confirmActive(ctx context.Context, holders map[string][]int64, tried int, active map[string]bool) error {
	var ids []int64
	for _, series := range holders {
		ids = append(ids, series[:min(tried, len(series))]...)
	}
	if len(ids) == 0 {
		return nil
	}
	slices.Sort(ids)
	newest, err := q.reader.Newest(ctx, slices.Compact(ids), q.from, q.to)
	if err != nil {
		return err
	}
	for text, series := range holders {
		holders[text] = series[min(tried, len(series)):]
		if slices.ContainsFunc(series, func(id int64) bool { _, ok := newest[id]; return ok }) {
			active[text] = true
			delete(holders, text)
			if err := q.reserve(labelBytes + 2*len(text)); err != nil {
				return err
			}
		}
	}
	return nil
}
