package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/service/backup/archive"
	"github.com/dejaq/fasti/server/service/backup/schedule"
	"github.com/dejaq/fasti/sql/value"
)

// parseMoment reads the argument of --at, which is a timestamptz or a negative interval as SQL writes
// them. Users can therefore paste a time from psql or from the server's log.
func parseMoment(text string, now time.Time) (time.Time, error) {
	values := value.Default()
	values.Zones, values.Now = value.NewZones(), now
	var at time.Time
	if d, err := value.Parse(types.Of(types.Interval), text, values); err == nil && strings.HasPrefix(text, "-") {
		iv := vector.IntervalOf(d.W)
		at = now.AddDate(0, int(iv.Months), int(iv.Days)).Add(time.Duration(iv.Micros) * time.Microsecond)
	} else if d, err := value.Parse(types.Of(types.Timestamptz), text, values); err == nil && d.I != vector.TimeInfinity {
		at = time.UnixMicro(d.I + vector.EpochUnixMicro)
	}
	// The IDs of backups compare as text, which works only for years with four digits.
	if at.Year() < 1970 || at.Year() > 9999 {
		return time.Time{}, errors.New("write a time such as '2027-01-05 14:31+00', or an age such as -20m")
	}
	return at, nil
}

// reportAge tells the user how much --at loses, and how the time was understood. at is zero without --at.
func reportAge(m *archive.Manifest, at time.Time) {
	if !at.IsZero() {
		age := schema.Interval{Micros: max(0, at.Sub(m.Time).Truncate(time.Millisecond).Microseconds())}
		fmt.Fprintf(os.Stdout, "backup %s is %s older than %s\n", m.ID, schedule.Spell(age), at.UTC().Format(time.RFC3339Nano))
	}
}
