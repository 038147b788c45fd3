package schema

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Materialized is the part of a table's descriptor that makes the table a materialized view.
// Table.Depends lists what the query needs.
type Materialized struct {
	// Query is the defining query. Its Columns are empty, because the table has the columns.
	Query View
	// Populated is false after WITH NO DATA. Reading the view is then an error.
	Populated bool
}

// The fields of the message tableMaterialized.
const (
	materializedQuery     = 1 // message: a view
	materializedPopulated = 2 // varint, 1
)

func appendMaterialized(b []byte, num protowire.Number, m *Materialized) []byte {
	if m == nil {
		return b
	}
	body := appendMessage(nil, materializedQuery, appendView(nil, &m.Query))
	return appendMessage(b, num, appendBool(body, materializedPopulated, m.Populated))
}

func (m *Materialized) field(num protowire.Number, f field) error {
	switch num {
	case materializedQuery:
		return f.message(m.Query.field)
	case materializedPopulated:
		m.Populated = f.num != 0
	default: // a field of a later release
	}
	return nil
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
