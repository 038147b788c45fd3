package replica

import (
	"encoding/hex"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// The entry that stores lists has the bytes of the package comment. No part of it decodes, and no changed
// byte makes the decoder panic.
func TestPackedIndexesEncoding(t *testing.T) {
	lists := []*PackedIndex{{
		Shard: schema.ShardID{Table: 5}, Last: 7, Index: 9, ReplacesEntries: true, AddedBytes: 3,
		Pages: []Pair{{Key: []byte{0xfe}, Value: []byte("pg")}}, Kept: []Pair{{Key: []byte("k"), Value: []byte("v")}},
	}}
	const golden = "01" + "00000005" + "8000000000000000" + "00000000" + "0700000000000000" + "09000000" + "01" + "03" +
		"01" + "01fe" + "027067" + "01" + "016b" + "0176"
	encoded := appendPackedIndexes(nil, lists)
	require.Equal(t, golden, hex.EncodeToString(encoded))
	decoded, err := decodePackedIndexes(encoded)
	require.NoError(t, err)
	require.Equal(t, lists, decoded)

	rng := rand.New(rand.NewPCG(1, 1))
	for n := range encoded {
		_, err := decodePackedIndexes(encoded[:n])
		require.Error(t, err)
		for range 20 {
			changed := append([]byte(nil), encoded...)
			changed[n] = byte(rng.Uint32())
			_, _ = decodePackedIndexes(changed)
		}
	}
}
