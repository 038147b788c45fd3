package syscat

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
)

func queueViews() []fastiTable {
	return []fastiTable{{
		name{catalog.Fasti, "queues"},
		(*Reader).queueRows,
		"table_schema text, table_name text, is_total bool, due_by text, length int8, is_exact bool, oldest_due timestamptz",
	}}
}

// queueRows has a row for each table with a due_column, followed by one for each of its due_by values. Those reveal
// the table's rows, so the role must be allowed to select the columns in all of them.
func (r *Reader) queueRows(schema.Timestamp) (rows [][]vector.Datum, _ error) {
	me := r.view.Object(schema.RoleObject, "", r.q.Session.User)
	mayRead := func(t *schema.Table, column int) bool {
		return me != nil && column >= 0 && privilege.SeesColumn(r.view, me.ID, t, column)
	}
	tables := slices.DeleteFunc(slices.Clone(r.view.Tables()), func(t *schema.Table) bool {
		d, isQueue := t.Due()
		return !isQueue || me == nil || !mayRead(t, d.Column) && !privilege.Inherits(r.view, me.ID, schema.ReadAllStats)
	})
	backlogs, err := r.monitor.Backlogs(r.q.Go, tables)
	if err != nil {
		return nil, err
	}
	for _, t := range tables {
		d, _ := t.Due()
		add := func(isTotal bool, by, length vector.Datum, isExact bool, oldest int64) {
			rows = append(rows, []vector.Datum{
				text(t.Namespace), text(t.Name), vector.BoolDatum(isTotal), by, length, vector.BoolDatum(isExact), dueTime(d, oldest),
			})
		}
		b := backlogs[t.ID]
		if b == nil {
			add(true, vector.NullDatum, vector.NullDatum, false, math.MaxInt64)
			continue
		}
		if add(true, vector.NullDatum, number(b.Rows), true, b.Oldest); !mayRead(t, d.By) {
			continue
		}
		for _, key := range slices.Sorted(maps.Keys(b.Values)) {
			by, hasValue := strings.CutPrefix(key, "=")
			p := b.Values[key]
			add(false, orNull(!hasValue, text(by)), number(p.Rows), p.IsCounted, p.Oldest)
		}
	}
	return rows, nil
}

// dueTime converts a value of a due column to a timestamptz. It is NULL for a time that never comes.
func dueTime(d schema.Deadline, at int64) vector.Datum {
	switch {
	case at == math.MaxInt64:
		return vector.NullDatum
	case d.Unit == 0 && (d.Zone == "" || at < 0):
		return number(at)
	}
	// An integer can stand for a time that no timestamptz has.
	const limit = 1 << 57
	return number(min(max(d.UnixMicros(at), -limit), limit) - vector.EpochUnixMicro)
}
