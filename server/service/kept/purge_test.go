package kept

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// TestChoose applies each limit to the same kept tables. 3 is a partitioned table with the partitions 2 and 4.
func TestChoose(t *testing.T) {
	sizes := map[schema.TableID]int64{1: 500, 2: 30, 4: 30, 5: 40, 6: 40, 7: 900}
	var tables []*schema.Table
	for id := schema.TableID(7); id > 0; id-- {
		parent := map[schema.TableID]schema.TableID{2: 3, 4: 2}[id]
		tables = append(tables, &schema.Table{ID: id, Kept: &schema.Kept{Until: 100 - int64(id), Parent: parent}})
	}
	families := familiesOf(tables, func(storage schema.TableID) int64 { return sizes[storage] })
	for name, c := range map[string]struct {
		limits
		want []schema.TableID
	}{
		"no limit":                           {},
		"expired":                            {limits{expiredAt: 94}, []schema.TableID{6, 7}},
		"oldest free the disk":               {limits{shortage: 501}, []schema.TableID{1, 3, 4, 2}},
		"smallest, then oldest":              {limits{excess: 1}, []schema.TableID{5}},
		"a family goes as a whole":           {limits{excess: 3}, []schema.TableID{5, 6, 3, 4, 2}},
		"partitions push out no other table": {limits{excessPartitions: 1}, []schema.TableID{3, 4, 2}},
		"expired ones make room first":       {limits{expiredAt: 93, excess: 1}, []schema.TableID{7}},
	} {
		var got []schema.TableID
		for _, f := range c.choose(families) {
			for _, table := range f.tables {
				got = append(got, table.ID)
			}
		}
		require.Equal(t, c.want, got, name)
	}
}
