package syscat

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// publicationSources are the catalogs of publications.
func publicationSources() map[string]source {
	each := func(rows func(*Reader, *emitter, *schema.Object)) source {
		return source{rows: func(r *Reader, e *emitter) error {
			for _, o := range r.view.Objects(schema.PublicationObject) {
				rows(r, e, o)
			}
			return nil
		}}
	}
	return map[string]source{
		"pg_publication": each(func(_ *Reader, e *emitter, o *schema.Object) {
			has := func(op schema.Operations) bool { return o.Publication.Operations&op != 0 }
			e.add(uint32(o.ID), o.Name, owner(o.Owner), o.Publication.AllTables, has(schema.OpInsert), has(schema.OpUpdate), has(schema.OpDelete), has(schema.OpTruncate), o.Publication.IsViaRoot, "n")
		}),
		"pg_publication_rel": each(func(r *Reader, e *emitter, o *schema.Object) {
			for _, t := range r.view.Tables() {
				if t.IsListedIn(o) {
					e.add(derived(tableOID(t), partRule, 1+t.Feed.Find(o)), uint32(o.ID), tableOID(t), nil, nil)
				}
			}
		}),
		"pg_publication_namespace": each(func(r *Reader, e *emitter, o *schema.Object) {
			for i, id := range o.Publication.Namespaces {
				if r.view.ObjectByID(id) != nil {
					e.add(derived(uint32(o.ID), partRule, i), uint32(o.ID), r.namespaceOID(r.view.ObjectByID(id).Name))
				}
			}
		}),
		"pg_publication_tables": each(func(r *Reader, e *emitter, o *schema.Object) {
			for _, t := range r.publishedTables(o) {
				var columns []string
				for _, i := range publishedColumns(t) {
					columns = append(columns, t.Columns[i].Name)
				}
				e.add(o.Name, t.Namespace, t.Name, columns, nil)
			}
		}),
	}
}

// publishedTables returns the tables under whose names a publication sends rows.
func (r *Reader) publishedTables(o *schema.Object) []*schema.Table {
	return slices.DeleteFunc(r.userTables(), func(t *schema.Table) bool {
		i := t.Feed.Find(o)
		return i < 0 || t.Feed.Publications[i].Root.Height > 0 || t.Partitioning != nil && !o.Publication.IsViaRoot
	})
}

// publishedColumns returns the ordinals of the columns that a feed sends. A subscriber of PostgreSQL 18 copies exactly these.
func publishedColumns(t *schema.Table) (ordinals []int) {
	for i := range t.Columns {
		if !t.Columns[i].Generated {
			ordinals = append(ordinals, i)
		}
	}
	return ordinals
}

// addPublicationDependencies lets a parallel pg_restore create a publication and its members before it joins them.
func (r *Reader) addPublicationDependencies(e *emitter) {
	publications := r.catalogOID("pg_publication")
	for _, link := range []struct{ catalog, publication, member, memberCatalog string }{
		{"pg_publication_rel", "prpubid", "prrelid", "pg_class"},
		{"pg_publication_namespace", "pnpubid", "pnnspid", "pg_namespace"},
	} {
		for _, o := range r.view.Objects(schema.PublicationObject) {
			for _, w := range r.find(link.catalog, link.publication, uint32(o.ID)) {
				e.add(r.catalogOID(link.catalog), w.oid("oid"), 0, publications, uint32(o.ID), 0, "a")
				e.add(r.catalogOID(link.catalog), w.oid("oid"), 0, r.catalogOID(link.memberCatalog), w.oid(link.member), 0, "a")
			}
		}
	}
}

// tablesOfPublications is pg_get_publication_tables. With VARIADIC, its one argument is an array of names.
func (r *Reader) tablesOfPublications(isSpread bool) func(*op.Context, []vector.Datum, func([]vector.Datum) error) error {
	return func(_ *op.Context, names []vector.Datum, add func([]vector.Datum) error) error {
		if isSpread {
			array := names[0]
			names = nil
			collect := func(element []vector.Datum) error { names = append(names, element[0]); return nil }
			if err := expandArray(types.Of(types.Text).Array(), array, collect); err != nil {
				return err
			}
		}
		for _, name := range names {
			o := r.view.Object(schema.PublicationObject, "", name.S)
			if o == nil {
				return sqlerr.New(sqlerr.UndefinedObject, "publication \"%s\" does not exist", name.S)
			}
			for _, t := range r.publishedTables(o) {
				numbers := strings.Trim(fmt.Sprint(ids(t, publishedColumns(t))), "[]")
				columns, err := value.Parse(types.Vector(types.Int2), numbers, value.Default())
				if err == nil {
					err = add([]vector.Datum{number(o.ID), number(t.ID), columns, vector.NullDatum})
				}
				if err != nil {
					return err
				}
			}
		}
		return nil
	}
}

// identityIndex returns the OID of the index of REPLICA IDENTITY USING INDEX, or 0.
func identityIndex(t *schema.Table) uint32 {
	if t.Feed.Identity == schema.ReplicaIndex && t.IdentityKey() != nil {
		return referencedIndex(t, t.Feed.IdentityKey)
	}
	return 0
}
