package summary

import (
	"cmp"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/meta/types"
)

// drawPoints draws points in the order of time. Some times repeat.
func drawPoints(t *rapid.T) []Point {
	points := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Point {
		return Point{8e14 + rapid.Int64Range(0, 60).Draw(t, "time")*1e6, float64(rapid.IntRange(-5, 20).Draw(t, "value"))}
	}), 1, 40).Draw(t, "points")
	slices.SortStableFunc(points, func(a, b Point) int { return cmp.Compare(a.Time, b.Time) })
	return points
}

// mergeTree splits the items at random places, and merges the parts' states in either order.
func mergeTree[T any, S State](t *rapid.T, items []T, leaf func([]T) S) S {
	if len(items) < 2 || rapid.IntRange(0, 4).Draw(t, "leaf") == 0 {
		return leaf(items)
	}
	at := rapid.IntRange(0, len(items)).Draw(t, "split")
	a, b := mergeTree(t, items[:at], leaf), mergeTree(t, items[at:], leaf)
	if rapid.Bool().Draw(t, "swap") {
		a, b = b, a
	}
	require.NoError(t, a.MergeState(b.AppendState(nil)))
	return a
}

func result(t require.TestingT, s State) []byte {
	b, err := s.AppendResult(nil)
	require.NoError(t, err)
	return b
}

func requireClose(t *rapid.T, want, got []float64) {
	for i := range want {
		require.InDelta(t, want[i], got[i], 1e-5*max(1, math.Abs(want[i])), "field %d", i)
	}
}

// A series has the same summary however its points are split among states, and in a rollup.
func TestSeriesSplits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		kind, points := Kind(rapid.IntRange(int(Counter), int(Linear)).Draw(t, "kind")), drawPoints(t)
		run := func(points []Point) *Run {
			r := new(Run)
			for _, p := range points {
				r.Add(kind, p)
			}
			return r
		}
		buffer := func(points []Point) *Buffer {
			b := new(Buffer)
			for _, p := range points {
				b.Add(kind, p)
			}
			return b
		}
		chain := func(points []Point) *Chain {
			c := new(Chain)
			if len(points) > 0 {
				require.NoError(t, c.Add(result(t, run(points))))
			}
			return c
		}
		distinct := slices.Clone(points)
		slices.SortFunc(distinct, func(a, b Point) int { return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Value, b.Value)) })
		distinct = slices.CompactFunc(distinct, func(a, b Point) bool { return a.Time == b.Time })
		var plain Series
		for _, p := range distinct {
			plain.add(kind, p)
		}
		want, err := DecodeSeries(plain.Append(nil))
		require.NoError(t, err)
		shuffled := rapid.Permutation(points).Draw(t, "shuffled")
		for _, state := range []State{mergeTree(t, points, run), mergeTree(t, shuffled, buffer), mergeTree(t, distinct, chain)} {
			got, err := DecodeSeries(result(t, state))
			require.NoError(t, err)
			sums := func(l Line) []float64 { return []float64{l.MeanX - 8e8, l.MeanY, l.Sxx / 1e3, l.Syy, l.Sxy / 1e3} }
			requireClose(t, sums(want.Line), sums(got.Line))
			got.Line = want.Line // the other fields are exact for these points
			require.Equal(t, want, got)
		}
	})
}

// The merged moments equal their definitions, also for values far from zero.
func TestStatsSplits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		points := rapid.Permutation(drawPoints(t)).Draw(t, "shuffled")
		x := func(p Point) float64 { return float64(p.Time/1e6-8e8) + 1e6 }
		got, err := DecodeStats(result(t, mergeTree(t, points, func(points []Point) *StatsState {
			s := new(StatsState)
			for _, p := range points {
				s.AddPair(p.Value, x(p))
			}
			return s
		})))
		require.NoError(t, err)
		require.EqualValues(t, len(points), got.N)
		var sumX, sumY, m2, m3, m4, sxy float64
		for _, p := range points {
			sumX, sumY = sumX+x(p), sumY+p.Value
		}
		for _, p := range points {
			d := x(p) - sumX/float64(got.N)
			m2, m3, m4, sxy = m2+d*d, m3+d*d*d, m4+d*d*d*d, sxy+d*(p.Value-sumY/float64(got.N))
		}
		requireClose(t, []float64{sumX, sumY, m2, m3 / 100, m4, sxy}, []float64{got.X.Sum, got.Y.Sum, got.X.M2, got.X.M3 / 100, got.X.M4, got.Sxy})
	})
}

// A state that got a point inside its time range fails, and so does every state that it is merged into.
func TestOverlapIsAnError(t *testing.T) {
	var r, merged Run
	for _, time := range []int64{1, 3, 2} {
		r.Add(Gauge, Point{Time: time})
	}
	require.NoError(t, merged.MergeState(r.AppendState(nil)))
	_, err := merged.AppendResult(nil)
	require.ErrorContains(t, err, "overlap")
}

// checkInput checks that input is either refused or encodes back to itself, and that the rollup of
// valid input with a later point is valid.
func checkInput(t require.TestingT, b []byte) {
	for _, state := range []State{new(Run), new(Chain), new(Buffer), new(StatsState)} {
		if state.MergeState(b) == nil {
			_, _ = state.AppendResult(nil) // may fail, but must not panic
		}
	}
	if s, err := DecodeStats(b); err == nil {
		require.Equal(t, b, s.Append(nil))
		o := s
		s.Merge(&o)
		require.True(t, Valid(s.Kind.Type(), s.Append(nil)))
	}
	if s, err := DecodeSeries(b); err == nil {
		require.Equal(t, b, s.Append(nil))
		if s.Last.Time < endTime-1 && s.N < maxCount {
			s.add(s.Kind, Point{s.Last.Time + 1, 1})
		}
		require.True(t, Valid(s.Kind.Type(), s.Append(nil)))
	}
}

func samples() (all [][]byte) {
	for kind := Counter; kind <= Linear; kind++ {
		var s Series
		for i, v := range []float64{3, 5, 1} {
			s.add(kind, Point{int64(i), v})
		}
		all = append(all, s.Append(nil))
	}
	var one, two StatsState
	one.Add(1)
	two.AddPair(1, 2)
	return append(all, one.AppendState(nil), two.AppendState(nil))
}

func TestDamagedInput(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := rapid.SampledFrom(samples()).Draw(t, "summary")
		typ := Kind(b[1]).Type()
		for _, other := range types.Summaries() {
			require.Equal(t, other.ID == typ, Valid(other.ID, b))
		}
		at := rapid.IntRange(0, len(b)-1).Draw(t, "at")
		require.False(t, Valid(typ, b[:at]))
		require.False(t, Valid(typ, append(slices.Clone(b), 0)))
		require.False(t, Valid(typ, append([]byte{version + 1}, b[1:]...)))
		b[at] = rapid.Byte().Draw(t, "byte")
		checkInput(t, b)
	})
}

func FuzzDecode(f *testing.F) {
	for _, b := range samples() {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) { checkInput(t, b) })
}
