package text

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// Characters are counted and skipped eight bytes at a time as one by one.
func TestRunes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := rapid.SliceOf(rapid.SampledFrom([]rune("ab ä€𝄞"))).Draw(t, "text")
		text := []byte(string(s))
		require.Equal(t, len(s), runeCount(text))
		n := rapid.IntRange(-1, len(s)+1).Draw(t, "n")
		want := len(string(s[:min(max(n, 0), len(s))]))
		require.Equal(t, want, skipRunes(text, n), "%q %d", string(s), n)
	})
}
