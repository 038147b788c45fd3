package catalog

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// A list agrees with a map through random changes, which leave its earlier versions alone.
func TestSortedList(t *testing.T) {
	random, model := rand.New(rand.NewPCG(1, 1)), map[int]bool{}
	var list sortedList[int]
	for step := range 6000 {
		before, had := list, slices.Sorted(maps.Keys(model))
		x := 1 + random.IntN(2*maxNodeSize*maxNodeSize)
		if step < 3000 && random.IntN(4) > 0 {
			list, model[x] = list.with(x, seekValue(x)), true
		} else {
			list = list.without(seekValue(x))
			delete(model, x)
		}
		require.Equal(t, model[x], list.find(seekValue(x)) == x)
		require.Len(t, model, list.length)
		require.True(t, slices.Equal(had, slices.Collect(before.all)))
		i, _ := slices.BinarySearch(had, x)
		require.True(t, slices.Equal(had[i:], slices.Collect(before.from(seekValue(x)))))
	}
}

// withTopic returns a view that also has the nth table, with a sequence and a function of its row type. It
// looks them up as a session would.
func withTopic(t *testing.T, v *View, n int) *View {
	v = withTable(t, v, n, types.Of(types.Int4))
	name, id := fmt.Sprint("t", n), schema.ObjectID(1<<20+2*n)
	row := v.TypeDef(Public, name)
	v, err := v.With(&schema.Change{Objects: []*schema.Object{
		{ID: id, Kind: schema.SequenceObject, Namespace: Public, Name: name + "_seq", Sequence: &schema.Sequence{OwnerTable: schema.ObjectID(row.OID)}},
		{ID: id + 1, Kind: schema.FunctionObject, Namespace: Public, Name: name, Function: &schema.Function{Language: "sql", Volatility: 'v', Result: row.Type()}},
	}})
	require.NoError(t, err)
	require.Equal(t, id, v.Relation(Public, name+"_seq"))
	require.Same(t, row, v.Functions(Public, name)[0].Function.Result.Def)
	return v
}

// A view with one more table and its objects takes about as much memory beside 200 tables as beside 2,000.
func TestNewTableCopiesLittle(t *testing.T) {
	v := &View{}
	allocated := func(tables int) uint64 {
		for n := v.byID.length; n < tables; n++ {
			v = withTopic(t, v, n)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for n := range 4 * maxNodeSize {
			v = withTopic(t, v, tables+n)
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	few := allocated(200)
	require.Less(t, allocated(2000), 2*few)
}
