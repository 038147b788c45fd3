package sample

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/server/prom/sample/sampletest"
)

// send passes a histogram through remote write, and returns what would be stored or why it is not.
func send(t require.TestingT, h *Histogram) (*Histogram, string) {
	var b Batch
	require.NoError(t, b.DecodeWrite1([]byte(sampletest.HistogramSeries(string(h.encode()), NameLabel, "h"))))
	if b.Rejected > 0 {
		return nil, b.Reasons[0]
	}
	stored, err := DecodeHistogram(b.Histogram(b.Samples[0]))
	require.NoError(t, err)
	return stored, ""
}

// Random histograms arrive unchanged. Those of a finer schema keep their counts in the merged buckets.
func TestHistogramRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := &Histogram{Schema: rapid.Int32Range(minSchema, 12).Draw(t, "schema"), Sum: rapid.Float64().Draw(t, "sum"), IsGauge: rapid.Bool().Draw(t, "gauge")}
		unit, want := rapid.SampledFrom([]float64{1, 0.25}).Draw(t, "unit"), map[int64]float64{}
		for offset := rapid.Int32Range(-99, 99).Draw(t, "first"); rapid.IntRange(0, 3).Draw(t, "more") > 0; offset = 3 {
			h.Negative.Spans = append(h.Negative.Spans, Span{offset, 2})
			for range 2 {
				count := unit * float64(rapid.IntRange(1, 1000).Draw(t, "count"))
				h.Negative.Counts, h.Count = append(h.Negative.Counts, count), h.Count+count
			}
		}
		stored, _ := send(t, h)
		if h.Schema <= maxSchema {
			require.Equal(t, h, stored)
		}
		for index, count := range h.Negative.all {
			want[int64(math.Ceil(float64(index)/math.Exp2(float64(h.Schema-stored.Schema))))] += count
		}
		for index, count := range stored.Negative.all {
			require.InDelta(t, want[index], count, 0)
			delete(want, index)
		}
		require.Empty(t, want)
	})
}

// A histogram that Prometheus's engine could not compute with is rejected.
func TestInvalidHistograms(t *testing.T) {
	one := Buckets{[]Span{{0, 1}}, []float64{1}}
	for reason, h := range map[string]*Histogram{
		"schema 53":       {Schema: 53},
		"its count is 2":  {Count: 2, Positive: one},
		"need 2 buckets":  {Count: 1, Positive: Buckets{[]Span{{0, 2}}, []float64{1}}},
		"negative count":  {Positive: Buckets{[]Span{{0, 2}}, []float64{1, -1}}},
		"out of range":    {Count: 1, Schema: customSchema, Positive: Buckets{[]Span{{1, 1}}, []float64{1}}},
		"do not increase": {Schema: customSchema, CustomBounds: []float64{2, 1}},
		"limit of 65536":  {Positive: Buckets{[]Span{{0, MaxBuckets + 1}}, make([]float64, MaxBuckets+1)}},
	} {
		_, got := send(t, h)
		require.Contains(t, got, reason)
	}
}

// FuzzHistogram checks that whatever is accepted can be read again, and has one stored form.
func FuzzHistogram(f *testing.F) {
	f.Add((&Histogram{Count: 1, Schema: 9, Positive: Buckets{[]Span{{-3, 1}}, []float64{1}}}).encode())
	f.Add((&Histogram{Count: 0.5, Schema: customSchema, CustomBounds: []float64{1}}).encode())
	f.Fuzz(func(t *testing.T, message []byte) {
		var b Batch
		if b.DecodeWrite1([]byte(sampletest.HistogramSeries(string(message), NameLabel, "h"))) != nil || len(b.histograms) == 0 {
			return
		}
		stored, err := DecodeHistogram(b.histograms[0])
		require.NoError(t, err)
		require.Equal(t, b.histograms[0], stored.encode())
	})
}
