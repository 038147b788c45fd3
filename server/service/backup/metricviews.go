package backup

import (
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// The Prometheus endpoint creates a view for each new metric, without being asked. Unlike other
// objects outside the backup, such a view must not keep a restore from overwriting its tables.

// isMetricView reports whether d is a view in the schema metrics that needs only the endpoint's tables.
func isMetricView(view *catalog.View, d descriptor) bool {
	if !d.is(schema.ViewObject) || d.namespace() != "metrics" || d.object.Rollup() != nil {
		return false
	}
	needsOthers := false
	d.needs(func(id schema.ObjectID) {
		needed := lookUp(view, id)
		needsOthers = needsOthers || !needed.is(schema.RoleObject) && (needed.table == nil || needed.namespace() != "prometheus")
	})
	return !needsOthers
}

// carryOverViews adds the metrics' views to the drops, if they can read the replacements of their tables.
func (p *planner) carryOverViews(all []descriptor) {
	sameColumn := func(a, b schema.Column) bool { return a.ID == b.ID && a.Name == b.Name && a.Type.ID == b.Type.ID }
	for _, d := range all {
		if p.dropped[d.id()] != 0 || !isMetricView(p.Catalog, d) {
			continue
		}
		var replacement schema.ObjectID
		fits := true
		d.needs(func(id schema.ObjectID) {
			if old := lookUp(p.Catalog, id).table; old != nil && p.dropped[id] != 0 {
				replacement = p.dropped[id]
				saved := p.saved[replacement].table
				fits = fits && saved != nil && slices.EqualFunc(old.Columns, saved.Columns, sameColumn)
			}
		})
		if replacement != 0 && fits {
			p.dropped[d.id()], p.carried = replacement, append(p.carried, d)
		}
	}
}

// recreateCarriedViews returns copies of the carried views that read the restored tables. They keep
// their privileges and options, which matter as soon as their metrics get samples again.
func (p *planner) recreateCarriedViews() (copies []descriptor, err error) {
	if len(p.carried) == 0 {
		return nil, nil
	}
	first, err := p.ReserveIDs(len(p.carried))
	if err != nil {
		return nil, err
	}
	for i, old := range p.carried {
		d := descriptor{object: old.object.Clone()}
		d.object.Version = 0
		d.renumber(func(id schema.ObjectID) schema.ObjectID {
			switch {
			case id == old.id():
				return first + schema.ObjectID(i)
			case p.dropped[id] != 0:
				return p.ids[p.dropped[id]]
			}
			return id
		})
		copies = append(copies, d)
	}
	return copies, nil
}
