package schedule

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

// ShortKeep is the time for keeping backups below which the user has probably mistaken the unit.
const ShortKeep = 24 * time.Hour

// Spell returns an interval with its units written out, as in "1 day 12 hours".
func Spell(iv schema.Interval) string {
	var parts []string
	add := func(n float64, unit string) {
		if n == 1 {
			parts = append(parts, "1 "+unit)
		} else if n != 0 {
			parts = append(parts, strconv.FormatFloat(n, 'f', -1, 64)+" "+unit+"s")
		}
	}
	const minute, hour, day = 60e6, 3600e6, 86400e6
	add(float64(iv.Months), "month")
	add(float64(int64(iv.Days)+iv.Micros/day), "day")
	add(float64(iv.Micros%day/hour), "hour")
	add(float64(iv.Micros%hour/minute), "minute")
	add(float64(iv.Micros%minute)/1e6, "second")
	return cmp.Or(strings.Join(parts, " "), "0 seconds")
}

// Review returns what the settings mean, and warnings about those that are probably mistakes.
func (s *Service) Review(settings Settings) (meaning string, warnings []string) {
	every, keep := Spell(settings.Every), Spell(settings.Keep)
	const units = "; a number without a unit means seconds, and m means minutes"
	if seconds(settings.Keep) < ShortKeep.Seconds() {
		warnings = append(warnings, "keep is only "+keep+", which leaves little time to notice a loss")
	}
	if seconds(settings.Every) < time.Minute.Seconds() {
		warnings = append(warnings, "schedule_interval is only "+every+units)
	}
	meaning = fmt.Sprintf("backups are scheduled at intervals of %s, and are kept for %s", every, keep)
	if thin := settings.ThinAfter; thin != nil {
		meaning += "; after " + Spell(*thin) + ", only the last one of each day stays"
		if seconds(*thin) <= seconds(settings.Every) {
			warnings = append(warnings, "thin_after is only "+Spell(*thin)+", so each backup replaces the previous one of its day")
		}
	}
	if warning := s.opts.WarnAboutPlace(settings.Place); warning != "" {
		warnings = append(warnings, warning)
	}
	return meaning, warnings
}
