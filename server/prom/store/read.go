package store

import (
	"context"
	"maps"
	"math"
	"time"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/session"
	"github.com/dejaq/fasti/sql/json"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// serialSpan is up to how much time, summed over its series, one goroutine reads the samples of a selector.
const serialSpan = 12 * time.Hour

// Reader reads one snapshot of a database with the privileges of a client. It is not safe for
// concurrent use. Times are Unix milliseconds, and ranges include both ends.
type Reader struct {
	conn *session.Direct
	// isEmpty says that nothing was ever written to the database.
	isEmpty bool
	// hasHistograms says that the samples have the column for native histograms.
	hasHistograms bool
}

// Read calls use with a Reader, which is valid until use returns.
func (s *Store) Read(ctx context.Context, login Login, use func(context.Context, *Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(s.reads, func() { cancel(context.Cause(s.reads)) })()
	return s.run(ctx, login.startup(false), func(ctx context.Context, conn *session.Direct) error {
		l, err := findLayout(conn.View())
		if err == nil {
			err = conn.Exec(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
		}
		if err == nil && l != nil {
			_, err = readState(ctx, conn, "")
		}
		if err == nil {
			now, _ := findLayout(conn.View()) // the snapshot may show the first histogram
			err = use(ctx, &Reader{conn, l == nil, now.hasHistograms()})
		}
		if err != nil {
			return err
		}
		return conn.Exec(ctx, "COMMIT")
	})
}

// StopReads cancels all present and future calls of Read. A node that stops lets writes finish, but
// has no reason to wait for a query.
func (s *Store) StopReads() {
	s.stopReads(sqlerr.New(sqlerr.AdminShutdown, "the node is shutting down"))
}

// scan calls each for every row of a query.
func (r *Reader) scan(ctx context.Context, query string, params []vector.Datum, each func(columns []*vector.Vector, row int) error) error {
	if r.isEmpty {
		return nil
	}
	return r.conn.Scan(ctx, query, params, func(columns []*vector.Vector) error {
		for row := range columns[0].Len {
			if err := each(columns, row); err != nil {
				return err
			}
		}
		return nil
	})
}

// Series visits the series that have all the given labels. The Labels are valid during the visit.
func (r *Reader) Series(ctx context.Context, having map[string]string, visit func(id int64, labels Labels) error) error {
	query, params := "SELECT id, labels FROM prometheus.series", []vector.Datum(nil)
	if len(having) > 0 {
		object, err := appendLabels(nil, new(json.Builder), maps.All(having))
		if err != nil {
			return err
		}
		query, params = query+" WHERE labels @> $1::jsonb", []vector.Datum{vector.StringDatum(string(object))}
	}
	return r.scan(ctx, query, params, func(c []*vector.Vector, row int) error { return visit(c[0].I64[row], c[1].Bytes(row)) })
}

// SeriesPage visits the series with the greatest IDs up to last, at most limit of them, in descending order.
func (r *Reader) SeriesPage(ctx context.Context, last int64, limit int, visit func(id int64, labels Labels) error) error {
	const query = "SELECT id, labels FROM prometheus.series WHERE id <= $1::int8 ORDER BY id DESC LIMIT $2::int8"
	return r.scan(ctx, query, []vector.Datum{vector.IntDatum(last), vector.IntDatum(int64(limit))}, func(c []*vector.Vector, row int) error {
		return visit(c[0].I64[row], c[1].Bytes(row))
	})
}

// Samples visits the samples of some series in no particular order, including staleness markers.
// histogram is nil for a number, and otherwise valid during the visit; see sample.DecodeHistogram.
func (r *Reader) Samples(ctx context.Context, ids []int64, from, to int64, visit func(id, time int64, value float64, histogram []byte) error) error {
	// The executor goes by the size of the shards, and would start workers for a few rows of each.
	if float64(len(ids))*(float64(to)-float64(from)) <= float64(serialSpan.Milliseconds()) {
		r.conn.SetWorkers(1)
		defer r.conn.SetWorkers(0)
	}
	query, params := sampleColumns(r.hasHistograms)+inRange, rangeParams(ids, from, to)
	if len(ids) == 1 { // an equality is cheaper to test
		query, params[0] = sampleColumns(r.hasHistograms)+` FROM prometheus.samples WHERE series_id = $1::int8`+inTimes, vector.IntDatum(ids[0])
	}
	return r.scan(ctx, query, params, func(c []*vector.Vector, row int) error {
		return visit(c[0].I64[row], toMillis(c[1].I64[row]), valueAt(c[2], row), histogramAt(c, row))
	})
}

// valueAt reads the column samples.value, in which NULL is a staleness marker.
func valueAt(values *vector.Vector, row int) float64 {
	if values.IsNull(row) {
		return math.Float64frombits(sample.StaleBits)
	}
	return values.F64[row]
}

// Newest returns the time of the last sample in a range, for each of the series that has one.
func (r *Reader) Newest(ctx context.Context, ids []int64, from, to int64) (map[int64]int64, error) {
	// The planner answers this form by seeking, from the newest slice backwards.
	const query = `SELECT DISTINCT ON (series_id) series_id, "time"` + inRange + ` ORDER BY series_id, "time" DESC`
	newest := map[int64]int64{}
	return newest, r.scan(ctx, query, rangeParams(ids, from, to), func(c []*vector.Vector, row int) error {
		newest[c[0].I64[row]] = toMillis(c[1].I64[row])
		return nil
	})
}

// Metadata visits the families of metrics in the order of their names.
func (r *Reader) Metadata(ctx context.Context, visit func(family string, m sample.Metadata) error) error {
	return r.scan(ctx, "SELECT metric, type, help, unit FROM prometheus.metadata ORDER BY metric", nil, func(c []*vector.Vector, row int) error {
		text := func(column int) string { return string(c[column].Bytes(row)) }
		return visit(text(0), sample.Metadata{Type: text(1), Help: text(2), Unit: text(3)})
	})
}
