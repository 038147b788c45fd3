package localscan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// A summary never excludes a key that the shard has, and excludes nearly all that it lacks.
func TestSummary(t *testing.T) {
	table := &schema.Table{Columns: []schema.Column{{Type: types.Of(types.Int8)}, {Type: types.Of(types.Int8)}}, Key: []int{0, 1}}
	index := &schema.Index{Keys: []schema.IndexKey{{Column: 0, Desc: true}, {Column: 1}}}
	bound := func(v int64) *read.IndexBound { return &read.IndexBound{Value: vector.IntDatum(v)} }
	for _, x := range []*schema.Index{nil, index} {
		format, b := keys.FormatOf(table, x), newSummaryBuilder(table, x)
		for v := int64(1000); v <= 3000; v += 2 {
			require.NoError(t, b.add(format.AppendValue(format.AppendValue(nil, 0, vector.IntDatum(v)), 1, vector.IntDatum(v%10))))
		}
		m := b.finish()
		mayHave := func(r read.IndexRange) bool {
			k, ok := encodeRange(table, x, &r)
			return ok && m.mayHave(&k)
		}
		inVain := 0
		for v := range int64(4000) {
			found := mayHave(read.IndexRange{Equal: []vector.Datum{vector.IntDatum(v)}})
			if v >= 1000 && v <= 3000 && v%2 == 0 {
				require.True(t, found, v)
			} else if found {
				inVain++
			}
		}
		require.Less(t, inVain, 10)
		require.True(t, mayHave(read.IndexRange{Lo: bound(3000)}))
		require.True(t, mayHave(read.IndexRange{Hi: bound(1000)}))
		require.False(t, mayHave(read.IndexRange{Lo: bound(3001)}))
		require.False(t, mayHave(read.IndexRange{Hi: bound(999)}))
		require.True(t, mayHave(read.IndexRange{Equal: []vector.Datum{vector.IntDatum(1008)}, Lo: bound(8)}))
		require.False(t, mayHave(read.IndexRange{Equal: []vector.Datum{vector.IntDatum(1008)}, Lo: bound(9)}))

		m = b.finish()
		require.False(t, mayHave(read.IndexRange{}), "an empty shard has no key")
	}
}
