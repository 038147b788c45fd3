package rollup

import (
	"fmt"
	"strings"
	"time"
)

// source is one way to define the table readings (ts, device, v). The shapes differ in how the
// storage layer learns a row's time, and in how slices and buckets line up.
type source struct {
	key, width string
	// isShop adds shopTables, and replaces the views with shopViews.
	isShop bool
}

func (s source) views() []view {
	if s.isShop {
		return shopViews
	}
	return views
}

var sources = []source{
	{key: "", width: "7 days"},
	{key: ", PRIMARY KEY (device, ts)", width: "1 day"},
	{key: "", width: "100 hours"},
	{key: ", UNIQUE (device, ts)", width: "30 days"},
}

// The rows lie in a window that has a change of Berlin's clocks, a leap day and three ends of months.
var (
	windowStart = time.Date(2024, 1, 27, 0, 0, 0, 0, time.UTC)
	windowEnd   = time.Date(2024, 4, 4, 0, 0, 0, 0, time.UTC)
)

const devices = 6

// view is a continuous aggregate whose first column is called bucket.
type view struct {
	name, query string
	// on is the view that query reads, or "" if it reads the table.
	on string
}

// The values are integers, so that no result depends on the order of additions.
var views = []view{
	{name: "hourly", query: `SELECT time_bucket('1 hour', ts) AS bucket, device, count(*) AS n, sum(v) AS total, min(v) AS low, max(v) AS high
		FROM readings GROUP BY 1, 2`},
	{name: "filtered", query: `SELECT time_bucket('5 hours', ts, "offset" => '20 minutes'::interval) AS bucket, avg(v) AS mean, count(DISTINCT device) AS n
		FROM readings WHERE v % 3 <> 0 GROUP BY 1 HAVING count(*) > 1`},
	{name: "joined", query: `SELECT time_bucket('1 week', r.ts) AS bucket, d.site, sum(r.v * d.weight) AS total
		FROM readings r JOIN devices d ON d.id = r.device GROUP BY 1, 2`},
	{name: "berlin_daily", query: `SELECT time_bucket('1 day', ts, 'Europe/Berlin') AS bucket, count(v) AS n, sum(v) AS total
		FROM readings GROUP BY 1`},
	{name: "kolkata_monthly", query: `SELECT time_bucket('1 month', ts, 'Asia/Kolkata') AS bucket, device % 2 AS odd, sum(v) AS total, max(ts) AS latest
		FROM readings GROUP BY 1, 2`},
	{name: "daily", on: "hourly", query: `SELECT time_bucket('1 day', bucket) AS bucket, device, sum(n) AS n, sum(total) AS total, min(low) AS low
		FROM hourly GROUP BY 1, 2`},
	{name: "monthly", on: "daily", query: `SELECT time_bucket('1 month', bucket) AS bucket, sum(n) AS n, sum(total) AS total
		FROM daily GROUP BY 1`},
	{name: "berlin_monthly", on: "berlin_daily", query: `SELECT time_bucket('1 month', bucket, 'Europe/Berlin') AS bucket, sum(total) AS total, count(*) AS days
		FROM berlin_daily GROUP BY 1`},
}

// oracle returns the view's query with every continuous aggregate in it replaced by its own query.
func (v view) oracle(views []view) string {
	for _, inner := range views {
		if inner.name == v.on {
			return strings.Replace(v.query, "FROM "+v.on, fmt.Sprintf("FROM (%s) %s", inner.oracle(views), v.on), 1)
		}
	}
	return v.query
}

// setup returns the statements that create the tables and views. Some views begin with rows, and
// some without.
func (s source) setup() []string {
	all := []string{
		"CREATE TABLE devices (id int PRIMARY KEY, site text, weight int)",
		fmt.Sprintf("INSERT INTO devices SELECT i, 'site' || i %% 3, i + 1 FROM generate_series(0, %d) i", devices-2),
		"CREATE TABLE readings (ts timestamptz NOT NULL, device int NOT NULL, v int" + s.key + ")",
		"SELECT create_hypertable('readings', 'ts', chunk_time_interval => interval '" + s.width + "', create_default_indexes => false)",
		fmt.Sprintf(`INSERT INTO readings SELECT t, (extract(epoch FROM t)::bigint / 60) %% %d, extract(minute FROM t)
			FROM generate_series(%s, %s, '317 minutes') t`, devices, literal(windowStart), literal(windowEnd)),
	}
	if s.isShop {
		all = append(all, shopTables...)
	}
	for i, v := range s.views() {
		all = append(all, v.create(i%3 != 1))
	}
	return all
}

func (v view) create(withData bool) string {
	sql := "CREATE MATERIALIZED VIEW " + v.name + " WITH (timescaledb.continuous) AS " + v.query
	if !withData {
		sql += " WITH NO DATA"
	}
	return sql
}

func literal(t time.Time) string {
	return "timestamptz '" + t.Format("2006-01-02 15:04:05.999999Z07") + "'"
}
