package localscan

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// A summary never excludes a key that the shard has, and excludes nearly all that it lacks.
func TestSummary(t *testing.T) {
	table := &schema.Table{Columns: []schema.Column{{Type: types.Of(types.Int8)}, {Type: types.Of(types.Int8)}}, Key: []int{0, 1}, Time: 1}
	index := &schema.Index{Keys: []schema.IndexKey{{Column: 0, Desc: true}, {Column: 1}}}
	bound := func(v int64) *read.IndexBound { return &read.IndexBound{Value: vector.IntDatum(v)} }
	for _, x := range []*schema.Index{nil, index} {
		format, b := keys.FormatOf(table, x), segment.NewSummaryBuilder(table, x)
		for v := int64(1000); v <= 3000; v += 2 {
			require.NoError(t, b.Add(format.AppendValue(format.AppendValue(nil, 0, vector.IntDatum(v)), 1, vector.IntDatum(v%10))))
		}
		m := (*summary)(b.Finish())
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

		m = (*summary)(b.Finish())
		require.False(t, mayHave(read.IndexRange{}), "an empty shard has no key")
	}
}

// Each key lies in exactly one part of a divided range, and the first part lies in few shards.
func TestDivideRange(t *testing.T) {
	const shards, perShard = 100, 15
	table := &schema.Table{Columns: []schema.Column{{Type: types.Of(types.Int8)}, {Type: types.Of(types.Int8)}}, Key: []int{0, 1}, Time: 1}
	encode := func(x *schema.Index, v int64) []byte {
		format := keys.FormatOf(table, x)
		return format.AppendValue(format.AppendValue(nil, 0, vector.IntDatum(7)), 1, vector.IntDatum(v))
	}
	for _, x := range []*schema.Index{nil, {Keys: []schema.IndexKey{{Column: 0}, {Column: 1, Desc: true}}}} {
		for _, desc := range []bool{false, true} {
			whole, _ := encodeRange(table, x, &read.IndexRange{Equal: []vector.Datum{vector.IntDatum(7)}})
			first := seeks{ranges: []keyRange{whole}, shards: make([]schema.Shard, shards), summaries: make([]*summary, shards)}
			for i := range int64(shards) {
				b := segment.NewSummaryBuilder(table, x)
				for v := range int64(perShard) { // neighbouring shards overlap
					require.NoError(t, b.Add(encode(x, 10*i+v)))
				}
				if first.all = append(first.all, seek{shard: int32(i)}); i != 50 {
					first.summaries[i] = (*summary)(b.Finish())
				}
			}
			rest := first.divide(desc)
			require.NotNil(t, rest)
			require.LessOrEqual(t, len(first.all), firstNearShards)
			second := rest
			rest = second.divide(desc)
			require.NotNil(t, rest)
			require.LessOrEqual(t, len(second.all), firstNearShards*nearGrowth)
			found := func(f *seeks, shard int32, v int64) bool {
				key := keys.AppendEnd(slices.Concat(whole.from[:whole.ends[0]], encode(x, v)))
				k := &f.ranges[0]
				return slices.Contains(f.all, seek{shard: shard}) && bytes.Compare(k.from, key) <= 0 && bytes.Compare(key, k.to) < 0
			}
			for i := range int32(shards) {
				for v := int64(10 * i); v < int64(10*i+perShard); v++ {
					parts := slices.DeleteFunc([]*seeks{&first, second, rest}, func(f *seeks) bool { return !found(f, i, v) })
					require.Len(t, parts, 1, "value %d of shard %d", v, i)
				}
			}
		}
	}
}
