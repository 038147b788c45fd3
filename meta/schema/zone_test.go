package schema

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Around each change of a zone's offset, the reached value of a column never falls, and UnixMicros
// returns the first instant that reaches a value.
func TestDeadlineInZone(t *testing.T) {
	const step = int64(10 * time.Minute / time.Microsecond)
	for _, name := range []string{"America/Los_Angeles", "Europe/Berlin", "Atlantic/Azores", "Australia/Lord_Howe"} {
		d := Deadline{Zone: name}
		zone, ok := LoadZone(name)
		require.True(t, ok)
		change := time.Date(2024, 1, 1, 0, 0, 0, 0, zone)
		for range 2 {
			_, change = change.ZoneBounds()
			_, offset := change.Zone()
			require.Equal(t, change.UnixMicro()+int64(offset)*1e6-unixTo2000, d.Reached(change.UnixMicro()), name)
			for at := change.UnixMicro() - 200*step; at < change.UnixMicro()+200*step; at += step {
				require.LessOrEqual(t, d.Reached(at), d.Reached(at+step), name)
				value := at - unixTo2000
				require.GreaterOrEqual(t, d.Reached(d.UnixMicros(value)), value, name)
				require.Less(t, d.Reached(d.UnixMicros(value)-1), value, name)
			}
		}
	}
}
