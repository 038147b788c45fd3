package sort_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// TestChangesInDictionary: values that are equal and print differently are two of a
// dictionary, and do not begin a new group.
func TestChangesInDictionary(t *testing.T) {
	for id, want := range map[types.ID][]bool{types.Bpchar: {false, false, true}, types.Text: {false, true, true}} {
		values := optest.Cut(optest.Types(id), []optest.Row{{vector.StringDatum("a")}, {vector.StringDatum("a ")}, {vector.StringDatum("b")}})[0].Cols[0]
		v := &vector.Vector{Kind: vector.Bytes, Form: vector.Dict, Len: 3, Codes: []uint32{0, 1, 2}, Dict: &vector.Dictionary{ID: 1 << 61, Values: values}}
		edges := make([]bool, 3)
		sort.Changes(edges, v, types.Of(id), 0)
		require.Equal(t, want, edges, id)
	}
}
