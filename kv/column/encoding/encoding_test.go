package encoding

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	numeric "github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/vector/vectortest"
)

// shapes make the values of a column of each kind; every encoding is met.
var shapes = map[string]struct {
	kind vector.Kind
	make func(r *rand.Rand, i int) vector.Datum
}{
	"bool":     {vector.Bool, func(r *rand.Rand, i int) vector.Datum { return vector.BoolDatum(r.IntN(3) == 0) }},
	"constant": {vector.Int32, func(r *rand.Rand, i int) vector.Datum { return vector.IntDatum(-7) }},
	"small":    {vector.Int32, func(r *rand.Rand, i int) vector.Datum { return vector.IntDatum(int64(r.IntN(200)) - 100) }},
	"int32":    {vector.Int32, func(r *rand.Rand, i int) vector.Datum { return vector.IntDatum(int64(int32(r.Uint32()))) }},
	"rising":   {vector.Int64, func(r *rand.Rand, i int) vector.Datum { return vector.IntDatum(1e15 + int64(i)*60e6) }},
	"ids": {vector.Int64, func(r *rand.Rand, i int) vector.Datum {
		return vector.IntDatum(1e15 + int64(i) + int64(i/190)*4000)
	}},
	"rising32": {vector.Int32, func(r *rand.Rand, i int) vector.Datum { return vector.IntDatum(int64(i) - 500) }},
	"int64":    {vector.Int64, func(r *rand.Rand, i int) vector.Datum { return vector.IntDatum(int64(r.Uint64()) >> r.IntN(64)) }},
	"extremes": {vector.Int64, func(r *rand.Rand, i int) vector.Datum {
		return vector.IntDatum([]int64{math.MinInt64, math.MaxInt64, 0}[r.IntN(3)])
	}},
	"two words": {vector.Int64, func(r *rand.Rand, i int) vector.Datum { return vector.IntDatum(int64(r.Uint64() >> 5)) }},
	"decimal":   {vector.Float64, func(r *rand.Rand, i int) vector.Datum { return vector.FloatDatum(float64(r.IntN(100000)-50000) / 100) }},
	"exceptions": {vector.Float64, func(r *rand.Rand, i int) vector.Datum {
		if i < 2 || r.IntN(100) == 0 {
			return vector.FloatDatum([]float64{math.NaN(), math.Inf(-1), math.Copysign(0, -1), 1.0 / 3, 1e300, 0.125}[r.IntN(6)])
		}
		return vector.FloatDatum(float64(r.IntN(100000)-50000) / 100)
	}},
	"float": {vector.Float64, func(r *rand.Rand, i int) vector.Datum {
		return vector.FloatDatum([]float64{r.NormFloat64(), math.Inf(1), math.Copysign(0, -1)}[r.IntN(3)])
	}},
	"word": {vector.Word128, func(r *rand.Rand, i int) vector.Datum { return vector.WordDatum([2]uint64{r.Uint64(), r.Uint64()}) }},
	"dict": {vector.Bytes, func(r *rand.Rand, i int) vector.Datum {
		return vector.StringDatum([]string{"", "ATL", "JFK", strings.Repeat("long", 30)}[r.IntN(4)])
	}},
	"sorted": {vector.Bytes, func(r *rand.Rand, i int) vector.Datum { return vector.StringDatum(fmt.Sprintf("host_%02d", i/90%100)) }},
	"text": {vector.Bytes, func(r *rand.Rand, i int) vector.Datum {
		return vector.StringDatum(strings.Repeat("x", r.IntN(30)) + string(rune('a'+i%26)) + strings.Repeat("y", i%700))
	}},
	"scaled": {vector.Bytes, func(r *rand.Rand, i int) vector.Datum {
		return vector.StringDatum(string(numeric.EncodeInt64(nil, r.Int64N(100000)-50000, 2)))
	}},
}

func column(r *rand.Rand, shape string, n, nulls int) (*vector.Vector, [][]vector.Datum) {
	s := shapes[shape]
	rows := make([][]vector.Datum, n)
	for i := range rows {
		rows[i] = []vector.Datum{s.make(r, i)}
		if nulls > 0 && r.IntN(nulls) == 0 {
			rows[i][0] = vector.NullDatum
		}
	}
	b := vector.NewBuilder(s.kind)
	for _, row := range rows {
		if err := b.AppendDatums(row); err != nil {
			panic(err)
		}
	}
	v := b.Columns()[0]
	if shape == "scaled" {
		ints := &vector.Vector{Kind: v.Kind, Form: vector.Scaled, Exp: 2, Len: n, I64: make([]int64, n), Nulls: v.Nulls}
		for i := range ints.I64 {
			ints.I64[i], _, _ = numeric.DecodeInt64(v.Bytes(i))
		}
		v = ints
	}
	return v, rows
}

// Columns of every shape and length, with no, some and only NULLs, come back whole
// and in any stretch, into memory that other columns have used; and so does the stretch, in
// the form that it has then.
func TestRoundTrip(t *testing.T) { bothWays(t, testRoundTrip) }

func testRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	var c, second Chunk
	var out, again vector.Vector
	for shape := range shapes {
		for _, n := range []int{1, 2, 63, 64, 65, 1000, 5000} {
			for _, nulls := range []int{0, 5, 1} {
				v, rows := column(r, shape, n, nulls)
				require.NoError(t, c.Open(Append(nil, v), true), "%s %d", shape, n)
				require.Equal(t, n, c.Rows())
				for range 4 {
					from := r.IntN(n)
					to := from + 1 + r.IntN(min(n-from, vector.MaxRows))
					if n <= vector.MaxRows && r.IntN(2) == 0 {
						from, to = 0, n
					}
					c.Decode(from, to, &out)
					b := &vector.Batch{Len: to - from, Cols: []*vector.Vector{&out}}
					require.NoError(t, vector.Verify(b))
					require.Equal(t, vectortest.Text(rows[from:to]), vectortest.Text(vectortest.Rows(b)), "%s n=%d nulls=%d [%d,%d)", shape, n, nulls, from, to)
					c.DecodeDecimals(from, to, &out)
					require.NoError(t, second.Open(Append(nil, &out), true))
					second.Decode(0, to-from, &again)
					b.Cols[0] = &again
					require.NoError(t, vector.Verify(b))
					require.Equal(t, vectortest.Text(rows[from:to]), vectortest.Text(vectortest.Rows(b)))
				}
			}
		}
	}
}

// Texts that differ in little, as in zeros at their ends, keep apart in a dictionary, wherever they lie.
func TestDictionary(t *testing.T) {
	r := rand.New(rand.NewPCG(10, 10))
	for range 20 {
		b := vector.NewBuilder(vector.Bytes)
		var want []string
		for range 400 {
			s := strings.Repeat("\x00", r.IntN(10))
			if r.IntN(2) == 0 {
				s += "a"
			}
			s += strings.Repeat("\x00", r.IntN(3))
			want = append(want, s)
			require.NoError(t, b.AppendDatums([]vector.Datum{vector.StringDatum(s)}))
		}
		var c Chunk
		var out vector.Vector
		require.NoError(t, c.Open(Append(nil, b.Columns()[0]), true))
		require.NotNil(t, c.Dictionary())
		c.Decode(0, 400, &out)
		for i, s := range want {
			require.Equal(t, s, string(out.Bytes(i)), "row %d", i)
		}
	}
}

// Single rows are what Decode has in their places; few rows are found without the others.
func TestDecodeRows(t *testing.T) {
	r := rand.New(rand.NewPCG(9, 9))
	var c Chunk
	var all, out vector.Vector
	var picked vector.Scratch
	for shape := range shapes {
		for _, nulls := range []int{0, 5} {
			v, _ := column(r, shape, 5000, nulls)
			require.NoError(t, c.Open(Append(nil, v), true))
			found := 0
			for _, most := range []int{3, 100, 1000} {
				from := r.IntN(1000)
				var rows []uint16
				for row := r.IntN(most); row < 4000; row += 1 + r.IntN(most) {
					rows = append(rows, uint16(row))
				}
				if !c.DecodeRows(from, rows, &out) {
					continue
				}
				found++
				c.Decode(from, from+4000, &all)
				want := &vector.Batch{Len: len(rows), Cols: []*vector.Vector{picked.Select(&all, rows)}}
				got := &vector.Batch{Len: len(rows), Cols: []*vector.Vector{&out}}
				require.NoError(t, vector.Verify(got))
				require.Equal(t, vectortest.Text(vectortest.Rows(want)), vectortest.Text(vectortest.Rows(got)), "%s most=%d", shape, most)
			}
			switch shape {
			case "small", "rising32", "ids", "decimal", "exceptions", "dict", "scaled":
				require.Equal(t, nulls == 0, found == 2, shape)
			}
		}
	}
}

// Search finds the rows that a look at all of them finds, or their place.
func TestSearch(t *testing.T) {
	r := rand.New(rand.NewPCG(6, 6))
	compare := func(a, b vector.Datum) int { return cmp.Or(cmp.Compare(a.I, b.I), strings.Compare(a.S, b.S)) }
	for _, most := range []int64{1, 3, 200, 1 << 40} {
		for _, text := range []bool{false, true} {
			value := func() vector.Datum {
				if x := r.Int64N(most); !text {
					return vector.IntDatum(x)
				} else {
					return vector.StringDatum(fmt.Sprint(x))
				}
			}
			kind := vector.Int64
			if text {
				kind = vector.Bytes
			}
			rows := make([]vector.Datum, 1000)
			for i := range rows {
				rows[i] = value()
			}
			from, to := 100, 900
			slices.SortFunc(rows[from:to], compare)
			b := vector.NewBuilder(kind)
			for _, d := range rows {
				require.NoError(t, b.AppendDatums([]vector.Datum{d}))
			}
			var c Chunk
			require.NoError(t, c.Open(Append(nil, b.Columns()[0]), true))
			for range 100 {
				d := value()
				switch r.IntN(3) {
				case 0:
					d = rows[from+r.IntN(to-from)]
				case 1: // beside one that is there
					if d.I += r.Int64N(3) - 1; text {
						d = vector.StringDatum(d.S + "!")
					}
				}
				first, end, ok := c.Search(from, to, d)
				require.Equal(t, !text || most < 1<<40, ok, "without a dictionary")
				if !ok {
					require.Equal(t, []int{from, to}, []int{first, end})
					continue
				}
				for i := from; i < to; i++ {
					order := compare(rows[i], d)
					require.True(t, order < 0 == (i < first) && order > 0 == (i >= end), "row %d of [%d, %d)", i, first, end)
				}
			}
		}
	}
}

// Bounds hold all values of the rows, and are of some use.
func TestBounds(t *testing.T) {
	r := rand.New(rand.NewPCG(8, 8))
	known := 0
	for shape := range shapes {
		for _, nulls := range []int{0, 5} {
			v, rows := column(r, shape, 1000, nulls)
			var c Chunk
			require.NoError(t, c.Open(Append(nil, v), true))
			for range 20 {
				from := r.IntN(1000)
				to := from + 1 + r.IntN(1000-from)
				lo, hi, ok := c.Bounds(from, to)
				if !ok {
					continue
				}
				known++
				for _, row := range rows[from:to] {
					if d := row[0]; !d.Null {
						require.True(t, lo.I <= d.I && d.I <= hi.I && lo.F <= d.F && d.F <= hi.F, "%s: %v outside [%v, %v]", shape, d, lo, hi)
					}
				}
				if shape == "small" {
					require.Less(t, hi.I-lo.I, int64(512))
				}
			}
		}
	}
	require.Greater(t, known, 200)
}

// Floats come in another form than Flat only where there is no exception among them, and are the same in all.
func TestExceptions(t *testing.T) {
	r := rand.New(rand.NewPCG(11, 11))
	v, rows := column(r, "exceptions", 3000, 0)
	var c Chunk
	var out vector.Vector
	require.NoError(t, c.Open(Append(nil, v), true))
	forms := map[vector.Form]bool{}
	for from := range 2900 {
		to := from + 1 + r.IntN(100)
		c.DecodeSums(from, to, nil, &out)
		forms[out.Form] = true
		if out.Unpack(); out.Form == vector.Scaled {
			out.F64 = make([]float64, out.Len)
			vector.Unscale(out.F64, out.I64, out.Exp)
		}
		for i, row := range rows[from:to] {
			require.Equal(t, math.Float64bits(row[0].F), math.Float64bits(out.F64[i]), "row %d", from+i)
		}
	}
	require.Equal(t, map[vector.Form]bool{vector.Flat: true, vector.Packed: true}, forms)
}

// Chunks of every encoding keep their bytes; doc.go explains them. What is written so has to stay readable.
func TestGolden(t *testing.T) {
	datadriven.RunTest(t, "testdata/golden", func(t *testing.T, d *datadriven.TestData) string {
		var n, nulls int
		d.ScanArgs(t, "rows", &n)
		d.MaybeScanArgs(t, "nulls", &nulls)
		v, _ := column(rand.New(rand.NewPCG(1, 1)), d.Cmd, n, nulls)
		b := Append(nil, v)
		return fmt.Sprintf("%x\n%x\n", b[:headerLen], b[headerLen:len(b)-Padding])
	})
}

// Sizes are what the encodings promise: bits, not bytes.
func TestSizes(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 2))
	const n = 8192
	for shape, most := range map[string]float64{"constant": 0.02, "small": 1.1, "rising": 0.1, "ids": 0.7, "decimal": 2.3, "exceptions": 2.8, "scaled": 2.3, "dict": 0.4, "bool": 0.15} {
		v, _ := column(r, shape, n, 0)
		require.LessOrEqual(t, float64(len(Append(nil, v)))/n, most, shape)
	}
}

// A chunk cut anywhere or with a byte changed is refused when its checksum is
// looked at; without, it is refused or decoded, never a panic.
func TestDamage(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 3))
	var c Chunk
	var out vector.Vector
	for shape := range shapes {
		v, _ := column(r, shape, 100, 4)
		chunk := Append(nil, v)
		for i := range chunk {
			require.ErrorIs(t, c.Open(chunk[:i], true), ErrCorrupt)
			if i < len(chunk)-Padding {
				bad := append([]byte(nil), chunk...)
				bad[i] ^= 1 << r.IntN(8)
				require.ErrorIs(t, c.Open(bad, true), ErrCorrupt, "%s byte %d", shape, i)
				if c.Open(bad, false) == nil {
					c.Decode(0, c.Rows(), &out)
				}
			}
		}
	}
}

// Any bytes are refused or decoded, never a panic.
func FuzzOpen(f *testing.F) {
	r := rand.New(rand.NewPCG(4, 4))
	for shape := range shapes {
		v, _ := column(r, shape, 70, 5)
		f.Add(Append(nil, v))
	}
	f.Add(new(Encoder).AppendIDs(nil, sortedIDs(r, 20, 10, 0)))
	f.Add((&Encoder{WordDictionaries: true}).Append(nil, wordRuns(r, 70)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := DecodeIDs(nil, b); err != nil {
			require.ErrorIs(t, err, ErrCorrupt)
		}
		var c Chunk
		if c.Open(b, false) != nil {
			return
		}
		var out vector.Vector
		c.Decode(0, c.Rows(), &out)
		c.Decode(c.Rows()/2, c.Rows(), &out)
		c.DecodeDecimals(0, c.Rows(), &out)
		c.DecodeRows(0, []uint16{0, uint16(c.Rows() - 1)}, &out)
		c.Bounds(0, c.Rows())
		c.Values(&out)
		c.DecodeRuns(0, min(c.Rows(), vector.MaxRows), nil, &out)
		out.Unpack()
		if c.DecodeSums(c.Rows()/2, c.Rows(), nil, &out); out.Form == vector.Packed {
			out.Ints.Sum(0, out.Len-out.Len/2)
		}
	})
}

// Rates of unpacking, in values a second, by shape.
func BenchmarkDecode(b *testing.B) {
	r := rand.New(rand.NewPCG(5, 5))
	for _, shape := range []string{"small", "int32", "rising", "decimal", "scaled", "dict", "text", "float"} {
		b.Run(shape, func(b *testing.B) {
			v, _ := column(r, shape, 8192, 0)
			var c Chunk
			require.NoError(b, c.Open(Append(nil, v), true))
			var out vector.Vector
			for b.Loop() {
				c.Decode(0, 4096, &out)
				c.Decode(4096, 8192, &out)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/8192, "ns/value")
		})
		b.Run(shape+"/one of 64", func(b *testing.B) {
			v, _ := column(r, shape, 8192, 0)
			var c Chunk
			require.NoError(b, c.Open(Append(nil, v), true))
			var rows []uint16
			for i := range 64 {
				rows = append(rows, uint16(64*i+i))
			}
			var out vector.Vector
			for b.Loop() {
				c.DecodeRows(0, rows, &out)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/64, "ns/value")
		})
	}
}

// Rates of packing, in values a second, by shape.
func BenchmarkEncode(b *testing.B) {
	r := rand.New(rand.NewPCG(6, 6))
	for _, shape := range []string{"small", "int32", "rising", "decimal", "scaled", "dict", "text", "float"} {
		b.Run(shape, func(b *testing.B) {
			v, _ := column(r, shape, 4096, 0)
			var e Encoder
			var dst []byte
			for b.Loop() {
				dst = e.Append(dst[:0], v)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/4096, "ns/value")
		})
	}
}

// What DecodeSums gives adds up to what DecodeDecimals has, in any stretch, without any rows and at any width, and so it does
// when it is unpacked.
func TestDecodeSums(t *testing.T) { bothWays(t, testDecodeSums) }

func testDecodeSums(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 7))
	var c Chunk
	var out, want vector.Vector
	for width := range 52 {
		for _, nulls := range []bool{false, true} {
			v := &vector.Vector{Kind: vector.Float64, Len: 1000, F64: make([]float64, 1000)}
			for i := range v.F64 {
				v.F64[i] = float64(int64(r.Uint64()>>1>>(63-width))-1<<width/2) / 4
			}
			if nulls {
				v.Nulls, v.F64[500] = make([]uint64, 16), 0
				v.Nulls[500/64] = 1 << (500 % 64)
			}
			require.NoError(t, c.Open(Append(nil, v), true))
			for range 50 {
				from := r.IntN(1000)
				to := from + 1 + r.IntN(1000-from)
				without := someOf(r, from, to)
				c.DecodeDecimals(from, to, &want)
				want.Remove(from, without)
				want.Nulls = slices.Clone(want.Nulls)
				c.DecodeSums(from, to, without, &out)
				to -= len(without)
				require.NoError(t, vector.Verify(&vector.Batch{Len: to - from, Cols: []*vector.Vector{&out}}))
				require.Equal(t, !nulls && want.Form == vector.Scaled, out.Form == vector.Packed)
				if out.Form == vector.Packed {
					for i, at, end := 0, 0, 0; i <= 10; i++ {
						if at = end; i%2 == 1 { // else it goes on
							at = r.IntN(to - from)
						}
						if end = at + r.IntN(to-from-at+1); i == 10 {
							at, end = 0, to-from
						}
						sum := int64(0)
						for _, x := range want.I64[at:end] {
							sum += x
						}
						require.Equal(t, sum, out.Ints.Sum(at, end), "%d bits, [%d, %d) of [%d, %d)", width, at, end, from, to)
					}
				}
				out.Unpack()
				require.Equal(t, want.Form, out.Form)
				require.Equal(t, want.Exp, out.Exp)
				require.Equal(t, want.I64[:len(want.I64)], out.I64[:len(want.I64)])
			}
		}
	}
}

// bothWays runs a test with the kernels in assembly, where there are any, and without.
func bothWays(t *testing.T, test func(*testing.T)) {
	if simd {
		t.Run("simd", test)
		simd = false
		defer func() { simd = true }()
	}
	t.Run("go", test)
}

// Integers of every width come back, whatever their base and step, and each block is as narrow as it can be
// wherever its bounds lie.
func TestPack(t *testing.T) {
	bothWays(t, func(t *testing.T) {
		r := rand.New(rand.NewPCG(9, 9))
		var c Chunk
		var out vector.Vector
		for width := 2; width < 64; width++ {
			for at := range blockLen {
				step := []int64{1, 1, 6, 60e6}[r.IntN(4)]
				if width > 30 {
					step = 1
				}
				v := &vector.Vector{Kind: vector.Int64, Len: blockLen + r.IntN(blockLen)}
				base, top := -r.Int64N(1<<62), int64(1)<<(width-1)
				for range v.Len {
					v.I64 = append(v.I64, base+step*(1+r.Int64N(top-1)))
				}
				v.I64[at], v.I64[(at+1+r.IntN(31))%blockLen], v.I64[(at+32)%blockLen] = base, base+step*top, base+step
				require.NoError(t, c.Open(Append(nil, v), true))
				c.Decode(0, v.Len, &out)
				require.Equal(t, v.I64, out.I64)
				require.EqualValues(t, width, c.ints.widths[0])
			}
		}
	})
}

// One float decides whether a block is of decimals, wherever it lies.
func TestDecimals(t *testing.T) {
	bothWays(t, func(t *testing.T) {
		for _, c := range []struct {
			f, unit float64
			ok      bool
		}{
			{-7, 1, true},
			{0.5, 1, false},
			{0.07, 100, true},
			{0.07, 10, false},
			{1.0 / 3, 1e6, false},
			{1<<51 - 1, 1, true},
			{1 << 51, 1, false},
			{-1 << 51, 1, true},
			{-1<<51 - 1, 1, false},
			{1e300, 100, false},
			{math.Copysign(0, -1), 1, false},
			{math.NaN(), 1, false},
			{math.Inf(1), 1, false},
			{math.Inf(-1), 10, false},
		} {
			for at := range 2 * blockLen {
				vals, ints := make([]float64, 2*blockLen), make([]int64, 2*blockLen)
				vals[at] = c.f
				require.Equal(t, c.ok, decimals(vals, ints, c.unit), "%v at %d", c, at)
				require.True(t, !c.ok || float64(ints[at])/c.unit == c.f, "%v at %d", c, at)
			}
		}
	})
}

// Floats come back bit by bit from blocks of all widths side by side, whatever their base, step and exponent.
func TestDecodeFloats(t *testing.T) {
	bothWays(t, func(t *testing.T) {
		r := rand.New(rand.NewPCG(8, 8))
		var c Chunk
		var out vector.Vector
		for range 500 {
			v := &vector.Vector{Kind: vector.Float64, Len: 1 + r.IntN(2000)}
			step, unit, spread := []int64{1, 1, 5, 1000}[r.IntN(4)], vector.FloatUnits[r.IntN(4)], int64(1)<<r.IntN(38)
			for len(v.F64) < v.Len {
				base, width := r.Int64N(spread)-spread/2, r.IntN(simdWidth+3)
				for range blockLen {
					v.F64 = append(v.F64, float64((base+r.Int64N(1<<width))*step)/unit)
				}
			}
			require.NoError(t, c.Open(Append(nil, v), true))
			require.Equal(t, decimal, c.encoding)
			from := r.IntN(v.Len)
			to := from + 1 + r.IntN(v.Len-from)
			c.Decode(from, to, &out)
			require.Equal(t, v.F64[from:to], out.F64)
			c.DecodeSums(from, to, nil, &out)
			sum := int64(0)
			for _, f := range v.F64[from:to] {
				sum += int64(math.Round(f * vector.FloatUnits[out.Exp]))
			}
			require.Equal(t, sum, out.Ints.Sum(0, out.Len))
		}
	})
}

// someOf returns few or many of rows [from, to), never all.
func someOf(r *rand.Rand, from, to int) (rows []uint16) {
	for row, most := from, 1<<r.IntN(12); row < to; row++ {
		if r.IntN(most+1) == 0 && len(rows) < to-from-1 {
			rows = append(rows, uint16(row))
		}
	}
	return rows
}

// What DecodeRuns gives is what Decode does, in any stretch and without any rows; long runs come as such.
func TestDecodeRuns(t *testing.T) {
	const rows = 3000
	r := rand.New(rand.NewPCG(8, 8))
	var c Chunk
	for _, kind := range []vector.Kind{vector.Int32, vector.Int64, vector.Bytes} {
		var out, want vector.Vector
		for _, longest := range []int{1, 12, 40, 200, 1000} {
			for _, step := range []int{1, 50} {
				b := vector.NewBuilder(kind)
				for x := 0; b.Len() < rows; x += 1 + r.IntN(step) {
					d := vector.IntDatum(int64(x%97*3 - 100))
					if kind == vector.Bytes {
						d = vector.StringDatum(fmt.Sprintf("%03d", x%97))
					}
					for range 1 + r.IntN(longest) {
						require.NoError(t, b.AppendDatums([]vector.Datum{d}))
					}
				}
				require.NoError(t, c.Open(Append(nil, b.Columns()[0]), true))
				for range 30 {
					from := r.IntN(rows)
					to := from + 1 + r.IntN(rows-from)
					without := someOf(r, from, to)
					c.Decode(from, to, &want)
					want.Remove(from, without)
					c.DecodeRuns(from, to, without, &out)
					require.NoError(t, vector.Verify(&vector.Batch{Len: want.Len, Cols: []*vector.Vector{&out}}))
					if to-from > 500 && longest != 12 {
						require.Equal(t, longest > 12, out.Form == vector.Runs)
					}
					out.Unpack()
					require.Equal(t, want.Form, out.Form)
					require.True(t, slices.Equal(want.Codes, out.Codes) && slices.Equal(want.I32, out.I32) && slices.Equal(want.I64, out.I64),
						"kind %d, runs of up to %d, [%d, %d) without %v", kind, longest, from, to, without)
				}
			}
		}
	}
}

// Rates of adding runs of 90 decimals up, in values a second, by the bits of each: packed, and unpacked first.
func BenchmarkSum(b *testing.B) {
	const run = 90
	r := rand.New(rand.NewPCG(7, 7))
	for _, width := range []int{5, 10, 20} {
		v := &vector.Vector{Kind: vector.Float64, Len: 4096, F64: make([]float64, 4096)}
		for i := range v.F64 {
			v.F64[i] = float64(r.Uint64()>>(64-width)) / 10
		}
		var c Chunk
		require.NoError(b, c.Open(Append(nil, v), true))
		for _, packed := range []bool{true, false} {
			b.Run(fmt.Sprintf("bits=%d/packed=%v", width, packed), func(b *testing.B) {
				var out vector.Vector
				sum := int64(0)
				for b.Loop() {
					if c.DecodeSums(0, 4096, nil, &out); packed {
						for from := 0; from < 4096; from += run {
							sum += out.Ints.Sum(from, min(from+run, 4096))
						}
						continue
					}
					out.Unpack()
					for _, x := range out.I64 {
						sum += x
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/4096, "ns/value")
			})
		}
	}
}
