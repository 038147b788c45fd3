package vector_test

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/vector/vectortest"
)

var allKinds = []vector.Kind{vector.Bool, vector.Int32, vector.Int64, vector.Float64, vector.Word128, vector.Bytes, vector.Bytes, vector.Bytes}

// randomRows makes n rows of allKinds, with few distinct values and some NULLs. The last
// column has numerics, mostly of one scale.
func randomRows(r *rand.Rand, n int) [][]vector.Datum {
	rows := make([][]vector.Datum, n)
	scale, mixed := r.IntN(4), r.IntN(4) == 0
	for i := range rows {
		k := r.IntN(9)
		if mixed {
			scale = r.IntN(4)
		}
		rows[i] = []vector.Datum{
			vector.BoolDatum(k%2 == 0), vector.IntDatum(int64(k) - 4), vector.IntDatum(r.Int64()), vector.FloatDatum(float64(k) / 4),
			vector.WordDatum([2]uint64{uint64(k), r.Uint64()}), vector.StringDatum(strings.Repeat("ab", k)), vector.StringDatum("k"),
			vector.StringDatum(string(decimal.EncodeInt64(nil, r.Int64()>>r.IntN(64), scale))),
		}
		for c := range rows[i] {
			if c > 0 && r.IntN(4) == 0 {
				rows[i][c] = vector.NullDatum
			}
		}
	}
	return rows
}

// What is appended in any mixture of forms, with or without a selection, comes
// out again, whole and in windows, and keeps the invariants.
func TestBuilderKeepsRows(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	b := vector.NewBuilder(allKinds...)
	for round := range 60 {
		b.Reset()
		var want [][]vector.Datum
		for range 1 + r.IntN(5) {
			rows := randomRows(r, 1+r.IntN(150))
			for i := range rows {
				if round%5 == 0 { // constant columns
					rows[i] = rows[0]
				}
			}
			batch := vectortest.Mix(r, vectortest.Batch(allKinds, rows))
			require.NoError(t, vector.Verify(batch))
			if r.IntN(3) > 0 {
				want = append(want, rows...)
				require.NoError(t, b.Append(batch))
			} else {
				pick := make([]uint32, r.IntN(20))
				all := vectortest.Rows(&vector.Batch{Len: batch.Len, Cols: batch.Cols})
				for i := range pick {
					pick[i] = uint32(r.IntN(batch.Len))
					want = append(want, all[pick[i]])
				}
				require.NoError(t, b.AppendRows(batch.Cols, pick))
			}
		}
		if len(want) == 0 {
			continue
		}
		require.NoError(t, vector.Verify(b.Batch()), "round %d", round)
		require.Equal(t, vectortest.Text(want), vectortest.Text(vectortest.Rows(b.Batch())), "round %d", round)

		var w vector.Window
		for from := 0; from < len(want); {
			to := min(from+1+r.IntN(100), len(want))
			part := w.Slice(b.Columns(), from, to)
			require.NoError(t, vector.Verify(part))
			require.Equal(t, vectortest.Text(want[from:to]), vectortest.Text(vectortest.Rows(part)))
			from = to
		}
	}
}

// A Scratch gives what row-by-row access gives: gathered with rows that are
// none, selected, and flattened.
func TestScratchMatchesRows(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	var w vector.Window
	scratch := make([]vector.Scratch, len(allKinds))
	for range 60 {
		rows := randomRows(r, 1+r.IntN(200))
		b := vectortest.Mix(r, vectortest.Batch(allKinds, rows))
		all := vectortest.Rows(&vector.Batch{Len: b.Len, Cols: b.Cols})

		pick := make([]uint32, 1+r.IntN(100))
		want := make([][]vector.Datum, len(pick))
		none := make([]vector.Datum, len(allKinds))
		for i := range none {
			none[i] = vector.NullDatum
		}
		outer := r.IntN(2) == 0
		for i := range pick {
			pick[i] = uint32(r.IntN(b.Len))
			want[i] = all[pick[i]]
			if outer && r.IntN(3) == 0 {
				pick[i], want[i] = vector.NoRow, none
			}
		}
		got := w.Gather(b.Cols, pick)
		require.NoError(t, vector.Verify(got))
		require.Equal(t, vectortest.Text(want), vectortest.Text(vectortest.Rows(got)))

		if b.Sel != nil {
			got = w.Select(b, b.Sel)
			require.NoError(t, vector.Verify(got))
			require.Equal(t, vectortest.Text(rows), vectortest.Text(vectortest.Rows(got)))
		}
		for i, v := range b.Cols {
			f := scratch[i].Flatten(v, vector.Rows{N: v.Len})
			require.Equal(t, vector.Flat, f.Form)
			for k := range b.Len {
				require.True(t, vectortest.Same(vector.At(v, k), vector.At(f, k)))
			}
			require.NoError(t, vector.Verify(&vector.Batch{Len: b.Len, Cols: []*vector.Vector{f}}))
		}
	}
}

// Goal: Form Scaled holds what its bytes say, for every length of a coefficient, and refuses
// what it cannot hold. Method: numerics there and back, as values, dictionary and selection.
func TestScaled(t *testing.T) {
	of := func(ds ...string) *vector.Vector {
		b := vector.NewBuilder(vector.Bytes)
		for _, s := range ds {
			d := vector.NullDatum
			if s != "" {
				x, err := decimal.Parse(s)
				require.NoError(t, err)
				d = vector.StringDatum(string(x.Encode(nil)))
			}
			require.NoError(t, b.AppendDatums([]vector.Datum{d}))
		}
		return b.Columns()[0]
	}
	for _, c := range []struct {
		values []string
		want   []int64 // nil: refused
	}{
		{[]string{"1.10", "", "-0.05", "0.00"}, []int64{110, 0, -5, 0}},
		{[]string{"127", "128", "-128", "-129", "32767", "32768", "-1"}, []int64{127, 128, -128, -129, 32767, 32768, -1}},
		{[]string{"9223372036854775807", "-9223372036854775808"}, []int64{math.MaxInt64, math.MinInt64}},
		{[]string{"", ""}, []int64{0, 0}},
		{[]string{"9223372036854775808"}, nil},
		{[]string{"1.1", "1.10"}, nil},
		{[]string{"1", "NaN"}, nil},
		{[]string{"Infinity"}, nil},
	} {
		v := of(c.values...)
		rows := vector.Rows{N: v.Len}
		var s, back vector.Scratch
		got := s.Scale(v, rows)
		if c.want == nil {
			require.Nil(t, got, "%v", c.values)
			require.NotNil(t, s.Scale(v, vector.Rows{N: v.Len, Sel: []uint16{}}), "rows that do not count")
			continue
		}
		require.Equal(t, c.want, got.I64, "%v", c.values)
		require.NoError(t, vector.Verify(&vector.Batch{Len: v.Len, Cols: []*vector.Vector{got}}))
		flat := back.Flatten(got, rows)
		for i := range v.Len {
			require.Equal(t, vector.At(v, i), vector.At(got, i))
			require.Equal(t, vector.At(v, i), vector.At(flat, i))
		}
	}
}

// Floats stay integers in a Builder while all have one scale.
func TestBuilderOfScaledFloats(t *testing.T) {
	scaled := func(exp uint8, ints ...int64) *vector.Batch {
		return &vector.Batch{Len: len(ints), Cols: []*vector.Vector{{Kind: vector.Float64, Form: vector.Scaled, Exp: exp, Len: len(ints), I64: ints}}}
	}
	b := vector.RecycledBuilder(vector.Float64)
	defer b.Recycle()
	require.NoError(t, b.Append(scaled(2, 7, -110)))
	require.NoError(t, b.AppendRows(scaled(2, 1, 2).Cols, []uint32{1}))
	require.Equal(t, scaled(2, 7, -110, 2).Cols, b.Columns())
	require.NoError(t, b.Append(scaled(1, 3)))
	require.NoError(t, b.Append(scaled(2, 3)))
	require.Equal(t, vector.Flat, b.Columns()[0].Form)
	require.Equal(t, []float64{0.07, -1.1, 0.02, 0.3, 0.03}, b.Columns()[0].F64)
}

// Text beyond what a span can address is refused, not wrapped around. The
// vector claims a huge span without having the bytes.
func TestBuilderTooLarge(t *testing.T) {
	v := &vector.Vector{Kind: vector.Bytes, Len: 2, Spans: []vector.Span{{0, math.MaxUint32}, {0, 1}}}
	err := vector.NewBuilder(vector.Bytes).AppendRows([]*vector.Vector{v}, []uint32{0, 1})
	require.ErrorIs(t, err, vector.ErrTooLarge)
}

// Appending to a warm Builder allocates nothing.
func TestBuilderAllocations(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	batch := vectortest.Batch(allKinds, randomRows(r, 1000))
	b := vector.NewBuilder(allKinds...)
	require.Zero(t, testing.AllocsPerRun(20, func() {
		b.Reset()
		_ = b.Append(batch)
	}))
}

func BenchmarkBuilderAppend(b *testing.B) {
	r := rand.New(rand.NewPCG(5, 6))
	kinds := []vector.Kind{vector.Int64, vector.Bytes}
	rows := make([][]vector.Datum, 4096)
	for i := range rows {
		rows[i] = []vector.Datum{vector.IntDatum(r.Int64()), vector.StringDatum("host_12345")}
	}
	batch := vectortest.Batch(kinds, rows)
	w := vector.NewBuilder(kinds...)
	b.ReportAllocs()
	for b.Loop() {
		w.Reset()
		_ = w.Append(batch)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/4096, "ns/row")
}
