package schema

import "slices"

// Materialized is the part of a table's descriptor that makes the table a materialized view.
// Table.Depends lists what the query needs.
type Materialized struct {
	// Query is the defining query. Its Columns are empty, because the table has the columns.
	Query View
	// Populated is false after WITH NO DATA. Reading the view is then an error.
	Populated bool
}

func (m *Materialized) clone() *Materialized {
	if m == nil {
		return nil
	}
	c := *m
	q := &c.Query
	q.Options, q.Refs, q.GroupedKeys = slices.Clone(q.Options), slices.Clone(q.Refs), slices.Clone(q.GroupedKeys)
	return &c
}

// Kind names the table as PostgreSQL's messages do: "table" or "materialized view".
func (t *Table) Kind() string {
	if t.Materialized != nil {
		return "materialized view"
	}
	return "table"
}
