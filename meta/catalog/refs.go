package catalog

import (
	"hash/crc32"
	"iter"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// This file finds the tables and objects that have to do with a name or an object, so that DDL need not
// look at all of them.

// reference leads from a key in its upper half to the descriptor whose ID is its lower half. A key is the ID
// of an object that the descriptor needs, the hash of an index name or of a word in its stored SQL, or
// derivedKey. Keys may collide, so a search returns some descriptors in vain.
type reference uint64

// derivedKey leads to the descriptors whose stored values a user's function may have computed. No object
// has this ID.
const derivedKey = 0

func hashOf(name string) uint32 { return crc32.ChecksumIEEE([]byte(name)) }

// references returns the references to a descriptor, each once: from some keys, from what it needs and from
// the words of its SQL.
func references(id schema.ObjectID, keys []uint32, needs func(func(schema.Dependency)), texts []string) []reference {
	needs(func(d schema.Dependency) {
		if d.ID != 0 {
			keys = append(keys, uint32(d.ID))
		}
	})
	for _, text := range texts {
		for word := range schema.Words(text) {
			keys = append(keys, hashOf(word))
		}
	}
	refs := make([]reference, len(keys))
	for i, key := range keys {
		refs[i] = reference(key)<<32 | reference(id)
	}
	slices.Sort(refs)
	return slices.Compact(refs)
}

func tableRefs(t *schema.Table) []reference {
	var keys []uint32
	if t.Kept != nil { // it needs no type, but it has to be linked again when one is dropped
		for _, d := range t.Kept.Types {
			keys = append(keys, d.OID)
		}
	} else if len(t.PrimaryKey()) > 0 {
		keys = append(keys, hashOf(t.KeyName))
	}
	for i := range t.Indexes {
		if keys = append(keys, hashOf(t.Indexes[i].Name)); len(t.Indexes[i].Depends) > 0 {
			keys = append(keys, derivedKey)
		}
	}
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Generated && len(c.Depends) > 0 {
			keys = append(keys, derivedKey)
		}
	}
	return references(schema.ObjectID(t.ID), keys, t.Needs, t.StoredSQL())
}

func objectRefs(o *schema.Object) []reference {
	var keys []uint32
	if o.Rollup() != nil {
		keys = append(keys, derivedKey)
	}
	if o.Function != nil { // the other words of a quoted body are not indexed
		for word := range schema.Words(o.Function.Body) {
			if slices.Contains(recallingWords, word) {
				keys = append(keys, hashOf(word))
			}
		}
	}
	return references(o.ID, keys, o.Needs, o.StoredSQL())
}

// follow yields the descriptors that a key leads to. find returns nil for those of other databases.
func follow[T any](refs sortedList[reference], key uint32, find func(id uint32) *T) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		lowest := reference(key) << 32
		for ref := range refs.from(seekValue(lowest)) {
			if ref>>32 != reference(key) {
				return
			}
			if x := find(uint32(ref)); x != nil && !yield(x) {
				return
			}
		}
	}
}

// tablesUnder yields the tables of the view that a key leads to.
func (v *View) tablesUnder(key uint32) iter.Seq[*schema.Table] {
	return follow(v.refs, key, func(id uint32) *schema.Table { return v.TableByID(schema.TableID(id)) })
}

// objectsUnder yields the objects of the view that a key leads to.
func (v *View) objectsUnder(key uint32) iter.Seq[*schema.Object] {
	return follow(v.objectRefs, key, func(id uint32) *schema.Object { return v.ObjectByID(schema.ObjectID(id)) })
}

// listObjectsUnder returns the objects that some keys lead to, by kind and then in the order of Objects.
func (v *View) listObjectsUnder(keys ...uint32) (list []*schema.Object) {
	for _, key := range keys {
		list = slices.AppendSeq(list, v.objectsUnder(key))
	}
	return objectsInOrder(slices.DeleteFunc(list, func(o *schema.Object) bool { return !v.lists(o) }))
}

// isNeeded reports whether a descriptor may need an object.
func (v *View) isNeeded(id schema.ObjectID) bool {
	for range v.tablesUnder(uint32(id)) {
		return true
	}
	for range v.objectsUnder(uint32(id)) {
		return true
	}
	return false
}

// ObjectsNeeding returns the stored objects of a kind that need one of some objects (schema.Object.Needs),
// and perhaps a few others of that kind, in the order of Objects.
func (v *View) ObjectsNeeding(kind schema.ObjectKind, ids ...schema.ObjectID) []*schema.Object {
	keys := make([]uint32, len(ids))
	for i, id := range ids {
		keys[i] = uint32(id)
	}
	return slices.DeleteFunc(v.listObjectsUnder(keys...), func(o *schema.Object) bool { return o.Kind != kind })
}

// ObjectsMentioning returns the objects of a kind whose stored SQL has one of some words (schema.Words), and
// perhaps a few others of that kind, in the order of Objects.
func (v *View) ObjectsMentioning(kind schema.ObjectKind, words ...string) []*schema.Object {
	keys := make([]uint32, len(words))
	for i, word := range words {
		keys[i] = hashOf(word)
	}
	return slices.DeleteFunc(v.listObjectsUnder(keys...), func(o *schema.Object) bool { return o.Kind != kind })
}

// recallingWords name the functions that tell which value a session has taken from a sequence.
var recallingWords = []string{"currval", "lastval"}

// MayRecallValues is false if no function, view, default or other stored SQL mentions currval or lastval.
func (v *View) MayRecallValues() bool {
	return slices.ContainsFunc(recallingWords, func(word string) bool {
		return len(v.listObjectsUnder(hashOf(word)))+len(v.TablesMentioning(word)) > 0
	})
}

// OwnedSequences returns the sequences that belong to the columns of a table, in the order of Objects.
func (v *View) OwnedSequences(table schema.ObjectID) []*schema.Object {
	return slices.DeleteFunc(v.ObjectsNeeding(schema.SequenceObject, table), func(o *schema.Object) bool { return o.Sequence.OwnerTable != table })
}

// TablesWithDerivedValues returns the tables with an index or a generated column that depends on another
// object, such as a function, and perhaps a few others, in the order of Tables.
func (v *View) TablesWithDerivedValues() []*schema.Table {
	return InOrder(slices.Collect(v.tablesUnder(derivedKey)))
}

// TablesNeeding returns the tables that need one of some objects (schema.Table.Needs), and perhaps a few
// others, in the order of Tables.
func (v *View) TablesNeeding(ids ...schema.ObjectID) (list []*schema.Table) {
	for _, id := range ids {
		list = slices.AppendSeq(list, v.tablesUnder(uint32(id)))
	}
	return InOrder(slices.DeleteFunc(list, func(t *schema.Table) bool { return t.Kept != nil }))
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
