package op_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// cutLengths runs Cut over one batch and returns the length of the text of each row, part by
// part.
func cutLengths(t *testing.T, b *vector.Batch, apart func() bool) (parts [][]int) {
	q := optest.Context(t, op.Options{MemoryLimit: 4 << 20})
	require.Equal(t, 64<<10, q.TextBudget)
	c := op.Cut(&optest.Batches{All: []*vector.Batch{b}}, apart)
	require.NoError(t, c.Open(q))
	for {
		part, err := c.Next()
		require.NoError(t, err)
		if part == nil {
			require.NoError(t, c.Close())
			return parts
		}
		var sizes []int
		for _, r := range part.Rows().Selection() {
			size := 0
			for _, v := range part.Cols {
				if v.Kind == vector.Bytes && !v.IsNull(int(r)) {
					size += len(v.Bytes(int(r)))
				}
			}
			sizes = append(sizes, size)
		}
		parts = append(parts, sizes)
	}
}

// repeated is a column of n rows that all have the one value of size bytes, in a form.
func repeated(form vector.Form, n, size int) *vector.Vector {
	v := &vector.Vector{Kind: vector.Bytes, Form: form, Len: n, Arena: []byte(strings.Repeat("x", size))}
	one := vector.Span{Len: uint32(size)}
	switch form {
	case vector.Const:
		v.Spans = []vector.Span{one}
	case vector.Dict:
		values := &vector.Vector{Kind: vector.Bytes, Len: 1, Spans: []vector.Span{one}, Arena: v.Arena}
		v = &vector.Vector{Kind: vector.Bytes, Form: form, Len: n, Codes: make([]uint32, n), Dict: &vector.Dictionary{ID: 9, Values: values}}
	default:
		for range n {
			v.Spans = append(v.Spans, one)
		}
	}
	return v
}

// Rows that repeat one long text, flat, constant or by a dictionary, come in parts within
// the budget, all of them, in order; short ones and selected few come at once.
func TestCut(t *testing.T) {
	for _, form := range []vector.Form{vector.Flat, vector.Const, vector.Dict} {
		for _, c := range []struct{ rows, size, parts int }{
			{100, 655, 1}, {100, 656, 2}, {100, 30_000, 50}, {100, 70_000, 100}, {7, 0, 1},
		} {
			b := &vector.Batch{Len: c.rows, Cols: []*vector.Vector{repeated(form, c.rows, c.size)}}
			parts := cutLengths(t, b, nil)
			require.Len(t, parts, c.parts, "form %d, %d rows of %d bytes", form, c.rows, c.size)
			rows := 0
			for _, p := range parts {
				rows += len(p)
				require.True(t, len(p) == 1 || len(p)*c.size <= 64<<10)
			}
			require.Equal(t, c.rows, rows)
		}
		b := &vector.Batch{Len: 100, Sel: []uint16{3, 50}, Cols: []*vector.Vector{repeated(form, 100, 30_000)}}
		require.Equal(t, [][]int{{30_000, 30_000}}, cutLengths(t, b, nil), "form %d, selected", form)
	}
}

// Texts of several columns count together; those of NULL and other kinds not at all.
func TestCutAddsColumns(t *testing.T) {
	ints := &vector.Vector{Kind: vector.Int32, Len: 4, I32: make([]int32, 4)}
	b := &vector.Batch{Len: 4, Cols: []*vector.Vector{repeated(vector.Const, 4, 10_000), ints, repeated(vector.Flat, 4, 10_000)}}
	require.Equal(t, [][]int{{20_000, 20_000, 20_000}, {20_000}}, cutLengths(t, b, nil))

	null := vector.ConstOf(vector.Bytes, vector.NullDatum, 4)
	b = &vector.Batch{Len: 4, Cols: []*vector.Vector{null, ints}}
	require.Equal(t, [][]int{{0, 0, 0, 0}}, cutLengths(t, b, nil))
}

// Where texts lie apart, an arena within the budget is believed; a larger one, and constants,
// are looked at all the same.
func TestCutApart(t *testing.T) {
	asked := 0
	apart := func() bool { asked++; return true }
	short := optest.Cut(optest.Types(types.Text), []optest.Row{{vector.StringDatum("a")}, {vector.StringDatum("b")}})[0]
	require.Equal(t, [][]int{{1, 1}}, cutLengths(t, short, apart))
	require.Equal(t, 1, asked, "once a batch")
	b := &vector.Batch{Len: 4, Cols: []*vector.Vector{repeated(vector.Flat, 4, 70_000)}}
	require.Len(t, cutLengths(t, b, apart), 4)
	b = &vector.Batch{Len: 4, Cols: []*vector.Vector{repeated(vector.Const, 4, 30_000)}}
	require.Len(t, cutLengths(t, b, apart), 2)
	b = &vector.Batch{Len: 4, Cols: []*vector.Vector{repeated(vector.Flat, 4, 30_000)}}
	require.Len(t, cutLengths(t, b, apart), 1, "it is the operator that vouches")
}
