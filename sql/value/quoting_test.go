package value

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// The text of a deeply nested row is abandoned before it has grown, also when Progress never fails.
func TestNestedTextIsAbandonedEarly(t *testing.T) {
	for _, depth := range []int{29, 40, 200} {
		id, d := types.Int4, vector.IntDatum(1)
		for range depth {
			id, d = types.Record, vector.StringDatum(string(nested.AppendField(nested.AppendRecord(nil, 1), id, d)))
		}
		s, reported := Default(), 0
		s.Progress = func(held int) error { reported = held; return nil }
		require.Less(t, cap(Append(nil, types.Of(types.Record), d, s)), 1024)
		require.Equal(t, TextTooLong, reported)
	}
}
