package backup

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

const (
	secondsPerDay                         = 86400
	daysPerQuarter, retainedDays, sensors = 91, 30, 3
)

// reading is a row of the model. at is in seconds since 1970.
type reading struct{ at, sensor, value int }

// bucket is a row of a continuous aggregate. peak is -1 for NULL.
type bucket struct{ total, n, peak int }

type bucketKey struct{ day, sensor int }

// history is a cluster together with the model of what it must hold. Days count from 1970.
type history struct {
	*testing.T
	cluster *fastitest.Cluster
	random  *rand.Rand
	// raw are the rows of the table, and archived those that retention has dropped.
	raw, archived []reading
	frozen        map[bucketKey]bucket
	// hasPeak and minValue describe the current query of the continuous aggregate.
	hasPeak  bool
	minValue int
}

// query runs a statement until it succeeds, because nodes fail and leaders move. It must tolerate being repeated.
func (h *history) query(sql string) string {
	h.Helper()
	for began := time.Now(); ; fastitest.PollPause(began) {
		rows, err := h.attempt(sql)
		if err == nil {
			return rows
		}
		if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && slices.Contains([]string{"0A", "22", "23", "42"}, refusal.Code[:2]) || time.Since(began) > fastitest.AwaitLimit {
			require.NoError(h, err, "%.200s", sql)
		}
	}
}

func (h *history) attempt(sql string) (string, error) {
	conn, err := pgconn.Connect(h.Context(), h.cluster.DSN())
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close(h.Context()) }()
	results, err := conn.Exec(h.Context(), sql).ReadAll()
	var lines []string
	for _, result := range results {
		for _, row := range result.Rows {
			lines = append(lines, string(bytes.Join(row, []byte("|"))))
		}
	}
	return strings.Join(lines, "\n"), err
}

// write inserts four rows a day for each sensor, at a second that no other call uses for those days.
func (h *history) write(prefix string, second int, days ...int) (rows []reading) {
	var values []string
	for _, day := range days {
		for i := range 4 * sensors {
			r := reading{day*secondsPerDay + i/sensors*6*3600 + second, i % sensors, h.random.IntN(100)}
			rows, values = append(rows, r), append(values, fmt.Sprintf("(to_timestamp(%d), %d, %d)", r.at, r.sensor, r.value))
		}
	}
	h.query(prefix + "INSERT INTO readings (ts, sensor, value) VALUES " + strings.Join(values, ",") + " ON CONFLICT DO NOTHING")
	return rows
}

// buckets returns the frozen buckets, and those that the current query makes of some rows.
func (h *history) buckets(rows []reading) map[bucketKey]bucket {
	all := maps.Clone(h.frozen)
	for _, r := range rows {
		if key := (bucketKey{r.at / secondsPerDay, r.sensor}); r.value >= h.minValue {
			b := all[key]
			if b = (bucket{b.total + r.value, b.n + 1, max(b.peak, r.value)}); !h.hasPeak {
				b.peak = -1
			}
			all[key] = b
		}
	}
	return all
}

// expire moves the retention up to a day, and runs it until the older rows are gone. Meanwhile each
// of some nodes tries to drop the same rows.
func (h *history) expire(day int, rivals []*fastitest.ClusterNode) {
	// The limit lies at noon, so the time that the test takes moves it past no slice.
	h.query(fmt.Sprintf("ALTER TABLE readings SET (retention = '%d seconds')", int(time.Now().Unix())-day*secondsPerDay-secondsPerDay/2))
	var running sync.WaitGroup
	defer running.Wait()
	for i, node := range rivals {
		conn, sql := node.Connect(h), "VACUUM readings"
		if i == 0 {
			sql = fmt.Sprintf("SELECT drop_chunks('readings', older_than => to_timestamp(%d))", (day-10)*secondsPerDay)
		}
		running.Go(func() { _, _ = conn.Exec(h.Context(), sql) }) // it may lose to the others
	}
	began := time.Now()
	for h.query(fmt.Sprintf("SELECT fasti.run_work('retention'); SELECT count(*) FROM readings WHERE ts < to_timestamp(%d)", day*secondsPerDay)) != "\n0" {
		require.Less(h, time.Since(began), fastitest.AwaitLimit, "the retention does not drop the old rows")
	}
	isOld := func(r reading) bool { return r.at < day*secondsPerDay }
	old := slices.DeleteFunc(slices.Clone(h.raw), func(r reading) bool { return !isOld(r) })
	h.frozen, h.archived, h.raw = h.buckets(old), append(h.archived, old...), slices.DeleteFunc(h.raw, isOld)
}

func sortedLines(text string) []string { return slices.Sorted(strings.SplitSeq(text, "\n")) }

func linesOf(rows []reading) (lines []string) {
	for _, r := range rows {
		lines = append(lines, fmt.Sprintf("%d|%d|%d", r.at, r.sensor, r.value))
	}
	slices.Sort(lines)
	return lines
}

const selectReadings = "SELECT extract(epoch FROM ts)::bigint, sensor, value FROM "

// check compares the table, and every bucket of both continuous aggregates, with the model.
func (h *history) check(query func(string) string) {
	h.Helper()
	require.Equal(h, linesOf(h.raw), sortedLines(query(selectReadings+"readings")))
	var daily, monthly []string
	months, peak := map[string]int{}, "-1"
	for key, b := range h.buckets(h.raw) {
		daily = append(daily, fmt.Sprintf("%d|%d|%d|%d|%d", key.day, key.sensor, b.total, b.n, b.peak))
		months[time.Unix(int64(key.day)*secondsPerDay, 0).UTC().Format("2006-01")] += b.total
	}
	for month, total := range months {
		monthly = append(monthly, fmt.Sprint(month, "|", total))
	}
	if h.hasPeak {
		peak = "coalesce(peak, -1)"
	}
	require.Equal(h, slices.Sorted(slices.Values(daily)), sortedLines(query("SELECT extract(epoch FROM day)::bigint / 86400, sensor, total, n, "+peak+" FROM daily")))
	require.Equal(h, slices.Sorted(slices.Values(monthly)), sortedLines(query("SELECT to_char(month AT TIME ZONE 'UTC', 'YYYY-MM'), total FROM monthly")))
}

// faultyS3 stands before an S3 server.
type faultyS3 struct {
	httputil.ReverseProxy
	// refusals is how many further uploads of rows fail.
	refusals atomic.Int64
	// afterUpload, if set, is called once, when the server has stored rows and their writer does not know it yet.
	afterUpload atomic.Pointer[func()]
}

func (s *faultyS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPut || !strings.HasSuffix(r.URL.Path, ".parquet") {
		s.ReverseProxy.ServeHTTP(w, r)
	} else if s.refusals.Add(-1) >= 0 {
		http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
	} else if f := s.afterUpload.Swap(nil); f != nil {
		s.ReverseProxy.ServeHTTP(httptest.NewRecorder(), r)
		(*f)()
		http.Error(w, "", http.StatusServiceUnavailable) // a writer that still lives repeats the upload
	} else {
		s.ReverseProxy.ServeHTTP(w, r)
	}
}

// TestThreeYears lets three nodes live through twelve quarters of telemetry, by moving the retention forward over
// rows of the past. There are backfills, changes of the table and of a continuous aggregate, a failing bucket,
// killed managers and a restore. Every bucket must equal a model, and the archive the rows that were dropped.
func TestThreeYears(t *testing.T) {
	gotest.Slow(t)
	fastitest.Need(t, fastitest.Tool("duckdb"))
	root, address := startS3(t)
	s3 := &faultyS3{ReverseProxy: *httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})}
	front := httptest.NewServer(s3)
	t.Cleanup(front.Close)
	useS3(t, front.URL)
	const place = "s3://bucket/history"
	h := &history{T: t, cluster: fastitest.StartCluster(t), random: rand.New(rand.NewPCG(1, 2)), frozen: map[bucketKey]bucket{}}
	const daily = `MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS
		SELECT time_bucket('1 day', ts) AS day, sensor, sum(value) AS total, count(*) AS n%s FROM readings %s GROUP BY 1, 2`
	h.query(`CREATE TABLE readings (ts timestamptz, sensor int, value int, PRIMARY KEY (sensor, ts))
		WITH (slice = '1 day', origin = '2000-01-01 00:00+00', merge_after = '1 day', partitions = 2, partition_by = 'sensor')`)
	h.query("CREATE " + fmt.Sprintf(daily, "", ""))
	h.query(`CREATE MATERIALIZED VIEW monthly WITH (timescaledb.continuous) AS
		SELECT time_bucket('1 month', day) AS month, sum(total) AS total FROM daily GROUP BY 1`)
	h.query(archiveTo("readings", place))

	first := int(time.Now().Unix())/secondsPerDay - 12*daysPerQuarter - 1
	for quarter := range 12 {
		today := first + (quarter+1)*daysPerQuarter
		var days []int
		for day := today - daysPerQuarter; day < today; day++ {
			days = append(days, day)
		}
		h.raw = append(h.raw, h.write("", 0, days...)...)
		if quarter > 0 {
			// One backfill is counted. Another comes after its buckets were frozen, and only reaches the archive.
			h.raw = append(h.raw, h.write("", 1, days[0]-1-h.random.IntN(retainedDays))...)
			h.archived = append(h.archived, h.write("SET fasti.late_rows = 'discard'; ", 1+quarter, first+h.random.IntN(daysPerQuarter-retainedDays))...)
		}
		var rivals []*fastitest.ClusterNode
		killed := make(chan int, 1)
		switch quarter {
		case 1:
			h.query("ALTER TABLE readings ADD COLUMN IF NOT EXISTS cost numeric DEFAULT 0.25")
		case 2:
			s3.refusals.Store(2)
		case 3:
			h.query("ALTER MATERIALIZED VIEW daily ADD COLUMN peak int GENERATED ALWAYS AS (max(value)) STORED")
			h.hasPeak = true
		case 4, 9:
			s3.afterUpload.Store(new(func() {
				manager := h.cluster.Manager(t)
				h.cluster.Nodes[manager].Kill()
				killed <- manager
			}))
		case 5:
			// A row arrives between the snapshot of a piece and the drop of its slices.
			late := reading{days[1]*secondsPerDay + 100, 0, 99}
			h.raw = append(h.raw, late)
			s3.afterUpload.Store(new(func() {
				h.query(fmt.Sprintf("INSERT INTO readings (ts, sensor, value) VALUES (to_timestamp(%d), 0, 99) ON CONFLICT DO NOTHING", late.at))
			}))
		case 6, 10, 11:
			rivals = h.cluster.Nodes
		case 7:
			h.query("CREATE OR REPLACE " + fmt.Sprintf(daily, ", max(value) AS peak", "WHERE value >= 10"))
			h.minValue = 10
		case 8:
			h.query("ALTER TABLE readings ALTER value TYPE bigint")
		}
		h.expire(today-retainedDays, rivals)
		require.Nil(t, s3.afterUpload.Load())
		require.LessOrEqual(t, s3.refusals.Load(), int64(0))
		h.check(h.query)
		if quarter == 4 || quarter == 9 {
			h.cluster.Nodes[<-killed].Restart(t)
			h.cluster.Await(t)
		}
	}

	require.Equal(t, fmt.Sprint(len(h.archived)), h.query(countArchived))
	files := fmt.Sprintf("read_parquet('%s', union_by_name = true)", filepath.Join(root, "bucket/history/fasti.public.readings/*.parquet"))
	require.Equal(t, linesOf(h.archived), sortedLines(duckDB(t, selectReadings+files)))
	require.Equal(t, "BIGINT|DECIMAL(20,2)", duckDB(t, "SELECT typeof(value), typeof(cost) FROM "+files+" LIMIT 1"))

	// After a disaster, a backup has the buckets and the recent rows, and the archive has all others.
	backUp(t, h.cluster.DSN(), place)
	target := startNode(t)
	succeeds(t, restoreArgs(target, place)...)
	h.check(func(sql string) string { return psql(t, target, sql) })
	since := (first + 365) * secondsPerDay
	succeeds(t, restoreArgs(target, place, "--table", "readings", "--as", "earlier", "--since", time.Unix(int64(since), 0).UTC().Format(time.DateTime))...)
	require.Equal(t, linesOf(slices.DeleteFunc(h.archived, func(r reading) bool { return r.at < since })), sortedLines(psql(t, target, selectReadings+"earlier")))
}
