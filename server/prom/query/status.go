package query

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/dejaq/fasti/server/prom/store"
)

// headSpan is the age up to which a sample makes its series count in status/tsdb. Prometheus counts the
// series of its head block, which is about as long.
const headSpan = 2 * time.Hour

func (r *request) formatQuery() error {
	if text := r.Get("query"); r.checkLength("query", text) {
		expr, err := parser.NewParser(parser.Options{}).ParseExpr(text)
		if err != nil {
			r.fail("query", "%v", err)
		} else if depthOf(expr) > maxPrettyDepth {
			r.data = expr.String()
		} else {
			r.data = expr.Pretty(0)
		}
	}
	return r.err
}

// maxPrettyDepth bounds the nesting of a query that is broken into lines. That takes time in the third
// power of the depth, and cannot be canceled.
const maxPrettyDepth = 64

func depthOf(node parser.Node) (depth int) {
	for _, child := range parser.Children(node) {
		depth = max(depth, depthOf(child))
	}
	return depth + 1
}

// describeSeries answers status/tsdb, which shows the metrics and labels that have the most series.
func (r *request) describeSeries(ctx context.Context) error {
	limit := r.limit()
	if r.Get("limit") == "" {
		limit = 10
	} else if limit == math.MaxInt {
		r.fail("limit", "it must be positive")
	}
	if r.err != nil {
		return r.err
	}
	from, to := r.now.Add(-headSpan).UnixMilli(), r.now.UnixMilli()
	series, pairs, err := r.countPairs(ctx, from, to)
	if err != nil {
		return err
	}
	byMetric, byPair, values, sizes := map[string]int{}, map[string]int{}, map[string]int{}, map[string]int{}
	for l, count := range pairs {
		if l.Name == model.MetricNameLabel {
			byMetric[l.Value] = count
		}
		byPair[l.Name+"="+l.Value] += count
		values[l.Name]++
		sizes[l.Name] += count * (len(l.Name) + len(l.Value))
	}
	r.data = map[string]any{
		"headStats":                   map[string]any{"numSeries": series, "numLabelPairs": len(pairs), "minTime": from, "maxTime": to},
		"seriesCountByMetricName":     greatest(byMetric, limit),
		"labelValueCountByLabelName":  greatest(values, limit),
		"memoryInBytesByLabelName":    greatest(sizes, limit),
		"seriesCountByLabelValuePair": greatest(byPair, limit),
	}
	return nil
}

// countPairs counts the series that have a sample in a range, in all and for each label and value.
func (s *Storage) countPairs(ctx context.Context, from, to int64) (series int, pairs map[labels.Label]int, err error) {
	var ids []int64
	err = s.reader.Find(ctx, store.Search{From: from, To: to, Accepts: acceptor(ctx, nil, nil), Reserve: s.reserve}, func(id int64, _ store.Labels) error {
		ids = append(ids, id)
		return s.reserve(pointBytes)
	})
	if err != nil {
		return 0, nil, err
	}
	pairs = map[labels.Label]int{}
	err = s.reader.ActiveSeries(ctx, ids, from, to, func(_ int64, stored store.Labels) error {
		size := 0
		for name, value := range stored.All() {
			l := labels.Label{Name: string(name), Value: string(value)}
			if pairs[l]++; pairs[l] == 1 {
				size += 3*labelBytes + 2*(len(name)+len(value))
			}
		}
		series++
		return s.reserve(size)
	})
	return series, pairs, err
}

type statistic struct {
	Name  string `json:"name"`
	Value int    `json:"value"`
}

func greatest(counts map[string]int, limit int) []statistic {
	list := make([]statistic, 0, len(counts))
	for name, count := range counts {
		list = append(list, statistic{name, count})
	}
	slices.SortFunc(list, func(a, b statistic) int { return cmp.Or(b.Value-a.Value, strings.Compare(a.Name, b.Name)) })
	return list[:min(limit, len(list))]
}
