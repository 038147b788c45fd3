package tochar

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/sql/value"
)

// A format that holds all of a timestamp reads back what it has written.
func TestTimesRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, format := range []string{
		"YYYY-MM-DD HH24:MI:SS.US", "FMMonth DD, YYYY HH12:MI:SS AM US", "IYYY-IW-ID SSSS US", "YYYY DDD SSSS US", "J SSSS US",
	} {
		f, err := ParseTimeFormat(unlimited{}, format)
		require.NoError(t, err)
		for range 200 {
			us := (random.Int64N(200_000)-100_000)*value.Day + random.Int64N(value.Day)
			fields := TimestampFields(us)
			text, err := f.Append(unlimited{}, nil, &fields)
			require.NoError(t, err)
			clock, err := f.Read(string(text))
			require.NoError(t, err, "%s: %s", format, text)
			days, ok := clock.Days()
			require.True(t, ok)
			require.Equal(t, us, days*value.Day+clock.Clock, "%s: %s", format, text)
		}
	}
}

// A format with enough digits reads back the integer that it has written.
func TestIntegersRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, format := range []string{"999999999", "S000000000", "999G999G999MI", "999999999PR"} {
		f, err := ParseNumberFormat(unlimited{}, format)
		require.NoError(t, err)
		for range 200 {
			n := random.Int64N(1_999_999_999) - 999_999_999
			text, err := f.AppendInt(nil, n)
			require.NoError(t, err)
			got, err := f.Read(string(text), value.Default())
			require.NoError(t, err, "%s: %s", format, text)
			require.Equal(t, strconv.FormatInt(n, 10), got.String(), "%s: %s", format, text)
		}
	}
}
