package keytype_test

import (
	"cmp"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/keytype"
)

const day = 24 * 60 * 60 * 1_000_000

func TestIntegerBeyondTheKey(t *testing.T) {
	p, ok := keytype.Locate(types.Int4, types.Int8, vector.IntDatum(1<<40), nil)
	require.True(t, ok)
	last := vector.IntDatum(math.MaxInt32)
	require.Equal(t, keytype.Place{Lo: last, Hi: last, IsBetween: true}, p)

	p, _ = keytype.Locate(types.Int4, types.Int8, last, nil)
	require.Equal(t, keytype.Place{Lo: last, Hi: last, IsExact: true}, p)
	require.False(t, keytype.Comparable(types.Int8, types.Float8), "two keys can equal one float")
}

func TestInfiniteTime(t *testing.T) {
	p, ok := keytype.Locate(types.Date, types.Timestamptz, vector.IntDatum(vector.TimeInfinity), time.UTC)
	require.True(t, ok && p.IsExact)
	require.EqualValues(t, vector.DateInfinity, p.Lo.I)
}

// The keys around a Place compare with the value as the Place says, also where the clocks change.
func TestPlaceOfTime(t *testing.T) {
	zone, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	instant := func(id types.ID, v int64, inZone bool) int64 {
		if id == types.Date {
			v *= day
		}
		if id == types.Timestamptz || !inZone {
			return v
		}
		u := time.UnixMicro(v + vector.EpochUnixMicro).UTC()
		return time.Date(u.Year(), u.Month(), u.Day(), u.Hour(), u.Minute(), 0, 0, zone).UnixMicro() - vector.EpochUnixMicro
	}
	const quarterHour = day / 96
	timeTypes := rapid.SampledFrom([]types.ID{types.Date, types.Timestamp, types.Timestamptz})
	rapid.Check(t, func(t *rapid.T) {
		change := rapid.SampledFrom([]int64{-280, 85, 302}).Draw(t, "day") // the last Sundays of March and October
		draw := func(id types.ID) int64 {
			if id == types.Date {
				return change + rapid.Int64Range(-1, 1).Draw(t, "days")
			}
			return change*day + rapid.Int64Range(-12, 20).Draw(t, "quarters")*quarterHour
		}
		keyType, valueType := timeTypes.Draw(t, "key"), timeTypes.Draw(t, "value")
		value := draw(valueType)
		p, ok := keytype.Locate(keyType, valueType, vector.IntDatum(value), zone)
		require.True(t, ok)
		for range 20 {
			key, inZone := draw(keyType), keytype.NeedsZone(keyType, valueType)
			order := cmp.Compare(instant(keyType, key, inZone), instant(valueType, value, inZone))
			require.True(t, key >= p.Lo.I || order < 0)
			require.True(t, key <= p.Hi.I || order > 0)
			require.True(t, order != 0 || !p.IsBetween && (key == p.Lo.I || key == p.Hi.I))
			require.True(t, !p.IsExact || order == cmp.Compare(key, p.Lo.I))
		}
	})
}
