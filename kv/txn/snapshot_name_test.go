package txn

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzSnapshotName(f *testing.F) {
	f.Add(snapshotName{at: 7}.String())
	f.Fuzz(func(t *testing.T, text string) {
		if name, ok := parseSnapshotName(text); ok {
			again, _ := parseSnapshotName(name.String())
			require.Equal(t, name, again)
		}
	})
}
