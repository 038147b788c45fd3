package vitals

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/server/service/stats"
)

// steadyLoad has 90 statements of 0.8 ms, 10 of 80 ms and 3 errors between any two readings.
func steadyLoad() Sources {
	var n uint64
	return Sources{
		Disk: func() (uint64, uint64) { return 30, 100 },
		Statements: func() stats.Totals {
			n++
			t := stats.Totals{Errors: map[string]uint64{"42": n, "23": 2 * n}}
			t.Kinds[stats.Select] = stats.KindTotals{Count: 90 * n, Time: time.Duration(n) * 72 * time.Millisecond, Buckets: [stats.NumBuckets]uint64{5: 90 * n}}
			t.Kinds[stats.Insert] = stats.KindTotals{Count: 10 * n, Time: time.Duration(n) * 800 * time.Millisecond, Buckets: [stats.NumBuckets]uint64{11: 10 * n}}
			return t
		},
	}
}

// After two hours on a simulated clock, the history has the last hour, at round times, and each
// sample describes only its own period.
func TestKeepsTheLastHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		midnight := time.Now()
		time.Sleep(3 * time.Second)
		var h History
		defer background.New(nil, nil).Start(t.Context(), h.Job(steadyLoad()))()
		time.Sleep(2 * time.Hour)
		samples := h.Samples()
		require.Len(t, samples, 360)
		for i, s := range samples {
			require.Equal(t, time.Hour+time.Duration(i+1)*interval, s.Time.Sub(midnight))
			require.Greater(t, s.Memory, uint64(1<<20))
			require.Equal(t, Sample{
				Time: s.Time, Elapsed: interval, Statements: 100, Errors: 3, Mean: 8720 * time.Microsecond, P99: 95 * time.Millisecond,
				CPU: s.CPU, Memory: s.Memory, DiskFree: 30, DiskSize: 100,
			}, s)
		}
	})
}

// A clock that is set back leaves no duplicate and no sample from the future.
func TestClockSetBack(t *testing.T) {
	var h History
	for _, second := range []int64{10, 20, 30, 20} {
		h.add(Sample{Time: time.Unix(second, 0)})
	}
	require.Equal(t, []Sample{{Time: time.Unix(10, 0)}, {Time: time.Unix(20, 0)}}, h.Samples())
}

// The percentile is defined without statements, for a single one, and beyond the last bucket.
func TestFewStatements(t *testing.T) {
	for want, ended := range map[time.Duration]stats.KindTotals{
		0:                     {},
		60 * time.Millisecond: {Count: 1, Time: 60 * time.Millisecond, Buckets: [stats.NumBuckets]uint64{11: 1}},
		time.Minute:           {Count: 1, Time: time.Hour},
	} {
		r := reading{cpu: 5 * time.Second}
		r.totals.Kinds[stats.Copy] = ended
		s := r.since(&reading{cpu: 3 * time.Second})
		require.Equal(t, []time.Duration{want, ended.Time, 2 * time.Second}, []time.Duration{s.P99, s.Mean, s.CPU})
	}
}

// BenchmarkSample measures what an idle node does in each interval.
func BenchmarkSample(b *testing.B) {
	var h History
	from := steadyLoad()
	last := from.read()
	for b.Loop() {
		next := from.read()
		next.at = last.at.Add(interval)
		h.add(next.since(last))
		last = next
	}
}
