package load

import (
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/point"
)

// InfluxDB keeps databases and retention policies apart, so their points must not replace each other in one
// table. A new table's comment names those of the request that creates it, and others get a table of their
// own in the same schema. That needs no further privilege, and survives dumps and backups.

const originPrefix = "Points of the InfluxDB database "

// findTable returns the table of a plan, or nil if it has to be created. It renames the plan if
// the table with the measurement's name belongs to another origin.
func (l *loader) findTable(view *catalog.View, p *plan) *schema.Table {
	target := view.Table(l.namespace, p.Name)
	if !l.mayRedirect || p.isRedirected {
		return target
	}
	name := point.Shorten(l.origin + "." + p.Name)
	own := view.Table(l.namespace, name)
	if own == nil && (target == nil || !strings.HasPrefix(target.Comment, originPrefix) || target.Comment == originPrefix+l.origin) {
		return target
	}
	p.Name, p.isRedirected, p.checkTime = name, true, nil
	return own
}

// recordOrigin returns the statement that follows the creation of a plan's table.
func (l *loader) recordOrigin(p *plan) string {
	return "COMMENT ON TABLE " + l.qualified(p.Name) + " IS " + literal(originPrefix+l.origin)
}
