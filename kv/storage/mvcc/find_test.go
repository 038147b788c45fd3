package mvcc

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// Find remembers the parts and the gaps that it has met. Its answers do not depend on the order of the lookups.
func TestFindInAnyOrder(t *testing.T) {
	const rows, rowsPerPart = 12, 3
	c := keyedFlights(t)
	b, e := vector.NewBuilder(kindsOf(c.table)...), NewEncoder(c)
	for i := range rows {
		one, origin := vector.IntDatum(1), vector.StringDatum(fmt.Sprintf("%02d", i))
		require.NoError(t, b.AppendDatums([]vector.Datum{one, one, one, origin, origin}))
	}
	e.Load(b.Batch())
	rapid.Check(t, func(t *rapid.T) {
		data := openData(t)
		defer data.Close()
		batch := data.NewBatch()
		defer batch.Close()
		var locators [][]byte
		packed := map[string]bool{}
		for n := range 4 {
			group, shard := schema.GroupID(1+n/2), schema.ShardID{Table: 1, Start: int64(1+n) * 900e6}
			for first := uint16(0); first < rows; first += rowsPerPart {
				exists, selected := rapid.Bool().Draw(t, "exists"), []uint16{first, first + 1, first + 2}
				for _, row := range selected {
					locator := append(keys.AppendRowPrefix(nil, group, shard), e.Key(int(row))...)
					locators, packed[string(locator)] = append(locators, locator), exists
				}
				if exists {
					w := Write{Kind: Pack, Shard: shard, Key: e.Key(int(first)), Value: e.AppendPart(nil, selected, nil)}
					_, err := w.Put(batch, group, 1)
					require.NoError(t, err)
				}
			}
		}
		require.NoError(t, data.Apply(batch))
		parts, err := NewParts(NewSource(data, nil, nil).Live(), 1)
		require.NoError(t, err)
		defer parts.Close()
		for _, locator := range rapid.Permutation(locators).Draw(t, "lookups") {
			part, _, err := parts.Find(locator)
			require.NoError(t, err)
			require.Equal(t, packed[string(locator)], part != nil, "%x", locator)
		}
	})
}
