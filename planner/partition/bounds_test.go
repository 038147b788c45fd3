package partition

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// In the tests a key has the values 0 to 5, and 6 stands for NULL.
const null = 6

func datum(n int) vector.Datum {
	if n == null {
		return vector.NullDatum
	}
	return vector.IntDatum(int64(n))
}

// drawBounds returns random partitions of a table with one or two integer keys.
func drawBounds(t *rapid.T) Bounds {
	strategy, width := schema.Strategy(rapid.IntRange(0, 2).Draw(t, "strategy")), rapid.IntRange(1, 2).Draw(t, "width")
	words := []string{MinValue, MaxValue}
	if strategy == schema.ByList {
		width, words = 1, []string{Null}
	}
	for n := range null {
		words = append(words, fmt.Sprintf("'%d'", n))
	}
	parent := &schema.Table{Partitioning: &schema.Partitioning{Strategy: strategy, Keys: slices.Repeat([]schema.PartitionKey{{Type: types.Int4}}, width)}}
	var children []*schema.Table
	for range 12 {
		more := append(slices.Clip(children), &schema.Table{PartitionOf: &schema.PartitionBound{
			IsDefault: strategy != schema.ByHash && rapid.IntRange(0, 5).Draw(t, "default") == 5,
			Values:    rapid.SliceOfN(rapid.SampledFrom(words), 2*width, 2*width).Draw(t, "values"),
			Modulus:   rapid.Uint32Range(2, 8).Draw(t, "modulus"), Remainder: rapid.Uint32Range(0, 7).Draw(t, "remainder"),
		}})
		if _, err := Load(parent, more); err == nil {
			children = more
		}
	}
	b, err := Load(parent, children)
	require.NoError(t, err)
	require.Len(t, b.Renumber(), len(children))
	return b
}

func admits(r Restriction, d vector.Datum) bool {
	if r.IsFixed {
		return slices.Contains(r.Values, d)
	}
	touches := func(l Limit) bool { return d.Null || l.IsExclusive && d == l.Value }
	return !slices.ContainsFunc(r.Lower, func(l Limit) bool { return touches(l) || d.I < l.Value.I }) &&
		!slices.ContainsFunc(r.Upper, func(l Limit) bool { return touches(l) || d.I > l.Value.I })
}

// Pruning keeps the partition of every key that passes the restrictions.
func TestPruneHidesNothing(t *testing.T) {
	limits := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Limit {
		return Limit{datum(rapid.IntRange(0, null-1).Draw(t, "limit")), rapid.Bool().Draw(t, "exclusive")}
	}), 0, 2)
	values := rapid.SliceOfN(rapid.Map(rapid.IntRange(0, null), datum), 0, 3)
	rapid.Check(t, func(t *rapid.T) {
		b := drawBounds(t)
		for range 20 {
			var restrictions [2]Restriction
			for i := range b.Types {
				restrictions[i] = Restriction{Lower: limits.Draw(t, "lower"), Upper: limits.Draw(t, "upper")}
				if rapid.Bool().Draw(t, "fixed") {
					restrictions[i] = Restriction{IsFixed: true, Values: values.Draw(t, "values")}
				}
			}
			kept := map[int]bool{None: true}
			b.Prune(restrictions[:len(b.Types)], func(position int) { kept[position] = true })
			for n := range (null + 1) * (null + 1) {
				if key := []vector.Datum{datum(n / (null + 1)), datum(n % (null + 1))}; admits(restrictions[0], key[0]) && admits(restrictions[1], key[1]) {
					require.True(t, kept[b.Find(key[:len(b.Types)])], "key %v", key)
				}
			}
		}
	})
}

// Any text survives as the value of a bound, with and without a cast.
func FuzzLiteralText(f *testing.F) {
	f.Add("it's ''")
	f.Add("")
	f.Fuzz(func(t *testing.T, text string) {
		literalText(text) // a corrupt descriptor must not panic
		quoted := format.String(text)
		require.Equal(t, text, literalText(quoted))
		require.Equal(t, quoted, literal(quoted+`::public."it's"`))
	})
}
