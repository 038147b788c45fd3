package keysort

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A sorter returns the last value of each key in order, as a map with sorted keys does. The keys
// repeat, end in zeros and share prefixes of many lengths, and a few values exceed a block.
func TestSorterAgainstMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var s Sorter
	for _, count := range []int{0, 1, 100, 30000} {
		want := map[string]string{}
		for i := range count {
			prefix := []byte{byte(random.IntN(3))}
			key := []byte(strings.Repeat("k", []int{0, 5, 16, 200}[random.IntN(4)]))
			for range random.IntN(12) {
				key = append(key, []byte{0, 1, 0xff}[random.IntN(3)])
			}
			value := strconv.Itoa(i)
			if i%5000 == 7 {
				value = strings.Repeat(value, blockBytes)
			}
			s.Add(prefix, key, []byte(value))
			want[string(prefix)+string(key)] = value
		}
		left := slices.Sorted(maps.Keys(want))
		for _, b := range s.Take() {
			for key, value := range b.Sorted() {
				require.Equal(t, left[0], string(b.Prefix)+string(key))
				require.Equal(t, want[left[0]], string(value))
				left = left[1:]
			}
		}
		require.Empty(t, left)
		require.Zero(t, s.Bytes())
	}
}

// The pairs of one key stay in the same half, so that only the last of them comes out.
func TestHalves(t *testing.T) {
	for keys, want := range map[string]string{"a": "a0|", "dcba": "a3b2|c1d0|", "bcbab": "a3b4|c1|", "abbb": "a0b3|"} {
		var s Sorter
		for i := range len(keys) {
			s.Add(nil, []byte{keys[i]}, []byte{'0' + byte(i)})
		}
		var got []byte
		for _, half := range s.Take()[0].Halves() {
			for key, value := range half.Sorted() {
				got = append(append(got, key...), value...)
			}
			got = append(got, '|')
		}
		require.Equal(t, want, string(got))
	}
}
