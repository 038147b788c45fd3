package packedindex

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// An ordered scan takes a few entries from each shard in turn. However many shards lack their lists, it
// stays within its memory, and each pass over a shard serves many turns.
func TestRowsOfManyShards(t *testing.T) {
	const shards, rows, maxBytes = 64, 1000, 8 * firstSortedBytes
	var all [][]byte
	for i := range uint64(rows) {
		all = append(all, binary.BigEndian.AppendUint64([]byte{1}, i))
	}
	for _, isBackward := range []bool{false, true} {
		passes := 0
		r := rowSource{maxBytes: maxBytes, keepsAllShards: true, readShard: func(_ place, visit func(*batch)) error {
			passes++
			for some := range slices.Chunk(all, 50) {
				visit(batchOf(some))
			}
			return nil
		}}
		rest := slices.Repeat([]entryRange{{high: afterEntries, isBackward: isBackward}}, shards)
		got, turn := make([][][]byte, shards), new(batch)
		for hasMore := true; hasMore; {
			hasMore = false
			for i := range shards {
				if rest[i].isEmpty() {
					continue
				}
				r.begin(place{shard: schema.ShardID{Start: int64(i)}}, rest[i], firstMergeBatch)
				more, err := r.next(turn)
				require.NoError(t, err)
				for j := range turn.len() {
					got[i] = append(got[i], slices.Clone(turn.entry(j)))
				}
				rest[i], hasMore = r.entryRange, hasMore || more
			}
			held := 0
			for _, s := range r.sorted {
				held += s.bytes()
			}
			require.LessOrEqual(t, held, maxBytes)
		}
		for _, entries := range got {
			if isBackward {
				slices.Reverse(entries)
			}
			require.True(t, slices.EqualFunc(all, entries, slices.Equal))
		}
		// A shard's share has room for 64 to 128 entries, and a turn takes four.
		require.Less(t, passes, shards*rows/50)
	}
}
