package differential

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/meta/types"
)

var bucketQueries = flag.Int("bucket-queries", 600, "how many queries TestBuckets generates")

// TestBuckets compares generated windows, percentiles, groups, sorts and joins with PostgreSQL, while even a few
// rows are divided into buckets. The tables differ in their NULLs, slices and storage, and some get little memory.
func TestBuckets(t *testing.T) {
	gotest.Slow(t)
	const queriesPerTable = 100
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.own("SET fasti.buckets = on")
	for n := range *bucketQueries / queriesPerTable {
		b.r, b.made = rand.New(rand.NewPCG(*seed, 9<<32+uint64(n))), nil
		b.table([]int{300, 40, 600, 150, 3}[n%5], "slice = "+b.one("'3 hours'", "'12 hours'", "'7 days'"))
		b.limitMemory(n)
		for range queriesPerTable {
			b.check([]func() string{b.window, b.window, b.nearWindow, b.boundedWindow, b.boundedWindow, b.firstRows, b.groups, b.groups, b.join, b.sorted}[b.r.IntN(10)]())
		}
		b.both("DROP TABLE r")
	}
}

// TestBucketsOfManyRows compares the plans that the planner itself chooses for a large table, with enough rows for
// several blocks, for partial aggregates that give up or return early, and for joins that choose buckets.
func TestBucketsOfManyRows(t *testing.T) {
	gotest.Slow(t)
	t.Setenv("GOMAXPROCS", "4")
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both("CREATE TABLE big (ts timestamp NOT NULL, id int NOT NULL, s int NOT NULL, v int, k bigint, name text)")
	b.both("CREATE INDEX ON big (s, ts)")
	b.both(`INSERT INTO big SELECT timestamp '2025-03-01' + i * interval '1 second', i, i % 100, nullif(i * 7919 % 100003, 5), i * 742938285 % 2147483647,
		'n' || i % 70000 FROM generate_series(1::bigint, 200000) i`)
	b.both("VACUUM ANALYZE big")
	for sql, step := range map[string]string{
		"SELECT sum(d::bigint * id) FROM (SELECT id, v - lag(v) OVER (PARTITION BY s ORDER BY ts) d FROM big) x":                                                               "Time Pieces",
		"SELECT sum(d * id) FROM (SELECT id, sum(v) OVER (PARTITION BY s ORDER BY ts) d FROM big) x":                                                                           "Hash Key: s",
		"SELECT sum(n::bigint * id) FROM (SELECT id, ntile(7) OVER (ORDER BY v DESC, id) n FROM big) x":                                                                        "Range Key: v DESC",
		"SELECT md5(string_agg(id::text, '')) FROM (SELECT id FROM big ORDER BY name, id) x":                                                                                   "Range Key: name",
		"SELECT sum(id) FROM (SELECT id, rank() OVER (PARTITION BY s ORDER BY v) n FROM big) x WHERE n <= 3":                                                                   "Partition Top",
		"SELECT count(*), sum(n * m), sum(a) FROM (SELECT count(*) n, max(v) m, sum(v * 0.5) a FROM big GROUP BY k, s) x":                                                      "Hash Key: k, s",
		"SELECT count(*), sum(n * m) FROM (SELECT count(*) n, max(v) m FROM big WHERE id % 9 <> 0 GROUP BY name, s) x":                                                         "Hash Key: name, s",
		"SELECT s % 3, percentile_disc(0.3) WITHIN GROUP (ORDER BY k), count(DISTINCT name), sum(DISTINCT v), count(DISTINCT id / 3), count(*) FROM big GROUP BY 1 ORDER BY 1": "Partial",
		"SELECT percentile_cont('{0.5,0.99}'::float8[]) WITHIN GROUP (ORDER BY v), sum(DISTINCT k), count(*) FROM big":                                                         "Partial",
		"SELECT count(DISTINCT k) FROM big":                                                                          "Hash Key: k",
		"SELECT count(*), sum(a.v - b.s) FROM big a JOIN big b USING (k)":                                            "Hash Cond",
		"SELECT count(*), sum(a.v), sum(b.id) FROM big a FULL JOIN big b ON a.name = b.name AND a.id = b.id + 70000": "Hash Cond",
	} {
		require.Contains(t, fmt.Sprint(run(t, b.ours, "EXPLAIN "+sql).rows), step, sql)
		want := run(t, b.theirs, sql)
		for _, memory := range []string{"SET work_mem = '1MB'", "RESET work_mem; SET max_query_memory = '24MB'", "RESET max_query_memory"} {
			b.own(memory)
			require.Equal(t, want, run(t, b.ours, sql), "%s; %s", memory, sql)
		}
	}
	// One hour has 3,600 rows.
	for i, call := range []string{
		"lag(v) OVER (PARTITION BY s ORDER BY ts)", "lead(v) OVER (PARTITION BY s ORDER BY ts)", "lag(v, 5) OVER (ORDER BY ts DESC)",
		"sum(v) OVER (PARTITION BY name ORDER BY ts RANGE '10 minutes' PRECEDING)",
	} {
		sql := "SELECT sum(x) FROM (SELECT ts, " + call + " x FROM big) v WHERE ts >= " + []string{"timestamptz", ""}[i%2] + " '2025-03-02 09:00' AND ts < '2025-03-02 10:00'"
		b.check(sql)
		_, figure, _ := strings.Cut(fmt.Sprint(run(t, b.ours, "EXPLAIN ANALYZE "+sql).rows), "Rows Examined: ")
		var examined int
		_, err := fmt.Sscanf(figure, "%d", &examined)
		require.NoError(t, err)
		require.LessOrEqual(t, examined, 3*3600, sql)
	}
}

// TestWindowBoundsInLocalTime bounds a timestamp column by instants at which local times are skipped or repeated.
func TestWindowBoundsInLocalTime(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both("SET timezone = 'Europe/Berlin'")
	b.both("CREATE TABLE r (ts timestamp, s int, id int, PRIMARY KEY (s, ts))")
	b.both("INSERT INTO r SELECT d + i * interval '10 minutes', i % 2, i FROM unnest('{2025-03-30,2025-10-26}'::date[]) d, generate_series(0, 30) i")
	for _, at := range []string{"2025-03-30 00:30Z", "2025-03-30 01:00Z", "2025-03-30 01:30Z", "2025-10-26 00:30Z", "2025-10-26 01:30Z", "infinity", "294276-12-31"} {
		for _, op := range []string{"<", "<=", "=", ">=", ">"} {
			for _, frame := range []string{"ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING", "RANGE '20 minutes' PRECEDING"} {
				b.check("SELECT * FROM (SELECT ts, sum(id) OVER (PARTITION BY s ORDER BY ts " + frame + ") FROM r) q WHERE ts " + op + " timestamptz '" + at + "' ORDER BY 1")
			}
		}
	}
}

// TestFramesOfUnevenLength bounds windows whose frames end earlier for a later row: across a change of
// summer time, or at the end of a month. The rows before the bound then decide where a frame ends.
func TestFramesOfUnevenLength(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both("SET timezone = 'Europe/Berlin'")
	for _, x := range []struct{ column, first, length string }{
		{"timestamptz", "2025-03-29", "1 day"}, {"timestamptz", "2025-10-26", "1 day"}, {"timestamp", "2025-01-30", "1 month"},
	} {
		b.both("CREATE TABLE r (ts " + x.column + ", id int)")
		b.both("INSERT INTO r SELECT " + x.column + " '" + x.first + "' + i * interval '20 minutes', i FROM generate_series(-200, 2400) i")
		for _, hours := range []string{"2", "3", "24", "26"} {
			for _, start := range []string{"CURRENT ROW", "'1 hour' PRECEDING", "'" + x.length + "' FOLLOWING"} {
				for order, op := range map[string]string{"ASC": ">=", "DESC": "<="} {
					b.check(fmt.Sprintf(`SELECT * FROM (SELECT ts, count(*) OVER (ORDER BY ts %s RANGE BETWEEN %s AND '%s' FOLLOWING) FROM r) q
						WHERE ts %s %s '%s' + interval '%s hours' ORDER BY 1`, order, start, x.length, op, x.column, x.first, hours))
				}
			}
		}
		b.both("DROP TABLE r")
	}
}

// buckets generates queries over the table r. Each has one right answer, in one order.
type buckets struct{ plans }

func newBuckets(t *testing.T, dsn string) *buckets {
	b := &buckets{plans{paths: paths{t: t, ours: connect(t, dsn), theirs: connect(t, fastitest.StartPostgres(t))}}}
	b.both("SET statement_timeout = '3min'") // only a statement that hangs takes this long
	b.both("CREATE EXTENSION IF NOT EXISTS citext")
	return b
}

// limitMemory chooses the sizes of batches and operators for the n-th table.
func (b *buckets) limitMemory(n int) {
	b.own("SET fasti.batch_rows = " + b.one("7", "64", "DEFAULT"))
	b.own("SET fasti.spill = " + []string{"off", "on", "off"}[n%3])
	b.own("SET work_mem = " + []string{"DEFAULT", "DEFAULT", "'64kB'"}[n%3])
}

func (b *buckets) check(sql string) {
	want, got := run(b.t, b.theirs, sql), run(b.t, b.ours, sql)
	require.Empty(b.t, want.code, "%s: %s", sql, want.message)
	if compareResults(output{sql: sql, ordered: true, types: make([]types.ID, len(want.oids))}, &want, &got) != same {
		b.report(sql, want, got)
	}
	require.Less(b.t, b.differences, 5)
}

// table makes r. Its column id is unique, and s is its series. The columns from f on have values that are equal
// but look different, so queries use them only as keys. Its times include the start of summer time.
func (b *buckets) table(rows int, options string) {
	b.time = b.one("timestamp", "timestamptz")
	b.both("SET timezone = " + b.one("'UTC'", "'Europe/Berlin'"))
	time, series := fmt.Sprintf("%s '2025-03-29' + i * 37 %% %s * interval '10 minutes'", b.time, b.one("432", "431", "50")), "i * i % "+b.one("5", "23", "199")
	nullable := func(value *string, every string) string {
		if b.r.IntN(2) == 0 {
			return " NOT NULL"
		}
		*value = "CASE WHEN i % " + every + " <> 2 THEN " + *value + " END"
		return ""
	}
	create := "CREATE TABLE r (ts " + b.time + nullable(&time, "17") + ", s " + b.one("int", "bigint", "text", "varchar(9)") + nullable(&series, "13") +
		", id int NOT NULL, v int, x float8, t text, u uuid, f float8, n numeric, c char(4), ci citext, iv interval, j jsonb, a numeric[])"
	require.Empty(b.t, run(b.t, b.theirs, create).code)
	b.own(create + " WITH (time_column = 'ts', order_by = 's, ts', " + options + ")")
	insert := func(from, to int) {
		b.both(fmt.Sprintf("INSERT INTO r SELECT %s, %s, %s FROM generate_series(%d, %d) i", time, series, `i, nullif(i * 7919 % 41 - 9, 3), nullif(i * 31 % 97 - 40, 8) * 0.25,
			('{"",a,long prefix 1,long prefix 2,z}'::text[])[i % 6], md5((i % 9)::text)::uuid,
			('{0,-0,NaN,-NaN,1.5,-Infinity}'::float8[])[i % 7], ('{1.0,1.00,1,-2.50,-2.5,NaN,1e30}'::numeric[])[i % 8], ('{a,"a ",b,""}'::text[])[i % 5],
			('{a,A,b,Bb,bB}'::text[])[i % 6], ('{1 day,24 hours,1 mon,30 days,-1 sec,0}'::interval[])[i % 7],
			('{1.0,1,[1.00],[1],null}'::jsonb[])[i % 6], ARRAY[('{1.0,1.00,2}'::numeric[])[i % 4]]`, from, to))
	}
	if insert(1, rows*3/4); b.r.IntN(3) > 0 {
		b.both("VACUUM ANALYZE r")
	}
	insert(rows*3/4+1, rows)
}

func (b *buckets) key() string {
	return b.one("s", "s", "s", "v", "x", "t", "u", "f", "n", "c", "ci", "iv", "j", "a", "ts", "id % 7", "ts::date", "v > 5", "id")
}

func (b *buckets) keys() string { return b.one(b.key(), b.key(), b.key()+", "+b.key()) }

func (b *buckets) direction() string {
	return b.one("", "", " DESC", " NULLS FIRST", " DESC NULLS LAST")
}

func (b *buckets) partition() string {
	return b.one("", "PARTITION BY s ", "PARTITION BY "+b.keys()+" ")
}

func (b *buckets) rows() string {
	return b.one("r", "r", "r", "(SELECT * FROM r WHERE v > 4) r", "(SELECT * FROM r WHERE s IN ('1', '4')) r", "(SELECT * FROM r WHERE id % 3 > 0) r",
		"(SELECT * FROM r WHERE id < 20 UNION ALL SELECT * FROM r WHERE id > 25) r", "(SELECT r.* FROM r JOIN r o ON o.id = r.v) r")
}

// call returns a window call with an integer result. Those that tell peers apart also order by id.
func (b *buckets) call(window string) string {
	frame := " BETWEEN " + b.one("UNBOUNDED PRECEDING", "2 PRECEDING", "1 PRECEDING", "CURRENT ROW") + " AND " + b.one("CURRENT ROW", "CURRENT ROW", "1 FOLLOWING", "UNBOUNDED FOLLOWING")
	return b.one(
		b.one("row_number()", "ntile(4)", "ntile(1000)", "ntile(NULL)")+" OVER ("+window+", id)",
		b.one("lag(id)", "lead(id)", "lag(v, 2, 0)", "lead(v, -1)", "lag(id, v)")+" OVER ("+window+", id)",
		b.one("rank()", "dense_rank()", "sum(v)", "count(*)")+" OVER ("+window+")",
		"floor(1e6 * "+b.one("percent_rank()", "cume_dist()")+" OVER ("+window+"))::int",
		b.one("sum(id)", "first_value(id)", "max(v)")+" OVER ("+window+", id ROWS"+frame+")",
		"sum(id) OVER ("+window+" GROUPS"+frame+b.one("", " EXCLUDE TIES")+")")
}

// over returns a query over rows with the integer columns id and w.
func (b *buckets) over(from string) string {
	return b.one(
		"SELECT id, w FROM "+from+" ORDER BY 1, 2", "SELECT id, w FROM "+from+" ORDER BY 2 DESC, 1 LIMIT 9",
		"SELECT count(*), sum(id::bigint * w) FROM "+from, "SELECT w, count(*), min(id) FROM "+from+" GROUP BY 1 ORDER BY 1",
		"SELECT count(DISTINCT w), percentile_disc(0.5) WITHIN GROUP (ORDER BY w) FROM "+from,
		"SELECT count(*), sum(w), sum(o.id) FROM (SELECT id, w FROM "+from+") y "+b.one("", "LEFT ", "FULL ")+"JOIN r o ON o.v = y.id")
}

func (b *buckets) window() string {
	first, second, order := b.key(), b.key(), "ORDER BY "+b.key()+b.direction()
	return b.over("(SELECT id, " + b.one(
		b.call(b.partition()+order),
		b.call(b.partition()+order)+" + "+b.call(b.partition()+order),
		// These share one sort, but not their partitions.
		b.call("PARTITION BY "+first+", "+second+" "+order)+" + count(*) OVER ("+b.one("", "PARTITION BY "+first, "ORDER BY "+first)+")",
	) + " AS w FROM " + b.rows() + ") q")
}

func (b *buckets) boundedWindow() string {
	window := b.one("PARTITION BY s ", "PARTITION BY s ", b.partition()) + "ORDER BY ts" + b.direction()
	call := func() string {
		duration := func() string { return b.one("'30 minutes'", "'5 hours'", "'1 day'", "'0'") }
		return b.one(b.call(window), b.one("lag(id)", "lead(id)")+" OVER ("+window+", id"+b.one("", " DESC")+")",
			"sum(id) OVER ("+window+" RANGE BETWEEN "+b.one(duration()+" PRECEDING", "CURRENT ROW")+" AND "+b.one(duration()+" FOLLOWING", "CURRENT ROW")+")")
	}
	at := func(hour int) string {
		literal := fmt.Sprintf("'2025-03-%d %d:00'", 29+hour/24, hour%24)
		return b.one(literal, literal, literal, literal+"::date", literal+"::timestamptz", literal+"::"+b.time+" + (now() - now())")
	}
	from := b.r.IntN(48)
	lower, upper := "ts "+b.one(">", ">=")+at(from), at(from+b.r.IntN(24))+b.one(" >", " >=")+" ts"
	where := b.one(lower, upper, lower+" AND "+upper, lower+" AND "+upper, "ts = "+at(from), lower+" AND ts > "+at(b.r.IntN(48)), "ts >= '-infinity' AND "+upper)
	return b.over("(SELECT id, ts, s, " + b.one(call(), call(), call()+" - "+call()) + " AS w FROM " + b.rows() + ") q WHERE " + where + b.one("", "", " AND s = '1'", " AND id % 2 = 0"))
}

func (b *buckets) firstRows() string {
	keys, order := b.keys(), b.key()+b.direction()
	if b.r.IntN(4) == 0 {
		return b.over("(SELECT DISTINCT ON (" + keys + ") id, v AS w FROM " + b.rows() + " ORDER BY " + keys + ", " + order + ", id) q")
	}
	window := b.partition() + "ORDER BY " + order
	place := b.one("row_number() OVER ("+window+", id)", "rank() OVER ("+window+")", "dense_rank() OVER ("+window+")")
	return b.over("(SELECT id, " + place + " AS place, " + b.one(place, b.call(window)) + " AS w FROM " + b.rows() + ") q WHERE " +
		b.one("place <= 3", "place = 1", "place = 2", "4 > place", "place BETWEEN 2 AND 5", "place < 0", "place > 2", "id % 2 = 0 AND place <= 2"))
}

func (b *buckets) groups() string {
	value := b.one("v", "x", "id::bigint", "x::real", "f + 0")
	call := func() string {
		fraction := b.one("0", "0.25", "0.5", "0.99", "1", "NULL::float8", "'{0.75,NULL,0}'::float8[]", "'{}'::float8[]")
		return b.one(
			"percentile_cont("+fraction+") WITHIN GROUP (ORDER BY "+value+b.direction()+")",
			"percentile_disc("+fraction+") WITHIN GROUP (ORDER BY "+b.one(value, value, value, "ts", "ts::date", "t")+b.direction()+")",
			"count(DISTINCT "+b.key()+")",
			b.one("sum(DISTINCT v)", "sum(DISTINCT v * 0.5)", "sum(DISTINCT x)", "count(*)", "sum(x)", "max(t)", "mode() WITHIN GROUP (ORDER BY v)", "array_agg(v ORDER BY id)"),
		) + b.one("", "", "", " FILTER (WHERE id % 4 = 1)")
	}
	list := call() + b.one("", ", "+call(), ", "+call()+", "+call()) + " FROM " + b.rows()
	if b.r.IntN(4) == 0 {
		return "SELECT " + list
	}
	return "SELECT min(id), " + list + " GROUP BY " + b.keys() + b.one("", "", " HAVING count(*) > 2") + " ORDER BY 1" + b.one("", " LIMIT 5")
}

func (b *buckets) join() string {
	key := b.key()
	side := func() string {
		return "(SELECT id, v, " + key + " AS k FROM " + b.rows() + b.one("", " WHERE id < 60") + ")"
	}
	left, right := side()+" l", side()+" o"
	on := "l.k = o.k" + b.one(" AND l.v = o.v", " AND l.id % 20 = o.v", " AND l.id % 9 = o.id % 11 AND l.v <> o.v")
	return b.over("(" + b.one(
		"SELECT l.id, o.id AS w FROM "+left+b.one("", " LEFT", " RIGHT", " FULL")+" JOIN "+right+" ON "+on,
		"SELECT l.id, z.id AS w FROM "+left+" JOIN "+right+" ON "+on+" LEFT JOIN r z ON z.id = o.v",
		"SELECT id, v AS w FROM "+left+" WHERE "+b.one("", "NOT ")+b.one("EXISTS (SELECT FROM "+right+" WHERE "+on+")", "k IN (SELECT k FROM "+right+")"),
	) + ") q")
}

func (b *buckets) sorted() string {
	order := "ORDER BY " + b.key() + b.direction() + ", id"
	return b.one("SELECT id FROM "+b.rows()+" "+order+b.one("", " OFFSET 5"), "SELECT array_agg(id) FROM (SELECT id FROM r "+order+") q",
		// Clients rely on the order of a window.
		"SELECT id, lag(v) OVER ("+b.one("", "PARTITION BY id % 5 ")+order+") FROM r"+b.one("", " LIMIT 20"),
		"SELECT array_agg(w) FROM (SELECT lag(id) OVER ("+b.one("", "PARTITION BY id % 5 ")+order+") AS w FROM r) q")
}
