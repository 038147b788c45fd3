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

// Index returns the named index and its table, nil if there is none.
func (v *View) Index(namespace, name string) (*schema.Table, *schema.Index) {
	for _, t := range v.named().byName {
		if t.Namespace != namespace {
			continue
		}
		if x := t.IndexNamed(name); x != nil {
			return t, x
		}
	}
	return nil, nil
}

// TableByKeyName returns the table whose primary key has the name, or nil. Earlier releases
// allowed several such tables; it then returns the first.
func (v *View) TableByKeyName(namespace, name string) *schema.Table {
	for _, t := range v.named().byName {
		if t.Namespace == namespace && len(t.Key) > 0 && t.KeyName == name {
			return t
		}
	}
	return nil
}
