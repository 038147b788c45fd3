package backup

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/dejaq/fasti/executor/write"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	sqlplanner "github.com/dejaq/fasti/planner"
)

// Rehearse plans the restore of an encoded Catalog into a new cluster of this release. It needs no server.
func Rehearse(encoded json.RawMessage) (*Restore, error) {
	return PlanRestore(Definition{Catalog: encoded}, Target{
		Catalog: (&catalog.View{}).In(schema.FirstDatabase), Level: cluster.MaxLevel,
		ReserveIDs: func(int) (schema.ObjectID, error) { return schema.ObjectID(catalog.FirstTableID), nil },
	})
}

// preview returns the catalog as it will be after the restore. It first removes the indexes that
// cannot be computed there, because a backup may have an index that names a dropped type.
func (p *planner) preview(stored []descriptor) (*catalog.View, error) {
	change := &schema.Change{Drop: slices.Collect(maps.Keys(p.dropped))}
	for _, d := range stored {
		d.addTo(change)
	}
	final, err := p.Catalog.With(change)
	if err != nil {
		return nil, errInvalid("%v", err)
	}
	notes := len(p.notes)
	for _, d := range stored {
		if name := d.namespace(); name != "" && name != schema.RollupNamespace && !final.In(d.database()).HoldsTables(name) {
			return nil, errInvalid("%s is in a missing schema", d)
		}
		if d.table == nil || len(d.table.Derived()) == 0 {
			continue
		}
		d.table.Indexes = slices.DeleteFunc(d.table.Indexes, func(x schema.Index) bool {
			alone := *final.TableByID(d.table.ID)
			alone.Indexes = []schema.Index{*alone.Index(x.ID)}
			_, err := newDeriver(final, &alone)
			if err != nil {
				p.notes = append(p.notes, fmt.Sprintf("index %q of %s cannot be computed and was left out: %v", x.Name, d, err))
			}
			return err != nil
		})
	}
	if len(p.notes) == notes {
		return final, nil
	}
	return p.Catalog.With(change)
}

// Deriver returns what computes the index expressions for the rows of a restored table.
func (p *Part) Deriver(id schema.TableID) (*write.Deriver, error) {
	return newDeriver(p.Final, p.Final.TableByID(id))
}

func newDeriver(view *catalog.View, t *schema.Table) (*write.Deriver, error) {
	// The planner binds the indexes as part of a DELETE, which the table's other properties could refuse.
	t = bare(descriptor{table: t}).table
	t.Materialized = nil
	derived, err := sqlplanner.Derived(view, t)
	if err != nil {
		return nil, err
	}
	return write.NewDeriver(t, derived)
}
