package scan

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
)

// Rows are left out exactly when an earlier stretch has given their key, whatever dictionaries
// they come with: small ones are spent after a while.
func TestFirsts(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 50 {
		q := op.NewContext(t.Context(), op.Options{})
		f := newFirsts(&physical.Scan{FirstOf: []int{0}, Out: []physical.Field{{Type: types.Of(types.Text)}}})
		f.open(q)
		var dicts []*vector.Dictionary
		for i := range 4 {
			b := vector.NewBuilder(vector.Bytes)
			for _, k := range r.Perm(9)[:1+r.IntN(8)] {
				require.NoError(t, b.AppendDatums([]vector.Datum{vector.StringDatum(string(rune('a' + k)))}))
			}
			dicts = append(dicts, &vector.Dictionary{ID: uint64(i), Values: b.Columns()[0]})
		}
		before, now := map[string]bool{}, map[string]bool{}
		for seq := range uint64(12) {
			for k := range now {
				before[k] = true
			}
			for range 1 + r.IntN(3) {
				d := dicts[r.IntN(len(dicts))]
				v := &vector.Vector{Kind: vector.Bytes, Form: vector.Dict, Dict: d, Len: 1 + r.IntN(6)}
				var want []uint16
				for i := range v.Len {
					v.Codes = append(v.Codes, r.Uint32N(uint32(d.Values.Len)))
					if !before[string(v.Bytes(i))] {
						want = append(want, uint16(i))
						now[string(v.Bytes(i))] = true
					}
				}
				known := true
				for i := range d.Values.Len {
					known = known && before[string(d.Values.Bytes(i))]
				}
				done := f.done(d, seq)
				require.Equal(t, known, done)
				if done {
					require.Empty(t, want)
					continue
				}
				got := f.choose([]*vector.Vector{v}, vector.Rows{N: v.Len}, seq)
				require.Equal(t, len(want), len(got))
				if len(got) > 0 {
					require.Equal(t, want, got)
					require.NoError(t, f.give(vector.Rows{N: v.Len, Sel: got}))
				}
			}
		}
		f.account.Close()
		q.Close()
	}
}

// One row is left of those that follow each other with one value.
func TestOnePerRun(t *testing.T) {
	key := &vector.Vector{Kind: vector.Bytes, Form: vector.Dict, Codes: []uint32{3, 3, 3, 1, 1, 2, 3, 3}}
	for _, c := range []struct{ sel, last, first []uint16 }{
		{[]uint16{0, 1, 2, 3, 4, 5, 6, 7}, []uint16{2, 4, 5, 7}, []uint16{0, 3, 5, 6}},
		{[]uint16{1, 2, 4, 6}, []uint16{2, 4, 6}, []uint16{1, 4, 6}},
		{[]uint16{0, 7}, []uint16{7}, []uint16{0}},
		{nil, nil, nil},
	} {
		require.Equal(t, c.last, onePerRun(slices.Clone(c.sel), key, true))
		require.Equal(t, c.first, onePerRun(slices.Clone(c.sel), key, false))
	}
}
