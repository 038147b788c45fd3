package syscat

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/stored"
)

// addIndexLiteralDependencies adds to pg_depend the indexes that stored SQL names as 'index'::regclass.
// Descriptors do not record those. pg_dump creates indexes late, and must put such a definition after them.
func (r *Reader) addIndexLiteralDependencies(e *emitter) {
	add := func(catalog string, oid uint32, texts ...stored.Text) {
		for _, index := range r.indexesNamedBy(texts) {
			e.add(r.catalogOID(catalog), oid, 0, r.catalogOID("pg_class"), index, 0, "n")
		}
	}
	for _, o := range r.view.Objects(schema.FunctionObject) {
		add("pg_proc", uint32(o.ID), stored.OfObject(o)...)
	}
	for _, o := range bind.StoredQueries(r.view) {
		add("pg_rewrite", derived(uint32(o.ID), partRule, 0), stored.OfView(o))
	}
	for _, t := range r.userTables() {
		for i := range t.Checks {
			add("pg_constraint", derived(tableOID(t), partConstraint, i+1), stored.OfCheck(t, &t.Checks[i]))
		}
		for i := range t.Indexes {
			add("pg_class", uint32(t.Indexes[i].ID), stored.OfIndex(t, &t.Indexes[i])...)
		}
	}
}

// indexesNamedBy returns the OIDs of the indexes in the literals of some texts.
func (r *Reader) indexesNamedBy(texts []stored.Text) (oids []uint32) {
	for _, text := range texts {
		if !strings.Contains(*text.SQL, "regclass") {
			continue
		}
		uses, err := bind.Analyzer{Options: r.storedOptions()}.Analyze(text)
		if err != nil {
			continue // a broken text must not make the catalog unreadable
		}
		for _, l := range uses.Literals {
			oid := uint32(l.Value.I)
			if l.Type.ID == types.Regclass && oid >= firstUserOID && len(r.find("pg_index", "indexrelid", oid)) > 0 {
				oids = append(oids, oid)
			}
		}
	}
	slices.Sort(oids)
	return slices.Compact(oids)
}
