package packedindex

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"sort"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/mvcc"
)

// kv/txn/packed_index_test.go tests whole lists on a node, and kv/cluster/sim does so through moves and merges.

// randomEntries returns up to n ascending entries with row keys of two bytes. Their values have a common
// prefix and few different bytes, so that ties, zeros and the ends of the byte range are frequent.
func randomEntries(rng *rand.Rand, n int) (entries [][]byte) {
	prefix := bytes.Repeat([]byte{1}, 1+rng.IntN(3)*rng.IntN(20))
	length, alphabet := rng.IntN(12), []int{1, 2, 4, 256}[rng.IntN(4)]
	for range n {
		entry := slices.Clone(prefix)
		for range length {
			entry = append(entry, byte(rng.IntN(alphabet)*255))
		}
		entries = append(entries, binary.BigEndian.AppendUint16(entry, uint16(rng.Uint32())))
	}
	slices.SortFunc(entries, bytes.Compare)
	return slices.CompactFunc(entries, bytes.Equal)
}

func batchOf(entries [][]byte) *batch {
	b := new(batch)
	for _, entry := range entries {
		b.add(entry, 2)
	}
	return b
}

func randomPage(rng *rand.Rand) (encoded []byte, entries [][]byte, positions []uint32) {
	entries = randomEntries(rng, 1+rng.IntN([]int{3, 2 * blockEntries, pageEntries}[rng.IntN(3)]))
	base, spread := rng.Uint32N(1000), rng.IntN(33)
	for range entries {
		positions = append(positions, max(base, rng.Uint32()>>spread))
	}
	return appendPage(nil, stamp{7, 9}, batchOf(entries), positions), entries, positions
}

// A page gives its positions back, and brackets any key as a binary search in its entries does.
func TestPageProperties(t *testing.T) {
	var p page
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 1))
		encoded, entries, positions := randomPage(rng)
		require.NoError(t, p.open(encoded))
		require.Equal(t, stamp{7, 9}, p.stamp)
		require.Equal(t, entries[0], p.firstEntry())
		require.Equal(t, entries[len(entries)-1], p.lastEntry())
		require.Equal(t, len(entries), p.count)
		for i, entry := range entries {
			if p.position(i) != positions[i] {
				t.Fatalf("seed %d: entry %d has position %d, not %d", seed, i, p.position(i), positions[i])
			}
			cut := slices.Clone(entry[:rng.IntN(len(entry)+1)])
			for _, key := range [][]byte{entry, append(slices.Clone(entry), 0), cut, append(slices.Clone(cut), 0), append(cut, byte(rng.Uint32()))} {
				want := sort.Search(len(entries), func(j int) bool { return bytes.Compare(entries[j], key) >= 0 })
				if from, to := p.bracket(key); from > want || want > to || to-from > blockEntries {
					t.Fatalf("seed %d: %x belongs at %d, not in [%d, %d]", seed, key, want, from, to)
				}
			}
		}
	}
}

// The hints spare a search nearly all rows: all of them for dense integers, and most for random values.
func TestHintsPlaceKeys(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for _, c := range []struct {
		value       func(i int) uint32
		maxUnplaced int
	}{
		{func(i int) uint32 { return uint32(i / 3) }, pageEntries / 50},
		{func(int) uint32 { return rng.Uint32() }, 2 * pageEntries},
	} {
		var entries [][]byte
		for i := range pageEntries {
			entries = append(entries, binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint32([]byte{1}, c.value(i)), uint16(i)))
		}
		slices.SortFunc(entries, bytes.Compare)
		var p page
		require.NoError(t, p.open(appendPage(nil, stamp{}, batchOf(entries), make([]uint32, pageEntries))))
		unplaced := 0
		for _, entry := range entries {
			from, to := p.bracket(entry[:5])
			unplaced += to - from
		}
		require.LessOrEqual(t, unplaced, c.maxUnplaced)
	}
}

// The bytes of format 1 were worked out by hand from the package comment.
func TestGoldenPage(t *testing.T) {
	const golden = "01" + "0700000000000000" + "0900000000000000" + "03" + // format, commits, count
		"0004" + "01100001" + // the first entry
		"83" + "05" + // three bits with hints, from position 5 on
		"01" + "00000000000000" + "02" + "00000000000000" + "04" + "000000000000000000000000000000" + // hints 0, 64 and 128
		"8400" + // 4, 0 and 2
		"0103" + "120003" // the last entry
	entries := [][]byte{{1, 0x10, 0, 1}, {1, 0x11, 0, 2}, {1, 0x12, 0, 3}}
	require.Equal(t, golden, hex.EncodeToString(appendPage(nil, stamp{7, 9}, batchOf(entries), []uint32{9, 5, 7})))
}

// usePage calls everything that a search does with a page, if it opens.
func usePage(t *testing.T, encoded, key []byte) {
	var p page
	if err := p.open(encoded); err != nil {
		require.ErrorIs(t, err, mvcc.ErrCorrupt)
		return
	}
	for i := range p.count {
		p.position(i)
	}
	for i := range p.separators.len() {
		for _, key := range [][]byte{key, p.separators.entry(i), append(p.separators.entry(i), key...)} {
			if from, to := p.bracket(key); from < 0 || to < 0 || max(from, to) > p.count {
				t.Fatalf("[%d, %d] in a page of %d", from, to, p.count)
			}
		}
	}
}

// A page that is cut short is refused, and one with a changed byte makes nothing panic.
func TestDamagedPages(t *testing.T) {
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 2))
		encoded, entries, _ := randomPage(rng)
		require.ErrorIs(t, new(page).open(encoded[:rng.IntN(len(encoded))]), mvcc.ErrCorrupt)
		encoded[rng.IntN(len(encoded))] = byte(rng.Uint32())
		usePage(t, encoded, entries[rng.IntN(len(entries))])
	}
}

// FuzzPage checks that no page makes a search panic.
func FuzzPage(f *testing.F) {
	for seed := range uint64(4) {
		encoded, entries, _ := randomPage(rand.New(rand.NewPCG(seed, 3)))
		f.Add(encoded, entries[0])
	}
	f.Fuzz(usePage)
}
