package policy

import (
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

// EarliestPresent returns now, unless t has local times in a zone that it does not name. Then the result
// is what the clock of the westernmost zone shows.
func EarliestPresent(t *schema.Table, now time.Time) time.Time {
	if t.Zone == "" && t.Sliced() && t.Columns[t.Time].IsLocal() {
		return now.Add(-12 * time.Hour)
	}
	return now
}
