package differential

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/roundtrip"
	"github.com/dejaq/fasti/internal/gotest"
)

// seriesTable is a table with 500 series of one type. value computes the series with the number #.
type seriesTable struct{ name, typ, value string }

var seriesTables = []seriesTable{
	{"by_int", "int", "(#) * 3 - 600"},
	{"by_bigint", "bigint", "(#)"},
	{"by_name", "varchar(20)", "'h' || (#)"},
	{"by_uuid", "uuid", "md5((#)::text)::uuid"},
	{"by_address", "inet", "inet '10.0.0.0' + (#)"},
	{"by_numeric", "numeric", "round((#) / 4.0, 2)"},
}

// sql replaces %t by the table's name, and %v by the series with a number.
func (s seriesTable) sql(text string, number any) string {
	return strings.NewReplacer("%t", s.name, "%v", "("+strings.ReplaceAll(s.value, "#", fmt.Sprint(number))+")").Replace(text)
}

// firstSeries returns the searches that must read only a small part of the table.
func (s seriesTable) firstSeries() (searches []search) {
	texts := []string{
		"SELECT DISTINCT s FROM %t ORDER BY 1 LIMIT $1",
		"SELECT DISTINCT ON (s) s FROM %t WHERE s > %v ORDER BY 1 LIMIT $1",
		"SELECT s FROM %t WHERE s > %v ORDER BY 1 LIMIT $1",
		"SELECT * FROM %t WHERE s >= %v ORDER BY s, at DESC LIMIT $1 OFFSET 200",
		// Every series has at least 100 rows, so only an incomplete group divides by zero.
		"SELECT s, sum(n) / (count(*) / 100) FROM %t GROUP BY 1 ORDER BY 1 LIMIT $1",
	}
	if s.typ != "uuid" {
		texts = append(texts, "SELECT min(s) FROM %t WHERE s > %v AND n > $1")
	}
	if s.name == "by_name" {
		texts = append(texts, "SELECT s, count(*) FROM %t WHERE s LIKE 'h4%' GROUP BY 1 ORDER BY 1 LIMIT $1", "SELECT min(s::text) FROM %t WHERE n > $1")
	}
	for _, text := range texts {
		searches = append(searches, search{sql: s.sql(text, 119), args: []any{5}, most: 40_000, node: "Seeks Least"})
	}
	return searches
}

// randomSearch combines a query for the first series with conditions, orders and limits.
func (s seriesTable) randomSearch(r *rand.Rand) search {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	from := " FROM %t WHERE " + pick("true", "true", "s > %v", "s <= %v", "s IS NOT NULL", "(s < %v OR s IS NULL)", s.sql("s > %v", r.IntN(250))+" AND s < %v") +
		pick("", "", " AND n % 211 = 1", " AND at > '2025-06-10'")
	order := " ORDER BY s" + pick("", "", " DESC", " NULLS FIRST", " DESC NULLS LAST")
	limit := pick(" LIMIT 1", " LIMIT 7", " LIMIT 3 OFFSET 20", " LIMIT 256", " LIMIT length(current_setting('timezone')) OFFSET 2")
	text := pick(
		"SELECT DISTINCT s"+from+order+limit,
		"SELECT *"+from+order+", n"+limit,
		"SELECT s, count(*), sum(n) / 2"+from+" GROUP BY s"+order+limit,
		"SELECT s, n % 3, max(at)"+from+" GROUP BY 2, 1"+order+", 2"+limit,
		"SELECT s"+from+" GROUP BY s HAVING sum(n) % 7 = 0"+order+limit,
		"SELECT DISTINCT ON (s) s, at"+from+order+", at DESC"+limit,
		"SELECT DISTINCT ON (s) s, n"+from+order+", n"+limit,
		"SELECT s, count(*) OVER ()"+from+order+limit,
		"SELECT DISTINCT s FROM (SELECT s"+from+" ORDER BY n DESC LIMIT 50) newest"+order+limit,
		"SELECT s"+from+order+" FETCH FIRST 2 ROWS WITH TIES",
	)
	if s.typ != "uuid" && r.IntN(8) == 0 {
		text = "SELECT " + pick("min(s)", "max(s)", "min(s), count(*)", "max(s) FILTER (WHERE n < 50)") + from
	}
	// The array makes an empty result a row, and compares the order too.
	return search{sql: "SELECT ARRAY(SELECT x::text FROM (" + s.sql(text, r.IntN(500)) + ") x)"}
}

// A query for the first few series skips the others, although the index on the series has no entries.
func TestFirstSeries(t *testing.T) {
	gotest.Slow(t)
	t.Setenv("GOMAXPROCS", "2") // each worker of the server reads one whole batch before it skips rows
	p := startSearchPair(t)
	p.both("CREATE ROLE reader")
	var bounded []search
	var changes strings.Builder
	for _, s := range seriesTables {
		p.both(s.sql("CREATE TABLE %t (at timestamptz NOT NULL, s "+s.typ+", n int); CREATE INDEX ON %t (s, at DESC)", 0))
		p.exec(p.fasti, s.sql("SELECT create_hypertable('%t', 'at', chunk_time_interval => interval '60 days')", 0))
		// A slice has two row groups. Some series begin only in the later slices.
		p.both(s.sql(`INSERT INTO %t SELECT timestamptz '2025-01-01' + g * interval '4 minutes', CASE WHEN g % 499 > 0 THEN %v END, g
			FROM generate_series(1, 90000) g WHERE g % 4 > 0 OR g > 30000;
			ALTER TABLE %t ENABLE ROW LEVEL SECURITY; CREATE POLICY few ON %t USING (n % 7 = 1); GRANT SELECT ON %t TO reader`, "g % 500"))
		bounded = append(bounded, s.firstSeries()...)
		changes.WriteString(s.sql(`DELETE FROM %t WHERE s IN (SELECT DISTINCT s FROM %t ORDER BY 1 LIMIT 3); UPDATE %t SET s = %v WHERE n % 997 = 0;
			INSERT INTO %t SELECT timestamptz '2026-03-01' + n * interval '1 s', %v, n FROM generate_series(100001, 103000) n;`, "n % 520 - 10"))
	}
	p.exec(p.fasti, "VACUUM FULL")
	p.both("ANALYZE")
	p.compare(bounded, fastitest.SuiteNodes() == 0) // a scan of remote rows cannot skip them

	r := rand.New(rand.NewPCG(1, 1))
	random := func(n int) (searches []search) {
		for i := range n {
			searches = append(searches, seriesTables[i%len(seriesTables)].randomSearch(r))
		}
		return searches
	}
	p.compare(random(300), false)
	p.compareChanged(random(100), changes.String())
	p.both("SET ROLE reader")
	p.compare(random(100), false)
	p.both("RESET ROLE")
	require.Empty(t, roundtrip.Check(t, p.fasti.Config().ConnString(), roundtrip.Options{Use: func(copied *fastitest.Server) {
		p.fasti = copied.Connect(t)
		p.exec(p.fasti, "SET timezone = 'UTC'")
		p.exec(p.fasti, "VACUUM FULL")
		p.compare(random(40), false)
	}}))
}

// A scan that stops after the first time buckets reads only a part of the next ones. That must not
// make an expression fail which is valid for every whole bucket.
func TestIncompleteBuckets(t *testing.T) {
	gotest.Slow(t)
	p := startSearchPair(t)
	p.both("CREATE TABLE load (at timestamptz NOT NULL, host int); CREATE INDEX ON load (host, at)")
	p.exec(p.fasti, "SELECT create_hypertable('load', 'at')")
	p.both("INSERT INTO load SELECT timestamptz '2025-01-01' + g * interval '36 s', g % 7 FROM generate_series(0, 49999) g")
	p.exec(p.fasti, "VACUUM FULL")
	const hours = "SELECT date_trunc('hour', at), 1 / (count(*) / 100) FROM load GROUP BY 1 "
	p.compare([]search{
		{sql: hours + "ORDER BY 1 LIMIT 3", node: "Stops After"},
		{sql: hours + "ORDER BY 1 DESC, count(*) LIMIT 3 OFFSET 2", node: "Stops After"},
		{sql: hours + "ORDER BY 1, 2 LIMIT 3"},
		{sql: `SELECT h, array_dims(array_agg(a)) FROM (
			SELECT date_trunc('hour', at) h, array_agg(host) a FROM load GROUP BY 1, extract(epoch FROM at) % 72) q GROUP BY 1 ORDER BY 1 LIMIT 3`},
		{sql: "SELECT h, sum(1 / (n / 100)) FROM (SELECT date_trunc('hour', at) h, count(*) n FROM load GROUP BY 1) q GROUP BY 1 ORDER BY 1 LIMIT 3"},
	}, true)
}
