package trigram

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// A text is fully similar to itself, also as a part of a longer one.
// e2e/logictest/testdata/textsearch.slt compares the numbers with pg_trgm's.
func TestSimilarities(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := rapid.StringMatching(`[aäB]{1,5}`).Draw(t, "a"), rapid.StringMatching(`[aäb ]{0,9}`).Draw(t, "b")
		require.InDelta(t, 1, Similarity(a, a), 0)
		require.InDelta(t, Similarity(a, b), Similarity(b, a), 0)
		for _, wholeWords := range []bool{false, true} {
			part, err := WordSimilarity(a, "xy "+a+" z", wholeWords, func(int) error { return nil })
			require.NoError(t, err)
			require.InDelta(t, 1, part, 0)
		}
	})
}
