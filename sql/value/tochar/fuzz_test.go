package tochar

import (
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

type unlimited struct{}

func (unlimited) Work(int) error      { return nil }
func (unlimited) Hold(int, int) error { return nil }

// Any format and any text give a result or an SQL error, and what is written is valid UTF-8. The
// results themselves are compared with PostgreSQL's by the golden tests of executor/eval/compute.
func FuzzFormats(f *testing.F) {
	f.Add("YYYY-MM-DD HH24:MI:SS.US TZH", "2024-02-29 13:14:15.5 +02", int64(762527655e6))
	f.Add(`FMDay, Mon DDth "of" IYYY-IW J`, "Monday, Jan 1st of 2024-01 2460311", int64(-1))
	f.Add("S999G990D00PR", "-12,345.67", int64(-1234567))
	f.Add("9.99EEEE", "1.5e+03", int64(1500))
	f.Add("FMRN", "XIV", int64(14))
	f.Fuzz(func(t *testing.T, format, text string, n int64) {
		if !utf8.ValidString(format) || !utf8.ValidString(text) {
			t.Skip("SQL strings are valid UTF-8")
		}
		check := func(written []byte, err error) {
			if err != nil {
				require.NotEqual(t, sqlerr.InternalError, sqlerr.Code(err), err)
				return
			}
			require.True(t, utf8.Valid(written), "%q", written)
		}
		number, err := ParseNumberFormat(unlimited{}, format)
		if check(nil, err); err == nil {
			check(number.AppendInt(nil, n))
			check(number.AppendFloat(nil, float64(n)/64, 15), nil)
			check(number.AppendNumeric(nil, decimal.FromInt64(n)))
			_, err = number.Read(text, value.Default())
			check(nil, err)
		}
		times, err := ParseTimeFormat(unlimited{}, format)
		if check(nil, err); err == nil {
			us := n % value.MinTimestamp
			for _, fields := range []Fields{ZonedFields(us, us, time.UTC), IntervalFields(vector.Interval{Micros: n, Months: int32(n)})} {
				check(times.Append(unlimited{}, nil, &fields))
			}
			_, err = times.Read(text)
			check(nil, err)
		}
	})
}
