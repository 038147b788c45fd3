package load

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/privilege"
)

// This file has the SQL that writes the rows of a plan. Each statement takes one array for each column.

func columnList(columns []column) string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = quote(c.name)
	}
	return strings.Join(names, ", ")
}

// selectRows returns a query for the rows in the parameters.
func selectRows(columns []column) string {
	arrays, values := make([]string, len(columns)), make([]string, len(columns))
	for i, c := range columns {
		if arrays[i], values[i] = fmt.Sprintf("$%d::%s[]", i+1, types.Of(c.typ)), quote(c.name); c.parsedAs != "" {
			values[i] += "::" + c.parsedAs
		}
	}
	return fmt.Sprintf("SELECT %s FROM unnest(%s) AS points (%s)", strings.Join(values, ", "), strings.Join(arrays, ", "), columnList(columns))
}

func (w *writer) insertStatement(p *plan) string {
	// A point may set an identity column, as COPY may. Row-level security rules out COPY, so the
	// stricter rule of INSERT applies there.
	overriding := "OVERRIDING SYSTEM VALUE"
	if privilege.RowSecurityApplies(w.view(), w.role, p.target) {
		overriding = ""
	}
	columns := p.writtenColumns()
	return fmt.Sprintf("INSERT INTO %s AS stored (%s) %s %s", w.qualified(p.Name), columnList(columns), overriding, selectRows(columns))
}

// assignments returns the SET clauses that merge the row excluded into the row stored.
func (p *plan) assignments() (updates []string) {
	for _, c := range p.writtenColumns() {
		// As in InfluxDB, the row keeps the fields that the new point does not have. Updating
		// a column that is GENERATED ALWAYS would fail the statement, and with it the new points.
		if !slices.Contains(p.key, c.ordinal) && p.target.Columns[c.ordinal].Identity != schema.IdentityAlways {
			updates = append(updates, fmt.Sprintf("%[1]s = coalesce(excluded.%[1]s, stored.%[1]s)", quote(c.name)))
		}
	}
	return updates
}

// counted makes a statement return the number of its rows.
func counted(statement string) string {
	return "WITH written AS (" + statement + " RETURNING 1) SELECT pg_catalog.count(*) FROM written"
}

// updateStatement returns a counted UPDATE that merges the rows into those that exist, or "" if that is not possible.
func (w *writer) updateStatement(p *plan) string {
	columns, updates := p.writtenColumns(), p.assignments()
	if p.key == nil || len(updates) == 0 || !w.mayUpdate(p) {
		return ""
	}
	// The conditions may name columns that the points lack, which an insert would give their defaults.
	t := w.definitionOf(p)
	conditions, names, lacking := p.sameSeries(t), columnList(columns), ""
	for i := range t.Columns {
		c := &t.Columns[i]
		isKey, operator := slices.Contains(p.key, i), "IS NOT DISTINCT FROM"
		if c.NotNull || p.isNullDistinct {
			operator = "=" // which can use the index
		}
		if isKey {
			conditions = append(conditions, fmt.Sprintf("stored.%[1]s %[2]s excluded.%[1]s", quote(c.Name), operator))
		}
		if (isKey || p.mayHoldTag(t, i)) && !slices.ContainsFunc(columns, func(sent column) bool { return sent.ordinal == i }) {
			if c.Generated || hasChangingDefault(c) {
				return ""
			}
			names += ", " + quote(c.Name)
			lacking += ", (" + cmp.Or(c.Default, "NULL") + ")::" + c.Type.Base().Qualified(quote)
		}
	}
	return counted(fmt.Sprintf("UPDATE %s AS stored SET %s FROM (SELECT *%s FROM (%s) AS sent) AS excluded (%s) WHERE %s",
		w.qualified(p.Name), strings.Join(updates, ", "), lacking, selectRows(columns), names, strings.Join(conditions, " AND ")))
}

// upsertStatement is insertStatement that merges the rows into those that exist.
func (w *writer) upsertStatement(p *plan) string {
	if p.key == nil {
		return w.insertStatement(p)
	}
	var key []string
	for _, i := range p.key {
		key = append(key, quote(p.target.Columns[i].Name))
	}
	// A role that may only insert must still get its new points stored when it repeats a request. The clause names the
	// primary key, because it would otherwise also drop the rows that another unique constraint refuses.
	keep := w.insertStatement(p) + " ON CONFLICT ON CONSTRAINT " + quote(bind.AnyPrimaryKey) + " DO NOTHING"
	target := " ON CONFLICT (" + strings.Join(key, ", ") + ") DO "
	if !slices.Equal(p.key, p.target.PrimaryKey()) {
		keep = w.insertStatement(p) + target + "NOTHING"
		// Naming the columns needs SELECT. No other constraint can be meant if there is no other.
		isUnique := func(x schema.Index) bool { return x.Unique && !slices.Equal(x.Columns(), p.key) }
		if len(p.target.PrimaryKey()) == 0 && !slices.ContainsFunc(p.target.Indexes, isUnique) {
			keep = w.insertStatement(p) + " ON CONFLICT DO NOTHING"
		}
	}
	updates, sameTags := p.assignments(), p.sameSeries(w.definitionOf(p))
	if len(updates) == 0 && len(sameTags) > 0 { // only an update compares the tags
		updates = append(updates, fmt.Sprintf("%[1]s = stored.%[1]s", quote(p.target.Columns[p.time].Name)))
	}
	update := w.insertStatement(p) + target + "UPDATE SET " + strings.Join(updates, ", ")
	switch {
	case len(updates) == 0:
		return keep
	case !w.mayUpdate(p):
		return counted(keep) // comparing the values would tell the role something about rows that it may not read
	case len(sameTags) > 0:
		return counted(update + " WHERE " + strings.Join(sameTags, " AND "))
	}
	return update
}

func (w *writer) mayUpdate(p *plan) bool {
	const needed = schema.Select | schema.Update
	have, _ := privilege.Rights(w.view(), w.role, privilege.Table(p.target))
	return have&needed == needed
}

// columnArrays returns the parameters of insertStatement.
func (w *writer) columnArrays(r rowRange) (arrays []vector.Datum) {
	var array nested.Builder
	for _, v := range w.encoder.encode(w.batch, r) {
		array.Reset(v.Kind)
		for row := range v.Len {
			array.AppendRow(v, row)
		}
		arrays = append(arrays, vector.StringDatum(string(array.AppendTo(nil))))
	}
	return arrays
}
