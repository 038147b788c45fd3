package catalog

import "github.com/dejaq/fasti/meta/schema"

// indexNames returns the keys of the names of a table's indexes, which share theirs with
// tables, as relations do in PostgreSQL.
func indexNames(t *schema.Table) []string {
	names := make([]string, len(t.Indexes))
	for i := range t.Indexes {
		names[i] = nameKey(t.Database, t.Namespace, t.Indexes[i].Name)
	}
	return names
}

// findByIndexName returns the first table by name of those in a namespace that may have an index or a
// primary key of that name, and for which has confirms it.
func (v *View) findByIndexName(namespace, name string, has func(*schema.Table) bool) (first *schema.Table) {
	for t := range v.named().tablesUnder(hashOf(name)) {
		if t.Namespace == namespace && has(t) && (first == nil || t.Name < first.Name) {
			first = t
		}
	}
	return first
}

// Index returns the named index and its table, nil if there is none.
func (v *View) Index(namespace, name string) (*schema.Table, *schema.Index) {
	if t := v.findByIndexName(namespace, name, func(t *schema.Table) bool { return t.IndexNamed(name) != nil }); t != nil {
		return t, t.IndexNamed(name)
	}
	return nil, nil
}

// TableByKeyName returns the table whose primary key has the name, or nil. Earlier releases
// allowed several such tables; it then returns the first.
func (v *View) TableByKeyName(namespace, name string) *schema.Table {
	return v.findByIndexName(namespace, name, func(t *schema.Table) bool { return len(t.PrimaryKey()) > 0 && t.KeyName == name })
}
