package timescale

import (
	"cmp"
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/builtin/datetime"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// showChunks is show_chunks.
func showChunks(r Session, q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	if !c.Given("relation") {
		return nil, sqlerr.New(sqlerr.UndefinedTable, "invalid hypertable or continuous aggregate")
	}
	t, err := c.Table(r.Tx.View(), "relation")
	if err != nil {
		return nil, err
	}
	if ddl.HasTimeFunction(t) {
		return computedChunks(r, q, c, t)
	}
	starts, err := selectChunks(r, q, c, t)
	if err != nil {
		return nil, err
	}
	// As in the views, chunks that the role may not see are left out without an error.
	if a, err := r.Identity.Authority(); err != nil || !a.IsSuperuser && !privilege.SeesShards(a.View, a.Current.ID, t) {
		return nil, err
	}
	return chunkNames(q, t, slices.Concat(starts...)), nil
}

// dropChunks is drop_chunks. It waits for the table's writers and notes the slices, which are
// removed when the transaction has committed; see pendingDrop.
func dropChunks(r Session, q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	if !slices.ContainsFunc([]string{"older_than", "newer_than", "created_before", "created_after"}, c.Given) {
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "invalid time range for dropping chunks").
			WithHint("At least one of older_than, newer_than, created_before and created_after must be provided.")
	}
	var locked schema.TableID
	for {
		t, err := c.Table(r.Tx.View(), "relation")
		if err != nil {
			return nil, err
		}
		if ddl.HasTimeFunction(t) {
			names, err := computedChunks(r, q, c, t)
			return reportDropped(r, c, names), err
		}
		starts, err := selectChunks(r, q, c, t)
		if err == nil {
			err = r.CheckNotWrittenByCaller(c, t.Storage())
		}
		if err != nil || len(starts) == 0 {
			return nil, err
		}
		if locked != t.Storage() {
			if err := archiveAhead(r, q, t, starts); err != nil {
				return nil, err
			}
			// The table may change while the lock is awaited, so the chunks are selected again.
			if err := r.Tx.LockForDrop(q.Go, t); err != nil {
				return nil, err
			}
			locked = t.Storage()
			continue
		}
		now, err := r.Engine.DB.Now(q.Go)
		if err != nil {
			return nil, r.Translate(err)
		}
		for _, neighbours := range starts {
			r.Tx.DropAtCommit(t, neighbours, now)
		}
		return reportDropped(r, c, chunkNames(q, t, slices.Concat(starts...))), nil
	}
}

// reportDropped sends the messages that the argument verbose asks for, and returns names.
func reportDropped(r Session, c *ddl.Call, names [][]vector.Datum) [][]vector.Datum {
	for i := 0; i < len(names) && c.Bool("verbose"); i++ {
		r.Notice(&sqlerr.Error{Severity: "INFO", Code: sqlerr.SuccessfulCompletion, Message: "dropping chunk " + names[i][0].S})
	}
	return names
}

// checkMayDropChunks checks that the current role may drop slices of t, and that t allows it.
func checkMayDropChunks(r Session, t *schema.Table) error {
	a, err := r.Identity.Authority()
	switch {
	case err != nil:
		return err
	case !a.IsSuperuser && !privilege.Owns(a.View, a.Current.ID, t.Owner):
		return sqlerr.New(sqlerr.InsufficientPrivilege, "must be owner of table %s", t.Name)
	case slices.ContainsFunc(a.View.Lineage(t), func(t *schema.Table) bool { return len(t.Referrers) > 0 }):
		return sqlerr.NotSupported("drop_chunks of a table that foreign keys refer to")
	}
	if name := t.TimelessIndex(); name != "" && !ddl.HasTimeFunction(t) {
		return sqlerr.NotSupported("drop_chunks of a table with the unique index \"%s\"", name).
			WithHint("Add column \"%s\" to the index.", t.Columns[t.Time].Name)
	}
	if t.Retention != 0 || ddl.HasTimeFunction(t) { // the column is settled
		return r.Engine.CheckClock(r.Engine.Clock())
	}
	return cmp.Or(ddl.CheckTimeChosen(t, "drop_chunks"), r.Engine.CheckClock(r.Engine.Clock()))
}

// selectChunks returns the starts of the slices that a call of show_chunks or drop_chunks selects, in
// order. It has one list for each selected range that has slices.
func selectChunks(r Session, q *op.Context, c *ddl.Call, t *schema.Table) (selected [][]int64, err error) {
	if err := ddl.CheckHypertable(t); err != nil {
		return nil, err
	}
	ranges, err := selectedRanges(r, q, c, t)
	if err == nil && c.Sig.ChangesTables {
		err = checkMayDropChunks(r, t) // before the notice, which tells that chunks exist
	}
	if err != nil {
		return nil, err
	}
	for _, times := range ranges {
		shards := r.Engine.DB.Retention.List(t, times.from, times.before)
		if all := len(shards); c.Sig.ChangesTables {
			if shards = r.Engine.Rollups.Droppable(t, times.from, times.before, shards); len(shards) < all {
				r.Notice(&sqlerr.Error{
					Severity: "NOTICE", Code: sqlerr.SuccessfulCompletion,
					Message: "keeping chunks that share a bucket of a continuous aggregate with times outside the range",
				})
			}
		}
		var starts []int64
		for _, id := range shards {
			if !r.Tx.DropsSlice(t, id.Start) {
				starts = append(starts, id.Start)
			}
		}
		if slices.Sort(starts); len(starts) > 0 {
			selected = append(selected, slices.Compact(starts))
		}
	}
	return selected, nil
}

func chunkNames(q *op.Context, t *schema.Table, starts []int64) [][]vector.Datum {
	rows := make([][]vector.Datum, len(starts))
	for i, start := range starts {
		rows[i] = []vector.Datum{vector.StringDatum(t.Namespace + "." + syscat.ChunkName(t, start, q.Values))}
	}
	return rows
}

// chunkBound converts the argument older_than or newer_than to µs as the time column of t counts them.
func chunkBound(q *op.Context, t *schema.Table, arg expr.Const) (_ int64, err error) {
	column := t.Columns[t.Time].Type.Plain()
	if arg.T.IsString() {
		if arg.Value, err = value.Parse(column, arg.Value.S, q.Values); err != nil {
			return 0, err
		}
		arg.T = column
	}
	integers, given := t.TimeUnit != 0, arg.T.ID
	location := q.Values.Zone
	if t.Zone != "" && t.Columns[t.Time].IsLocal() {
		location, _ = schema.LoadZone(t.Zone)
	}
	us, zone := arg.Value.I, value.NewZoneMemo(location)
	switch {
	case integers && (given == types.Int2 || given == types.Int4 || given == types.Int8):
		return t.IntegerTime(us), nil
	case given == types.Interval && !t.UnitUnknown:
		now := q.Now.UnixMicro() - vector.EpochUnixMicro
		if us, err = datetime.Ago(now, vector.IntervalOf(arg.Value.W), location); err != nil {
			return 0, err
		}
		if integers {
			return us + vector.EpochUnixMicro, nil
		}
		given = types.Timestamptz
	case !integers && given == types.Date:
		us = dateMicros(us)
	case integers || given != types.Timestamp && given != types.Timestamptz:
		return 0, sqlerr.New(sqlerr.InvalidParameterValue, "invalid time argument type \"%s\"", arg.T.Plain()).
			WithHint("Try casting the argument to \"%s\".", column)
	}
	switch {
	case us == math.MinInt64 || us == math.MaxInt64:
	case given == types.Timestamptz && column.ID != types.Timestamptz:
		us = zone.ToLocal(us)
	case given != types.Timestamptz && column.ID == types.Timestamptz:
		us = zone.ToUTC(us)
	}
	return us, nil
}

// dateMicros returns the midnight of a date, or an infinity if that is no timestamp.
func dateMicros(days int64) int64 {
	const day int64 = 24 * 3600e6
	switch {
	case days >= math.MaxInt64/day:
		return math.MaxInt64
	case days <= math.MinInt64/day:
		return math.MinInt64
	}
	return days * day
}
