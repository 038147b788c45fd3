package previous

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A list names a statement whatever its spacing is. Comments and blank lines name none.
func TestNames(t *testing.T) {
	const list = "# why\n \nFROM t WHERE\n"
	require.True(t, names(list, "SELECT 1 FROM t\n\tWHERE true"))
	require.False(t, names(list, "SELECT 1 # why FROM t"))
	require.False(t, IsCorrected("SELECT 1"))
}
