package syscat

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/server/service/monitor"
)

// This file has the view fasti.tables.

// tableFacts is what one row of the view is made from.
type tableFacts struct {
	*schema.Table
	shards int
	// These are NULL while a group of the table has no leader.
	rows, bytes, rawBytes vector.Datum
}

type tableColumn struct {
	name, sqlType string
	value         func(tableFacts) vector.Datum
}

// releasedTableColumns keeps columns in the places where programs know them. Options that it does not
// name follow at the end, so add a new one here once it has been released.
const releasedTableColumns = "table_schema table_name table_id time_column origin slice max_rows partitions partition_by order_by " +
	"primary_key replicas retention gc_ttl shards rows bytes due_column due_by due_unit ttl_column ttl_unit " +
	"time_unit partition_stripe retention_paused"

// tableColumns returns the columns of the view: one for each table option, and some others.
func tableColumns() []tableColumn {
	columns := []tableColumn{
		{"table_schema", "text", func(t tableFacts) vector.Datum { return text(t.Namespace) }},
		{"table_name", "text", func(t tableFacts) vector.Datum { return text(t.Name) }},
		{"table_id", "int4", func(t tableFacts) vector.Datum { return number(t.ID) }},
		{"primary_key", "text", func(t tableFacts) vector.Datum { return ddl.ColumnNames(t.Table, t.PrimaryKey()) }},
		{"shards", "int8", func(t tableFacts) vector.Datum { return number(t.shards) }},
		{"rows", "int8", func(t tableFacts) vector.Datum { return t.rows }},
		{"bytes", "int8", func(t tableFacts) vector.Datum { return t.bytes }},
	}
	for _, o := range ddl.OptionColumns() {
		columns = append(columns, tableColumn{o.Name, o.Type, func(t tableFacts) vector.Datum { return o.Value(t.Table) }})
	}
	columns = append(columns, tableColumn{"raw_bytes", "int8", func(t tableFacts) vector.Datum { return t.rawBytes }})
	released := strings.Fields(releasedTableColumns)
	place := func(c tableColumn) int {
		if i := slices.Index(released, c.name); i >= 0 {
			return i
		}
		return len(released)
	}
	slices.SortStableFunc(columns, func(a, b tableColumn) int { return cmp.Compare(place(a), place(b)) })
	return columns
}

// tableColumnList returns the columns as CREATE TABLE would list them.
func tableColumnList() string {
	var list []string
	for _, c := range tableColumns() {
		list = append(list, c.name+" "+c.sqlType)
	}
	return strings.Join(list, ", ")
}

func (r *Reader) tableRows(ts schema.Timestamp) ([][]vector.Datum, error) {
	usage, err := r.monitor.Usage(r.q.Go, monitor.Query{After: ts, Disk: true, Partial: true})
	if err != nil {
		return nil, err
	}
	columns := tableColumns()
	var rows [][]vector.Datum
	for _, t := range r.view.Tables() {
		if t.RollupID() != 0 {
			continue
		}
		shards := r.cluster.View().Shards(t.Storage(), minTime, maxTime, true)
		totals := usage.Tables[t.Storage()]
		isUnknown := slices.ContainsFunc(shards, func(s schema.Shard) bool { return slices.Contains(usage.Missing, s.Group) })
		facts := tableFacts{t, len(shards), orNull(isUnknown, number(totals.Rows)), orNull(isUnknown, number(totals.Size())), orNull(isUnknown, number(totals.Written))}
		row := make([]vector.Datum, len(columns))
		for i, c := range columns {
			row[i] = c.value(facts)
		}
		rows = append(rows, row)
	}
	return rows, nil
}
