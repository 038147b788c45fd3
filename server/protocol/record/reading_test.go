package record

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestChoose lets a flag, the file, equal values and nothing decide between two readings.
func TestChoose(t *testing.T) {
	first := Reading{Flag: "--a", Value: "1"}
	for second, want := range map[Reading]int{
		{Value: "2", IsChosen: true, IsRuledOut: true}: 1,
		{Value: "2", IsRuledOut: true}:                 0,
		{Value: "1"}:                                   0,
	} {
		got, err := Choose("doubt", first, second)
		require.NoError(t, err)
		require.Equal(t, want, got, second)
	}
	_, err := Choose("doubt", first, Reading{Flag: "--b", Value: "2"}, Reading{Flag: "--c", IsRuledOut: true})
	require.EqualError(t, err, "doubt; use --a or --b\n  --a: 1\n  --b: 2")
}
