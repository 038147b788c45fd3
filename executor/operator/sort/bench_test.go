package sort_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// BenchmarkSort measures the sort of a million rows of four columns by one to three
// of them, and beside it the radix sort of the same keys as words, which copies the
// columns together in the new order too. BenchmarkTopN has the first ten rows, beside
// a loop that compares each value with the worst of ten.
func BenchmarkSort(b *testing.B) {
	in := newInput()
	for _, c := range []struct {
		name string
		keys []physical.SortKey
		word []func(row int) uint64 // of each key
	}{
		{"int8", in.by(0), []func(int) uint64{in.wide}},
		{"int4", in.by(2), []func(int) uint64{in.narrow}},
		{"text", in.by(1), []func(int) uint64{in.text}},
		{"text,int4desc,int8", in.by(1, -2, 0), []func(int) uint64{in.text, func(i int) uint64 { return ^in.narrow(i) }, in.wide}},
		{"text,int4,int4", in.by(1, 2, 3), []func(int) uint64{in.text, in.narrow, in.small}},
	} {
		b.Run(c.name, func(b *testing.B) {
			q := optest.Context(b, op.Options{})
			optest.Beside(b, in.rows(), func() { in.sort(b, q, c.keys, -1) }, func() { in.bare(c.word) })
		})
	}
}

// BenchmarkText measures the sort of a million texts, each with a number, and beside it that
// of integers which are in the same order.
func BenchmarkText(b *testing.B) {
	const letters = "abcdefghijklmnopqrstuvwxyz"
	r := rand.New(rand.NewPCG(1, 1))
	word := func(n int) string {
		s := make([]byte, n)
		for i := range s {
			s[i] = letters[r.IntN(len(letters))]
		}
		return string(s)
	}
	words := make([]string, 5000)
	for i := range words {
		words[i] = word(3 + r.IntN(20))
	}
	for _, c := range []struct {
		name string
		text func() string
	}{
		{"350 hosts", func() string { return fmt.Sprintf("host-%06d", r.IntN(350)) }},
		{"1M hosts", func() string { return fmt.Sprintf("host-%06d", r.IntN(1e6)) }},
		{"random", func() string { return word(20) }},
		{"5000 words", func() string { return words[r.IntN(len(words))] }},
		{"two words", func() string { return words[r.IntN(100)] + " " + words[r.IntN(len(words))] }},
		{"addresses", func() string {
			return fmt.Sprintf("https://www.example.com/%s/%d", words[r.IntN(len(words))], r.IntN(1000))
		}},
		{"uuid", func() string {
			return fmt.Sprintf("%08x-%04x-4%03x-%012x", r.Uint32(), r.IntN(1<<16), r.IntN(1<<12), r.Int64N(1<<48))
		}},
	} {
		b.Run(c.name, func(b *testing.B) {
			ts := optest.Types(types.Text, types.Int8)
			rows := make([]optest.Row, 1<<20)
			for i := range rows {
				rows[i] = optest.Row{vector.StringDatum(c.text()), vector.IntDatum(int64(i))}
			}
			texts := optest.Cut(ts, rows)
			sorted := slices.Clone(rows)
			slices.SortFunc(sorted, func(x, y optest.Row) int { return strings.Compare(x[0].S, y[0].S) })
			places := map[string]int64{}
			for i, x := range sorted {
				places[x[0].S] = int64(i)
			}
			for i := range rows {
				rows[i] = optest.Row{vector.IntDatum(places[rows[i][0].S]), rows[i][1]}
			}
			numbers := optest.Cut(optest.Types(types.Int8, types.Int8), rows)
			q := optest.Context(b, op.Options{})
			by := func(ts []types.Type) *physical.Sort {
				return &physical.Sort{Keys: []physical.SortKey{{Expr: expr.Column{Index: 0, T: ts[0]}}}, Limit: -1}
			}
			ints := optest.Types(types.Int8, types.Int8)
			optest.Beside(b, len(rows), func() { run(b, q, texts, ts, by(ts)) }, func() { run(b, q, numbers, ints, by(ints)) })
		})
	}
}

// run sorts batches.
func run(b *testing.B, q *op.Context, batches []*vector.Batch, ts []types.Type, n *physical.Sort) {
	s, err := sort.New(&optest.Batches{All: batches}, ts, n)
	require.NoError(b, err)
	require.NoError(b, s.Open(q))
	for {
		out, err := s.Next()
		require.NoError(b, err)
		if out == nil {
			break
		}
	}
	require.NoError(b, s.Close())
}

func BenchmarkTopN(b *testing.B) {
	in := newInput()
	for _, c := range []struct {
		name string
		keys []physical.SortKey
		bare func() int64
	}{
		{"int8", in.by(0), func() int64 { return least(in.batches, func(b *vector.Batch) []int64 { return b.Cols[0].I64 }) }},
		{"int8desc,int4", in.by(-100, 2), func() int64 { return least(in.batches, func(b *vector.Batch) []int64 { return b.Cols[0].I64 }) }},
		{"float8desc", in.by(-4), func() int64 { return least(in.batches, func(b *vector.Batch) []float64 { return b.Cols[4].F64 }) }},
		{"dictionary", in.by(5), func() int64 { return least(in.batches, func(b *vector.Batch) []uint32 { return b.Cols[5].Codes }) }},
		{"text", in.by(1), func() int64 { return least(in.batches, digits()) }},
	} {
		b.Run(c.name, func(b *testing.B) {
			q := optest.Context(b, op.Options{})
			sink := int64(0)
			optest.Beside(b, in.rows(), func() { in.sort(b, q, c.keys, 10) }, func() { sink += c.bare() })
		})
	}
}

// input is a million rows: a wide and a narrow integer, a text of three digits, a
// small integer, a float, and the text in a sorted dictionary.
type input struct {
	types   []types.Type
	batches []*vector.Batch
}

func newInput() *input {
	in := &input{types: optest.Types(types.Int8, types.Text, types.Int4, types.Int4, types.Float8, types.Text)}
	r := rand.New(rand.NewPCG(1, 1))
	names := make([]optest.Row, 350)
	for i := range names {
		names[i] = optest.Row{vector.StringDatum(fmt.Sprintf("%03d", i))}
	}
	d := &vector.Dictionary{ID: 1 << 60, Values: optest.Cut(in.types[1:2], names)[0].Cols[0], Sorted: true}
	for range 256 {
		rows := make([]optest.Row, vector.MaxRows)
		codes := make([]uint32, len(rows))
		for i := range rows {
			codes[i] = r.Uint32N(350)
			rows[i] = optest.Row{
				vector.IntDatum(r.Int64()), names[codes[i]][0], vector.IntDatum(int64(r.IntN(1000))), vector.IntDatum(int64(r.IntN(5000))),
				vector.FloatDatum(r.NormFloat64()), vector.StringDatum(""),
			}
		}
		b := optest.Cut(in.types, rows)[0]
		b.Cols[5] = &vector.Vector{Kind: vector.Bytes, Form: vector.Dict, Dict: d, Codes: codes, Len: len(rows)}
		in.batches = append(in.batches, b)
	}
	return in
}

func (in *input) rows() int { return len(in.batches) * vector.MaxRows }

// by returns keys over these columns: -2 is column 2 descending, -100 column 0.
func (in *input) by(columns ...int) (keys []physical.SortKey) {
	for _, c := range columns {
		at := max(c, -c) % 100
		keys = append(keys, physical.SortKey{Expr: expr.Column{Index: at, T: in.types[at]}, Desc: c < 0, NullsFirst: c < 0})
	}
	return keys
}

func (in *input) sort(b *testing.B, q *op.Context, keys []physical.SortKey, limit int64) {
	batches := in.batches
	if limit < 0 {
		batches = make([]*vector.Batch, len(in.batches))
		for i, b := range in.batches {
			batches[i] = &vector.Batch{Len: b.Len, Cols: b.Cols[:4]}
		}
	}
	ts := in.types[:len(batches[0].Cols)]
	run(b, q, batches, ts, &physical.Sort{Keys: keys, Limit: limit})
}

func (in *input) at(row, column int) (*vector.Vector, int) {
	return in.batches[row/vector.MaxRows].Cols[column], row % vector.MaxRows
}

func (in *input) wide(row int) uint64 {
	v, i := in.at(row, 0)
	return uint64(v.I64[i]) ^ 1<<63
}

func (in *input) narrow(row int) uint64 {
	v, i := in.at(row, 2)
	return uint64(uint32(v.I32[i]) ^ 1<<31)
}

func (in *input) small(row int) uint64 {
	v, i := in.at(row, 3)
	return uint64(uint32(v.I32[i]) ^ 1<<31)
}

func (in *input) text(row int) uint64 {
	v, i := in.at(row, 1)
	s := v.Spans[i]
	return uint64(v.Arena[s.Off])<<16 | uint64(v.Arena[s.Off+1])<<8 | uint64(v.Arena[s.Off+2])
}

type word struct {
	key uint64
	row uint32
}

// bare sorts by the first word, then each tie by the next.
func (in *input) bare(words []func(int) uint64) {
	n := in.rows()
	// The kept columns. The operator's grow as rows come, which is about a third of
	// its time with one key.
	wide, spans, arena := make([]int64, 0, n), make([]vector.Span, 0, n), make([]byte, 0, 4*n)
	narrow, small := make([]int32, 0, n), make([]int32, 0, n)
	for _, b := range in.batches {
		wide = append(wide, b.Cols[0].I64...)
		narrow, small = append(narrow, b.Cols[2].I32...), append(small, b.Cols[3].I32...)
		for _, s := range b.Cols[1].Spans {
			spans = append(spans, vector.Span{Off: s.Off + uint32(len(arena)), Len: s.Len})
		}
		arena = append(arena, b.Cols[1].Arena...)
	}
	a, tmp := make([]word, n), make([]word, n)
	for i := range a {
		a[i].row = uint32(i)
	}
	byWords(a, tmp, words)
	// The result, a batch at a time.
	w, s, x, y := make([]int64, vector.MaxRows), make([]vector.Span, vector.MaxRows), make([]int32, vector.MaxRows), make([]int32, vector.MaxRows)
	for at := 0; at < n; at += vector.MaxRows {
		rows := a[at : at+vector.MaxRows]
		for i := range rows {
			w[i] = wide[rows[i].row]
		}
		for i := range rows {
			s[i] = spans[rows[i].row]
		}
		for i := range rows {
			x[i] = narrow[rows[i].row]
		}
		for i := range rows {
			y[i] = small[rows[i].row]
		}
	}
}

func byWords(a, tmp []word, words []func(int) uint64) {
	if len(words) == 0 || len(a) < 2 {
		return
	}
	for i := range a {
		a[i].key = words[0](int(a[i].row))
	}
	radix(a, tmp)
	for i := 0; i < len(a); {
		j := i + 1
		for j < len(a) && a[j].key == a[i].key {
			j++
		}
		byWords(a[i:j], tmp[i:j], words[1:])
		i = j
	}
}

// radix sorts by the bytes in which the words differ, least significant first.
func radix(a, tmp []word) {
	if len(a) < 64 {
		for i := 1; i < len(a); i++ {
			x, j := a[i], i
			for ; j > 0 && a[j-1].key > x.key; j-- {
				a[j] = a[j-1]
			}
			a[j] = x
		}
		return
	}
	var counts [8][256]uint32
	for i := range a {
		for b := range counts {
			counts[b][byte(a[i].key>>(8*b))]++
		}
	}
	from, to := a, tmp
	for b := range counts {
		next := &counts[b]
		if next[byte(a[0].key>>(8*b))] == uint32(len(a)) {
			continue
		}
		sum := uint32(0)
		for i, n := range next {
			next[i], sum = sum, sum+n
		}
		for _, e := range from {
			d := byte(e.key >> (8 * b))
			to[next[d]] = e
			next[d]++
		}
		from, to = to, from
	}
	if &from[0] != &a[0] {
		copy(a, from)
	}
}

// digits gives texts of three bytes as integers.
func digits() func(*vector.Batch) []int64 {
	out := make([]int64, vector.MaxRows)
	return func(b *vector.Batch) []int64 {
		arena := b.Cols[1].Arena
		for i, s := range b.Cols[1].Spans {
			text := arena[s.Off : s.Off+s.Len]
			out[i] = int64(text[0])<<16 | int64(text[1])<<8 | int64(text[2])
		}
		return out
	}
}

// least keeps the ten least values of a column with the numbers of their rows, the
// worst one first: 64 values at once are compared with it.
func least[T int64 | float64 | uint32](batches []*vector.Batch, column func(*vector.Batch) []T) int64 {
	type item struct {
		value T
		row   int64
	}
	var top [10]item
	n, row := 0, int64(0)
	for _, b := range batches {
		vals := column(b)
		for at := 0; at < len(vals); at += 64 {
			block := (*[64]T)(vals[at:])
			lo := block[0]
			for _, x := range block {
				lo = min(lo, x)
			}
			if n == len(top) && lo >= top[0].value {
				continue
			}
			for i, x := range block {
				switch {
				case n < len(top):
					top[n] = item{x, row + int64(at+i)}
					n++
				case x >= top[0].value:
					continue
				default:
					top[0] = item{x, row + int64(at+i)}
				}
				for k := 1; k < n; k++ {
					if top[k].value > top[0].value {
						top[0], top[k] = top[k], top[0]
					}
				}
			}
		}
		row += int64(len(vals))
	}
	if math.IsNaN(float64(top[0].value)) {
		return -1
	}
	return top[0].row
}
