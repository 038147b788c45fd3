package search

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The parts keep their case, also where a letter's lower case has another length, as Ⱥ's has.
func TestSplitIgnoringCase(t *testing.T) {
	require.Equal(t, []string{"Ⱥa", "B", ""}, splitIgnoringCase("ȺaXyBxY", "xy"))
	require.Equal(t, []string{"a", "b"}, splitIgnoringCase("aȺb", "ⱥ"))
	require.Equal(t, []string{"ab"}, splitIgnoringCase("ab", ""))
}
