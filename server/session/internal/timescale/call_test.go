package timescale

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/sql/function"
)

// A misspelt name in a table would send its function to planner/ddl. The test looks each name up.
func TestNamesAreDeclared(t *testing.T) {
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(implementations)), maps.Keys(committing)) {
		require.True(t, slices.ContainsFunc(function.All(), func(s *function.Signature) bool { return s.Name == name }), name)
		require.False(t, implementations[name] != nil && committing[name] != nil, "%s is in both tables", name)
	}
}
