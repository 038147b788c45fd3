package store

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/prom/seriesindex"
	"github.com/dejaq/fasti/server/session"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/json"
)

// serialSpan is up to how much time, summed over its series, one goroutine reads the samples of a selector.
const serialSpan = 200 * time.Hour

// ErrEnough is what a visitor returns to end a scan without a failure.
var ErrEnough = session.ErrEnough

// Reader reads one snapshot of a database with the privileges of a client. It is not safe for
// concurrent use. Times are Unix milliseconds, and ranges include both ends.
type Reader struct {
	conn  *session.Direct
	login Login
	// isEmpty says that nothing was ever written to the database.
	isEmpty bool

	// store is nil in the maintenance, which finds no series. openIndex has derived the fields below from indexedView.
	store       *Store
	indexedView *catalog.View
	index       *seriesindex.Snapshot
	// These say that policies apply to the role.
	hidesSeries, hidesSamples bool
}

// Read calls use with a Reader, which is valid until use returns.
func (s *Store) Read(ctx context.Context, login Login, use func(context.Context, *Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(s.reads, func() { cancel(context.Cause(s.reads)) })()
	return s.run(ctx, login.startup(false), func(ctx context.Context, conn *session.Direct) error {
		r := &Reader{conn: conn, store: s, login: login}
		l, err := r.findLayout()
		if err != nil {
			return err
		}
		return conn.InSnapshot(ctx, func() error {
			if r.isEmpty = l == nil; !r.isEmpty {
				if err := s.checkVersion(ctx, conn, login); err != nil {
					return err
				}
			}
			return use(ctx, r)
		})
	})
}

// knownLayout is the result of findLayout for a view of the catalog.
type knownLayout struct {
	view   *catalog.View
	layout *layout
	err    error
}

// findLayout remembers its last result, because a short query would notice the checks of the columns.
func (r *Reader) findLayout() (*layout, error) {
	view, known := r.conn.View(), r.store.lastLayout.Load()
	if known == nil || known.view != view {
		known = &knownLayout{view: view}
		known.layout, known.err = findLayout(view)
		r.store.lastLayout.Store(known)
	}
	return known.layout, known.err
}

// versionCheck says that a role could read the layout's version in a database, at a revision of the catalog.
type versionCheck struct {
	user, database string
	rev            int64
	at             time.Time
}

// recheckAfter bounds how long readers can miss a version that was changed without changing the catalog.
const recheckAfter = time.Second

// checkVersion refuses a layout that this release does not know. In a cluster that takes a round trip, so
// the queries of one dashboard or group of rules share a check.
func (s *Store) checkVersion(ctx context.Context, conn *session.Direct, login Login) error {
	check := versionCheck{login.User, login.Database, conn.View().TablesRev(), time.Now()}
	if last := s.lastCheck.Load(); last != nil && last.user == check.user && last.database == check.database &&
		last.rev == check.rev && check.at.Sub(last.at) < recheckAfter {
		return nil
	}
	_, err := readState(ctx, conn, "")
	if err == nil {
		s.lastCheck.Store(&check)
	}
	return err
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
		if having[sample.NameLabel] != "" { // one metric usually has few series, unlike one job
			ctx = wire.Brief(ctx)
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

// Run is some samples of one series, whose times increase.
type Run struct {
	Series int64
	Times  []int64
	// Values has staleness markers as sample.StaleBits.
	Values []float64
	// The run begins at the row first of columns.
	columns []*vector.Vector
	first   int
}

// Histogram returns sample i in the form of sample.DecodeHistogram, or nil if it is a number.
func (r *Run) Histogram(i int) []byte { return histogramAt(r.columns, r.first+i) }

// HasHistograms reports whether a sample is a native histogram.
func (r *Run) HasHistograms() bool {
	for i := 0; len(r.columns) > histogramColumn && i < len(r.Times); i++ {
		if r.Histogram(i) != nil {
			return true
		}
	}
	return false
}

// Samples visits the samples of some series that r has found, in runs of no particular order.
// A Run is valid during its visit.
func (r *Reader) Samples(ctx context.Context, ids []int64, from, to int64, visit func(*Run) error) error {
	if r.isEmpty {
		return nil
	}
	// The executor goes by the size of the shards, and would start workers for a few rows of each.
	if float64(len(ids))*(float64(to)-float64(from)) <= float64(serialSpan.Milliseconds()) {
		ctx = wire.Brief(ctx)
		r.conn.SetWorkers(1)
		defer r.conn.SetWorkers(0)
	}
	// Finding the series has taken the snapshot, which may show the first histogram.
	l, _ := r.findLayout()
	view := r.KnownSeries(from, to)
	selected := sampleColumns(l.hasHistograms() && (view == nil || slices.ContainsFunc(ids, view.MayHaveHistograms)))
	query, params := selected+inRange, rangeParams(ids, from, to)
	if len(ids) == 1 { // an equality is cheaper to test
		query, params[0] = selected+` FROM prometheus.samples WHERE series_id = $1::int8`+inTimes, vector.IntDatum(ids[0])
	}
	cutter := spareCutters.Get().(*runCutter) //nolint:errcheck // the pool holds only this type
	defer func() {
		cutter.run = Run{}
		spareCutters.Put(cutter)
	}()
	return r.conn.Scan(ctx, query, params, func(columns []*vector.Vector) error { return cutter.cut(columns, visit) })
}

// runCutter divides batches of samples into runs.
type runCutter struct {
	times  []int64
	values []float64
	run    Run
}

var spareCutters = sync.Pool{New: func() any { return new(runCutter) }}

func (c *runCutter) cut(columns []*vector.Vector, visit func(*Run) error) error {
	n := columns[0].Len
	c.times = slices.Grow(c.times[:0], n)
	ids, stored, times, values := columns[0].I64[:n], columns[1].I64[:n], c.times[:n], c.valuesOf(columns[2])
	for i, t := range stored {
		times[i] = toMillis(t)
	}
	for from, to := 0, 0; from < n; from = to {
		for to++; to < n && ids[to] == ids[from] && times[to] > times[to-1]; {
			to++
		}
		c.run = Run{ids[from], times[from:to], values[from:to], columns, from}
		if err := visit(&c.run); err != nil {
			return err
		}
	}
	return nil
}

// valuesOf is valueAt for all rows. The result is valid until the next call.
func (c *runCutter) valuesOf(column *vector.Vector) []float64 {
	if column.Nulls == nil {
		return column.F64
	}
	c.values = c.values[:0]
	for row := range column.Len {
		c.values = append(c.values, valueAt(column, row))
	}
	return c.values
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
