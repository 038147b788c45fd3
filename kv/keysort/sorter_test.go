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
