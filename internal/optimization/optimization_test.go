package optimization

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each name turns off its own entry and no other, and the manual describes it.
func TestNames(t *testing.T) {
	manual, err := os.ReadFile("../../docs/optimizations.md")
	require.NoError(t, err)
	for id, e := range All() {
		require.Contains(t, string(manual), fmt.Sprintf("\n| `%s` | %s | %s |\n", e.Name, e.Kind, e.Description))
		off, err := Parse(e.Name, e.Kind == Cache)
		require.NoError(t, err)
		for other := range All() {
			require.Equal(t, other != id, off.Allows(other), e.Name)
		}
		_, err = Parse(e.Name, e.Kind != Cache)
		require.Error(t, err, "a session cannot turn off a cache, nor a node anything else")
	}
}

// A list may have kinds, "all", spaces and capitals.
func TestParse(t *testing.T) {
	off, err := Parse(" Top_N , path,", false)
	require.NoError(t, err)
	all, err := Parse("all", false)
	require.NoError(t, err)
	for id, e := range All() {
		require.Equal(t, id != TopN && e.Kind != Path, off.Allows(id), e.Name)
		require.Equal(t, e.Kind == Cache, all.Allows(id), e.Name)
	}
	none, err := Parse("", false)
	require.NoError(t, err)
	require.Zero(t, none)
	_, err = Parse("top_n, topn", false)
	require.ErrorContains(t, err, `"topn"`)
}
