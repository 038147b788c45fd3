package value

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// ciudadJuarez builds the zone as Go's embedded data has it: the list of transitions ends on
// 2022-11-30, and a yearly rule follows. The system's files list more years and hide the case.
func ciudadJuarez(t *testing.T) *time.Location {
	t.Helper()
	be := binary.BigEndian
	header := func(b []byte, counts ...uint32) []byte {
		b = append(append(b, "TZif2"...), make([]byte, 15)...)
		for _, n := range counts {
			b = be.AppendUint32(b, n)
		}
		return b
	}
	b := header(header(nil, 0, 0, 0, 0, 0, 0), 0, 0, 0, 2, 3, 12)
	b = be.AppendUint64(b, uint64(time.Date(2022, 10, 30, 8, 0, 0, 0, time.UTC).Unix()))
	b = be.AppendUint64(b, uint64(time.Date(2022, 11, 30, 6, 0, 0, 0, time.UTC).Unix()))
	b = append(b, 1, 2) // to CST, then to MST
	for i, hours := range []int32{-6, -6, -7} {
		b = append(be.AppendUint32(b, uint32(hours*3600)), 0, byte(4*i))
	}
	b = append(b, "MDT\x00CST\x00MST\x00\nMST7MDT,M3.2.0,M11.1.0\n"...)
	loc, err := time.LoadLocationFromTZData("America/Ciudad_Juarez", b)
	require.NoError(t, err)
	return loc
}

// A memo gives the zone's offset whatever it was asked before.
func TestZoneMemoIgnoresOrder(t *testing.T) {
	loc := ciudadJuarez(t)
	var instants []time.Time
	for _, first := range []time.Time{time.Date(2022, 10, 25, 12, 0, 0, 0, time.UTC), time.Date(2024, 12, 1, 12, 0, 0, 0, time.UTC)} {
		for day := 0; day < 60; day += 3 {
			instants = append(instants, first.AddDate(0, 0, day))
		}
	}
	for _, before := range instants {
		for _, at := range instants {
			m := NewZoneMemo(loc)
			m.Offset(before.Unix())
			_, offset := at.In(loc).Zone()
			us := (at.Unix() - epochSeconds) * Second
			local := us + int64(offset)*Second
			require.Equal(t, us, m.ToUTC(local), "%v after %v", at, before)
			m.Offset(before.Unix())
			require.Equal(t, local, m.ToLocal(us), "%v after %v", at, before)
		}
	}
}
