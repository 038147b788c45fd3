package logical

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/sql/function"
)

// Each name on the list of harmless functions allows some signature, so that a typing error cannot cost an index.
func TestHarmlessNames(t *testing.T) {
	for name := range strings.FieldsSeq(harmlessNames) {
		require.True(t, slices.ContainsFunc(function.All(), func(s *function.Signature) bool { return s.Name == name && harmlessFunctions()[s.ID] }), name)
	}
}
