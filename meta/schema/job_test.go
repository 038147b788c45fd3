package schema

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
)

// The expected times are PostgreSQL's now - interval.
func TestRetainedFrom(t *testing.T) {
	for _, c := range []struct {
		now    string
		months int32
		rest   time.Duration
		want   string
	}{
		{"2024-03-31 10:00:00", 0, 24 * time.Hour, "2024-03-30 10:00:00"},
		{"2024-03-31 10:00:00", 1, 0, "2024-02-29 10:00:00"},
		{"2024-02-29 10:00:00", 12, 0, "2023-02-28 10:00:00"},
		{"2024-01-15 00:00:00", 14, time.Hour, "2022-11-14 23:00:00"},
	} {
		now, err := time.Parse(time.DateTime, c.now)
		require.NoError(t, err)
		table := Table{Columns: []Column{{Type: types.Of(types.Timestamptz)}}, RetentionMonths: c.months, Retention: int64(c.months)*NominalMonth + c.rest.Microseconds()}
		require.Equal(t, c.want, time.UnixMicro(table.RetainedFrom(now)).UTC().Format(time.DateTime))
	}
}
