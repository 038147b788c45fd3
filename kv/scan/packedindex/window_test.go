package packedindex

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// Passes with a small window return each entry of a range once, in order and with its position, in both directions.
func TestWindowPasses(t *testing.T) {
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 4))
		sorted := randomEntries(rng, 1+rng.IntN(400))
		shuffled := slices.Clone(sorted)
		rng.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
		first := rng.IntN(len(sorted))
		rest := entryRange{sorted[first], afterEntries, seed%2 == 1}
		maxBytes := []int{1, 1000, 100_000}[seed%3]
		var got [][]byte
		for !rest.isEmpty() {
			w, position := window{entryRange: rest, maxBytes: maxBytes}, uint32(0)
			for some := range slices.Chunk(shuffled, 20) {
				w.add(batchOf(some), position)
				position += uint32(len(some))
				require.LessOrEqual(t, w.sorter.Bytes(), 2*maxBytes+400)
			}
			var pass [][]byte
			for x := range w.take() {
				require.True(t, bytes.Equal(shuffled[x.position], x.entry) && x.rowKeyLen == 2)
				pass = append(pass, x.entry)
			}
			if rest.isBackward {
				got, rest.high = append(pass, got...), w.low
			} else {
				got, rest.low = append(got, pass...), w.high
			}
		}
		require.Equal(t, sorted[first:], got, "seed %d", seed)
	}
}

// Bounds outside an index stand for its ends.
func TestEntriesBetween(t *testing.T) {
	for bound, want := range map[string][]byte{
		"\x04": nil, "\x05": nil, "\x05\x07": {}, "\x05\x07\x01a": []byte("\x01a"), "\x05\x07\xff": afterEntries, "\x05\x08": afterEntries, "\x06": afterEntries,
	} {
		got, _ := entriesBetween([]byte{5, 7}, []byte(bound+"\x00"), []byte{0})
		require.Equal(t, want, got, "%x", bound)
	}
}
