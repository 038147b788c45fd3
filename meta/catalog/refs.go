package catalog

import (
	"hash/crc32"
	"iter"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// This file finds the tables that have to do with a name or an object, so that DDL need not look at all
// tables.

// tableRef leads from a key in its upper half to the table whose ID is its lower half. A key is the ID of an
// object that the table needs, or the hash of an index name or of a word in the table's stored SQL. Keys may
// collide, so a search returns some tables in vain.
type tableRef uint64

func hashOf(name string) uint32 { return crc32.ChecksumIEEE([]byte(name)) }

// tableRefs returns the references to a table, each once.
func tableRefs(t *schema.Table) (refs []tableRef) {
	add := func(key uint32) { refs = append(refs, tableRef(key)<<32|tableRef(t.ID)) }
	if len(t.Key) > 0 {
		add(hashOf(t.KeyName))
	}
	for i := range t.Indexes {
		add(hashOf(t.Indexes[i].Name))
	}
	t.Needs(func(d schema.Dependency) {
		if d.ID != 0 {
			add(uint32(d.ID))
		}
	})
	for _, text := range t.StoredSQL() {
		for word := range schema.Words(text) {
			add(hashOf(word))
		}
	}
	slices.Sort(refs)
	return slices.Compact(refs)
}

// tablesUnder yields the tables of the view that a key leads to.
func (v *View) tablesUnder(key uint32) iter.Seq[*schema.Table] {
	return func(yield func(*schema.Table) bool) {
		lowest := tableRef(key) << 32
		for ref := range v.refs.from(seekValue(lowest)) {
			if ref>>32 != tableRef(key) {
				return
			}
			// The table is nil if it belongs to another database.
			if t := v.TableByID(schema.TableID(ref - lowest)); t != nil && !yield(t) {
				return
			}
		}
	}
}

// TablesNeeding returns the tables that need one of some objects (schema.Table.Needs), and perhaps a few
// others, in the order of Tables.
func (v *View) TablesNeeding(ids ...schema.ObjectID) (list []*schema.Table) {
	for _, id := range ids {
		list = slices.AppendSeq(list, v.tablesUnder(uint32(id)))
	}
	return InOrder(list)
}

// TablesMentioning returns the tables whose stored SQL has one of some words (schema.Words), and perhaps a
// few others, in the order of Tables.
func (v *View) TablesMentioning(words ...string) (list []*schema.Table) {
	for _, word := range words {
		list = slices.AppendSeq(list, v.tablesUnder(hashOf(word)))
	}
	return InOrder(list)
}

// InOrder sorts some tables of one view as View.Tables does, and removes the duplicates. It reuses the slice.
func InOrder(tables []*schema.Table) []*schema.Table {
	slices.SortFunc(tables, compareTables)
	return slices.Compact(tables)
}
