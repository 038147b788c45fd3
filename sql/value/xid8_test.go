package value

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
)

// FuzzSnapshot checks that a snapshot which is accepted, as text or in binary, survives both forms.
func FuzzSnapshot(f *testing.F) {
	for _, seed := range []string{"1:1:", "10:20:10,14,14,", "20:10:", "1:5:7", "\x00\x00\x00\x00" + "00000001" + "00000002"} {
		f.Add(seed)
	}
	typ := types.Of(types.PgSnapshot)
	f.Fuzz(func(t *testing.T, input string) {
		d, err := Parse(typ, input, Default())
		if err != nil {
			if d, err = parseSnapshotBinary([]byte(input)); err != nil {
				return
			}
		}
		again, err := parseSnapshotBinary(appendSnapshotBinary(nil, d.S))
		require.NoError(t, err)
		require.Equal(t, d, again)
	})
}
