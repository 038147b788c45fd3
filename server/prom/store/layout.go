package store

import (
	"context"
	_ "embed" // for layout.sql
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/session"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	layoutVersion           = 1
	tableSchema, viewSchema = "prometheus", "metrics"
	// schemaComment marks the schemas that this package has created. It is stored, so it must stay.
	schemaComment = "Created by the Prometheus endpoint"
	remedy        = "; restore the schema prometheus, or rename it to start afresh"
)

//go:embed layout.sql
var layoutSQL string

// stripeOptions gives a series one shard in each slice. Without it, a large fleet fills several shards in a
// slice, and each has a few samples of every series. Hashing would split each request over all
// partitions, while the series of one target have neighbouring IDs and so share a stripe.
const stripeOptions = "partitions = 16, partition_by = 'series_id', partition_stripe = 8192"

// sliceOptions gives a series long runs of samples. A query opens several chunks for each run, which with
// the default slices would take most of its time. docs/prometheus.md has the same options.
const sliceOptions = "slice = '2 hours', merge_after = '1 day'"

// HasCreated reports whether a schema exists only because of this package.
func HasCreated(view *catalog.View, name string) bool {
	o := view.Object(schema.NamespaceObject, "", name)
	return o != nil && o.Comment == schemaComment
}

// layout has the tables of one database.
type layout struct{ state, totals, series, samples, metadata *schema.Table }

// findLayout returns nil if the database has no layout. It checks the columns, because users can
// alter the tables, and the code relies on their types.
func findLayout(view *catalog.View) (l *layout, err error) {
	if view.Table(tableSchema, "state") == nil {
		return nil, nil
	}
	type columns map[string]types.ID
	find := func(name string, needed columns) *schema.Table {
		t := view.Table(tableSchema, name)
		for column, id := range needed {
			if t == nil || !slices.ContainsFunc(t.Columns, func(c schema.Column) bool { return c.Name == column && c.Type.ID == id }) {
				err = sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "the Prometheus endpoint needs a table prometheus.%s with a column %s of type %s"+remedy,
					name, column, types.Of(id))
			}
		}
		return t
	}
	l = &layout{
		state:    find("state", columns{"version": types.Int4, "generation": types.Int8, "writer": types.Int8}),
		totals:   find("totals", columns{"last_series_id": types.Int8, "series": types.Int8, "max_series": types.Int8}),
		series:   find("series", columns{"id": types.Int8, "hash": types.Int4, "labels": types.JSONB, "sweep": types.Int8}),
		samples:  find("samples", columns{"series_id": types.Int8, "time": types.Timestamptz, "value": types.Float8}),
		metadata: find("metadata", columns{"metric": types.Text, "type": types.Text, "help": types.Text, "unit": types.Text}),
	}
	if err != nil {
		return nil, err
	}
	return l, nil
}

// ensureLayout creates the layout in one transaction, unless it exists.
func (s *Store) ensureLayout(ctx context.Context, conn *session.Direct) error {
	if l, err := findLayout(conn.View()); l != nil || err != nil {
		return err
	}
	script := layoutSQL + "ALTER TABLE prometheus.samples SET (" + stripeOptions + ", " + sliceOptions + ")"
	// CREATE SCHEMA IF NOT EXISTS would need the privilege even if the schema exists.
	for _, name := range []string{tableSchema, viewSchema} {
		if !conn.View().HoldsTables(name) {
			script = "CREATE SCHEMA " + name + "; COMMENT ON SCHEMA " + name + " IS '" + schemaComment + "';" + script
		}
	}
	err := conn.Exec(ctx, script)
	if err != nil && s.opts.Engine.CatchUp(ctx) == nil {
		if l, _ := findLayout(conn.View()); l != nil {
			return nil // a concurrent request was first
		}
	}
	return err
}

// state is the row of prometheus.state.
type state struct{ generation, writer int64 }

// readState reads the state with a locking clause, which may be empty, and checks the version.
func readState(ctx context.Context, conn *session.Direct, locking string) (state, error) {
	rows, err := conn.Rows(ctx, "SELECT version, generation, writer FROM prometheus.state WHERE id = 1 "+locking)
	switch {
	case err != nil:
		return state{}, err
	case len(rows) != 1:
		return state{}, errNoRow("state")
	case rows[0][0].I != layoutVersion:
		return state{}, sqlerr.NotSupported("version %d of the tables in the schema prometheus", rows[0][0].I)
	}
	return state{rows[0][1].I, rows[0][2].I}, nil
}

func errNoRow(table string) error {
	return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "the table prometheus.%s must have one row"+remedy, table)
}

// hashKey returns the value of series.hash: the low half of the key's XXH64.
func hashKey(k sample.Key) int64 { return int64(int32(xxhash.Sum64(k))) }

// toTimestamp converts Unix milliseconds to a timestamptz. It moves a time that no sample can have
// to just outside the valid range, so that it does not overflow.
func toTimestamp(millis int64) int64 {
	return min(max(millis, -sample.MaxTime-1), sample.MaxTime+1)*1000 - vector.EpochUnixMicro
}

func toMillis(timestamp int64) int64 { return timestamp/1000 + vector.EpochUnixMicro/1000 }

func arrayOf[T any](kind vector.Kind, elements []T, datum func(T) vector.Datum) vector.Datum {
	var b nested.Builder
	b.Reset(kind)
	for _, e := range elements {
		b.Append(datum(e))
	}
	return vector.StringDatum(string(b.AppendTo(nil)))
}

func idArray(ids []int64) vector.Datum { return arrayOf(vector.Int64, ids, vector.IntDatum) }

// inRange selects the samples of some series between two times, inclusive. rangeParams fills it in.
const inRange = ` FROM prometheus.samples WHERE series_id = ANY ($1::int8[])` + inTimes

const inTimes = ` AND "time" >= $2::timestamptz AND "time" <= $3::timestamptz`

func rangeParams(ids []int64, from, to int64) []vector.Datum {
	return []vector.Datum{idArray(ids), vector.IntDatum(toTimestamp(from)), vector.IntDatum(toTimestamp(to))}
}
