package promql

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/prom/sample/sampletest"
)

// TestGeneratedHistograms is TestGenerated for sums of native histograms whose buckets come and go.
func TestGeneratedHistograms(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	changed, answered := compareGenerated(t, r, randomHistograms(t, r), 500, func() string {
		sum := fmt.Sprintf("sum %s (%s(%s[%s]%s))", pick(r, "", "by (zone)", "without (zone)"), pick(r, "rate", "increase"),
			pick(r, "exponential", "exponential", "custom", "odd", `odd{host="0"}`), pick(r, "40s", "5m", "30m"), pick(r, "", "", " offset 7m", " @ 4000"))
		return fmt.Sprintf(pick(r, "%s", "%s", "histogram_quantile(0.9, %s)", "histogram_count(%s)", "histogram_avg(%s * 2)", "sum_over_time(%s[3m:20s])"), sum)
	})
	require.Greater(t, changed, 100)
	require.Greater(t, answered, 400)
}

// randomHistograms is like randomSamples. The metric odd also has numbers, gauges and changing bounds.
func randomHistograms(t *testing.T, r *rand.Rand) (bodies [2][]byte) {
	for _, metric := range []string{"exponential", "custom", "odd"} {
		for host := range 4 {
			labels := []string{"__name__", metric, "host", fmt.Sprint(host), "zone", fmt.Sprint(host % 2)}
			h := emptyHistogram(r, metric)
			for at := r.Int64N(600_000); at < generatedSeconds*1000; at += 30_000 {
				if r.IntN(40) == 0 {
					h = emptyHistogram(r, metric)
				}
				count, side := r.Float64(), pick(r, h.PositiveBuckets, h.NegativeBuckets)
				if h.Count, h.Sum = h.Count+count, h.Sum+r.NormFloat64(); len(side) > 0 {
					side[r.IntN(len(side))] += count
				}
				if !h.UsesCustomBuckets() {
					h.ZeroCount, h.Count = h.ZeroCount+1, h.Count+1
				}
				message := prompb.FromFloatHistogram(at, h.Copy().Compact(0))
				encoded, err := message.Marshal()
				require.NoError(t, err)
				series, body := sampletest.HistogramSeries(string(encoded), labels...), &bodies[pick(r, 0, 0, 0, 1)]
				if kind := r.IntN(100); kind < 2 {
					series = sampletest.Series(at, math.Float64frombits(value.StaleNaN), labels...)
					at += r.Int64N(600_000)
				} else if kind == 2 && metric == "odd" {
					series = sampletest.Series(at, 1, labels...)
				}
				*body = append(*body, series...)
			}
		}
	}
	return bodies
}

func emptyHistogram(r *rand.Rand, metric string) *histogram.FloatHistogram {
	h := &histogram.FloatHistogram{PositiveSpans: []histogram.Span{{Length: 3}}, PositiveBuckets: make([]float64, 3)}
	if metric == "exponential" || metric == "odd" && r.IntN(5) == 0 {
		h.Schema, h.ZeroThreshold = r.Int32N(2), pick(r, 0.001, 0.001, 1)
		h.NegativeSpans, h.NegativeBuckets = []histogram.Span{{Offset: r.Int32N(3), Length: 2}}, make([]float64, 2)
		return h
	}
	if h.Schema, h.CustomValues = histogram.CustomBucketsSchema, []float64{1, 5}; metric == "odd" {
		h.CustomValues[1], h.CounterResetHint = pick(r, 5.0, 5, 6), pick(r, 0, 0, 0, 0, histogram.GaugeType)
	}
	return h
}
