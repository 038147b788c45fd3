package hashtable

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// A table does what a map does, with hashes that crowd around the end of its slots.
func TestTable(t *testing.T) {
	hash := rapid.Custom(func(t *rapid.T) uint64 {
		return uint64(rapid.IntRange(-4, 4).Draw(t, "slot")) + uint64(rapid.IntRange(0, 7).Draw(t, "above"))<<32
	})
	rapid.Check(t, func(t *rapid.T) {
		var table Table[int]
		model := map[uint64]int{}
		for range 200 {
			h, v := hash.Draw(t, "hash"), rapid.IntRange(1, 3).Draw(t, "value")
			switch op := rapid.IntRange(0, 40).Draw(t, "op"); {
			case op == 40:
				table.RemoveAll(v)
				maps.DeleteFunc(model, func(_ uint64, x int) bool { return x == v })
			case op%3 == 1 && model[h] != 0:
				table.Remove(h)
				delete(model, h)
			default:
				table.Put(h, v)
				model[h] = v
			}
			if table.n != len(model) {
				t.Fatalf("%d of %d", table.n, len(model))
			}
			for h, v := range model {
				if table.Get(h) != v {
					t.Fatalf("%x is lost", h)
				}
			}
		}
		require.Equal(t, model, maps.Collect(table.All()))
	})
}
