package directory

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
)

// The tree agrees with a map while it grows to three levels and shrinks to nothing, for keys in
// any order and with long common prefixes.
func TestTree(t *testing.T) {
	const size = 6000
	for name, keyOf := range map[string]func(i int) string{
		"scattered":   func(i int) string { return fmt.Sprintf("%x", uint64(i)*0x9e3779b97f4a7c15) },
		"ascending":   func(i int) string { return fmt.Sprintf("%050d", i) },
		"descending":  func(i int) string { return fmt.Sprintf("%012d", 2*size-i) },
		"buckets":     func(i int) string { return fmt.Sprintf("bucket %d, time %020d", i%7, i) },
		"with zeroes": func(i int) string { return fmt.Sprint(i/5) + "\x00\x00\x00\x00"[:i%5] },
	} {
		t.Run(name, func(t *testing.T) {
			random, tr, want := rand.New(rand.NewPCG(1, 2)), newTree(newArena()), map[string]bool{}
			key := func(i int) []byte { return append(ID{Group: 1}.appendPrefix(nil, keys.KindRow), keyOf(i)...) }
			check := func() {
				require.Equal(t, len(want), tr.count)
				from, to, backward := key(random.IntN(size)), key(random.IntN(size)), random.IntN(2) == 0
				if random.IntN(3) == 0 {
					to = nil
				}
				expected := slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(k string) bool {
					return k < string(from) || to != nil && k >= string(to)
				})
				var got []string
				tr.walk(tr.root, from, to, backward, func(x ref) bool {
					got = append(got, string(tr.arena.record(x).key()))
					return true
				})
				if backward {
					slices.Reverse(got)
				}
				require.True(t, slices.Equal(expected, got), "%d keys instead of %d", len(got), len(expected))
			}
			set := func(i int, present bool) {
				k := key(i)
				probes := []probe{{tree: tr, key: k}, {tree: tr, key: key(i + 1)}}
				fetchAll(probes)
				require.Equal(t, want[string(k)], tr.get(k) != nil)
				if present {
					_, _, found := tr.insert(k, probes[i%2].node, func() ref {
						return tr.arena.add(firstVersions, keys.AppendVersion(slices.Clone(k), 1), nil, header{})
					})
					require.Equal(t, want[string(k)], found)
					want[string(k)] = true
				} else if want[string(k)] {
					tr.remove(k, nil)
					delete(want, string(k))
				}
				if random.IntN(1000) == 0 {
					check()
				}
			}
			for i := range size {
				set(i, true)
			}
			require.Equal(t, 2, tr.height, "the tree has three levels")
			for i := range size { // as in a queue, with some rows coming back
				set(i, false)
				set(random.IntN(size), random.IntN(3) == 0)
			}
			for _, i := range random.Perm(size) {
				set(i, false)
			}
			check()
			require.Nil(t, tr.root.branches)
			require.Equal(t, []int{0, 1}, []int{tr.height, tr.leaves})
		})
	}
}
