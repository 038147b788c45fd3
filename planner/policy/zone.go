package policy

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/value"
)

// RetentionTime returns the instant by which the retention of t is applied at now. That is now, unless
// t has local times in an unknown zone. Those may be in UTC, or in the zone that any role has in the
// table's database. The clock that is furthest behind decides, so that no row goes early.
func RetentionTime(view *catalog.View, t *schema.Table, now time.Time, zones *value.Zones) time.Time {
	if t.Zone != "" || !t.Sliced() || !t.Columns[t.Time].IsLocal() {
		return now
	}
	var settings []string
	if database := view.All().ObjectByID(t.DatabaseID()); database != nil {
		for _, s := range database.Settings {
			settings = append(settings, s.Text)
		}
	}
	for _, role := range view.All().Objects(schema.RoleObject) {
		settings = append(settings, role.Role.Settings...)
	}
	readings := []time.Time{now}
	// The source of a continuous aggregate may have got its zone only later.
	if o := view.All().ObjectByID(t.RollupID()); t.RollupID() != 0 && o != nil {
		if source := view.All().RollupSource(o); source != nil {
			readings = append(readings, source.Present(now))
		}
	}
	for _, setting := range settings {
		if name, text, _ := strings.Cut(setting, "="); strings.EqualFold(name, "timezone") {
			if hours, err := strconv.ParseFloat(text, 64); err == nil && hours > -200 && hours < 0 { // east of UTC, unlike in a POSIX zone
				readings = append(readings, now.Add(time.Duration(hours*float64(time.Hour))))
			} else if zone, ok := zones.Load(text); ok && err != nil {
				readings = append(readings, schema.WallClock(now, zone))
			}
		}
	}
	return slices.MinFunc(readings, time.Time.Compare)
}
