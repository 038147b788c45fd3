package differential

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/previous"
	"github.com/dejaq/fasti/internal/gotest"
)

// hardShape is data on which a shortcut may lose. Its fields are expressions over the row number i.
type hardShape struct{ name, series, key, body string }

var hardShapes = []hardShape{
	{"short series", "md5((i / 3)::text)", "i % 140000", "'x'"},
	{"one huge series", "CASE WHEN i % 1000 = 0 THEN i::text ELSE 'all' END", "i % 140000", "'x'"},
	{"null keys", "CASE WHEN i % 10 = 0 THEN (i % 500)::text END", "CASE WHEN i % 10 = 0 THEN i % 140000 END", "'x'"},
	{"skew", "floor(power(i * 7919 % 1000 / 100.0, 4))::text", "CASE WHEN i % 2 = 0 THEN 7 ELSE i % 140000 END", "'x'"},
	{"wide rows", "(i % 100)::text", "i % 140000", "repeat('x', 200) || i"},
}

// setup returns the statements that create the table facts, with a month of rows, and the table dims that it refers to.
// Both are large enough for the plans that divide rows among workers.
func (s hardShape) setup() []string {
	return []string{
		"CREATE TABLE facts (ts timestamptz NOT NULL, series text, dim bigint, v int, body text, UNIQUE (series, ts)) WITH (order_by = 'series, ts', slice = '1 day')",
		fmt.Sprintf(`INSERT INTO facts SELECT timestamptz '2025-01-01' + i * interval '12 s', %s, (%s) * 1000003, i %% 997, %s
			FROM generate_series(1::bigint, 216000) i`, s.series, s.key, s.body),
		"CREATE TABLE dims (id bigint, weight int)",
		"INSERT INTO dims SELECT i * 1000003, i FROM generate_series(0::bigint, 139999) i",
		"VACUUM ANALYZE facts", "VACUUM ANALYZE dims",
	}
}

// hardQueries returns queries over a hardShape that return a few rows.
func hardQueries() []string {
	all := []string{
		"SELECT count(*), max(length(body) + weight) FROM facts JOIN dims ON id = dim",
		"SELECT count(*), max(length(body)), sum(weight) FROM facts FULL JOIN dims ON id = dim",
		"SELECT count(*), max(body) FROM facts WHERE NOT EXISTS (SELECT FROM dims WHERE id = dim)",
		"SELECT count(*) FROM (SELECT body, weight FROM facts JOIN dims ON id = dim LIMIT 10) q",
		"SELECT count(*), sum(n) FROM (SELECT count(*) n, max(body) FROM facts GROUP BY series, dim) q",
		"SELECT count(DISTINCT series), count(DISTINCT dim), percentile_disc(0.5) WITHIN GROUP (ORDER BY v) FROM facts",
		"SELECT sum(p) FROM (SELECT percentile_disc(0.9) WITHIN GROUP (ORDER BY v) p FROM facts GROUP BY series) q",
		"SELECT sum(v), max(body) FROM (SELECT DISTINCT ON (series) v, body FROM facts ORDER BY series, ts DESC) q",
		"SELECT sum(v), max(body) FROM (SELECT *, row_number() OVER (PARTITION BY series ORDER BY v, ts) n FROM facts) q WHERE n <= 3",
		"SELECT v, body FROM facts ORDER BY series, ts OFFSET 215990",
	}
	for _, call := range []string{"lag(v) OVER w", "lead(v) OVER w", "sum(v) OVER (w RANGE '1 hour' PRECEDING)"} {
		for _, times := range []string{"true", "ts >= '2025-01-15'", "ts >= '2025-01-14' AND ts < '2025-01-18'", "ts BETWEEN '2025-01-20 09:00' AND '2025-01-20 10:00'"} {
			all = append(all, "SELECT count(x), sum(x), max(body) FROM (SELECT ts, body, "+call+" x FROM facts WINDOW w AS (PARTITION BY series ORDER BY ts)) q WHERE "+times)
		}
	}
	return all
}

// hardCursors are queries over a hardShape of which a client fetches only the first rows.
var hardCursors = []string{
	"SELECT body, weight FROM facts JOIN dims ON id = dim",
	"SELECT body, weight FROM facts LEFT JOIN dims ON id = dim",
	"SELECT * FROM facts ORDER BY ts DESC",
	"SELECT body, lag(v) OVER (PARTITION BY series ORDER BY ts) FROM facts",
	"SELECT DISTINCT series, dim FROM facts",
}

// TestEarlierCosts runs large queries on an earlier release and on this one, over data on which shortcuts lose. It compares
// their rows, CPU time, temporary files and peak memory, and the CPU time before a cursor's first row.
func TestEarlierCosts(t *testing.T) {
	gotest.Slow(t)
	program := previous.Binary(t)
	t.Setenv("GOMAXPROCS", "4")
	for _, shape := range hardShapes {
		t.Run(shape.name, func(t *testing.T) {
			earlier, today := startMeasured(t, program, shape), startMeasured(t, "", shape)
			for _, memory := range []string{"SET work_mem = '32MB'", "SET work_mem = '4MB'; SET max_query_memory = '24MB'"} {
				mustRun(t, memory, earlier.conn, today.conn)
				for _, sql := range hardQueries() {
					if problem := compareCosts(earlier, today, sql); problem != "" {
						t.Errorf("%s; %s\n%s", memory, sql, problem)
					}
				}
				for _, sql := range hardCursors {
					if problem := compareCPU(earlier, today, "BEGIN; DECLARE c NO SCROLL CURSOR FOR "+sql+"; FETCH 10 FROM c; ROLLBACK"); problem != "" {
						t.Errorf("%s; the first rows of %s\n%s", memory, sql, problem)
					}
				}
			}
		})
	}
}

// measured is a session on a node that does nothing else.
type measured struct {
	t      *testing.T
	server *fastitest.Server
	conn   *pgconn.PgConn
}

func startMeasured(t *testing.T, program string, shape hardShape) measured {
	node := (&fastitest.Cluster{Program: program}).Add(t, fastitest.NodeSpec{})
	m := measured{t, node.Server, connect(t, node.DSN())}
	for _, sql := range slices.Concat([]string{"SET statement_timeout = '2min'"}, shape.setup()) {
		mustRun(t, sql, m.conn)
	}
	return m
}

// cpu runs statements, and returns the node's CPU time for them and the message of their error.
func (m measured) cpu(sql string) (time.Duration, string) {
	before := m.server.CPU(m.t)
	r := run(m.t, m.conn, sql)
	used := m.server.CPU(m.t) - before
	if r.code != "" {
		mustRun(m.t, "ROLLBACK", m.conn)
	}
	return used, r.message
}

// compareCosts describes how a query has become worse, or returns "".
func compareCosts(earlier, today measured, sql string) (problem string) {
	t := today.t
	was := run(t, earlier.conn, sql)
	if was.code != "" || previous.IsCorrected(sql) {
		return ""
	}
	if now := run(t, today.conn, sql); now.code != "" || !slices.EqualFunc(was.rows, now.rows, slices.Equal) {
		return fmt.Sprintf("was %s\nnow %s", was, now)
	}
	before, after := analyzed(t, earlier.conn, sql), analyzed(t, today.conn, sql)
	for _, limit := range []struct {
		name            string
		factor, slackKB int
	}{{"Temporary Files", 3, 8 << 10}, {"Peak Memory", 3, 32 << 10}} {
		if a, b := totalOf(t, before, limit.name), totalOf(t, after, limit.name); b > limit.factor*a+limit.slackKB {
			problem += fmt.Sprintf("%s: %d kB instead of %d kB\n", limit.name, b, a)
		}
	}
	if problem += compareCPU(earlier, today, sql); problem != "" {
		problem += "\n" + after
	}
	return problem
}

// compareCPU describes how statements have become costlier or fail, or returns "". It compares the best of several
// runs, because background work and other processes can only add to the time.
func compareCPU(earlier, today measured, sql string) (problem string) {
	const factor, slack, runs = 2, 15 * time.Millisecond, 5
	before, after := time.Hour, time.Hour
	for range runs {
		was, failure := earlier.cpu(sql)
		if failure != "" || previous.IsCorrected(sql) {
			return ""
		}
		now, failure := today.cpu(sql)
		if failure != "" {
			return "now fails: " + failure
		}
		if before, after = min(before, was), min(after, now); after <= factor*before+slack {
			return ""
		}
	}
	return fmt.Sprintf("CPU time: %s instead of %s", after.Round(time.Millisecond), before.Round(time.Millisecond))
}

// analyzed runs a statement, and returns its plan with the figures.
func analyzed(t *testing.T, c *pgconn.PgConn, sql string) string {
	plan := run(t, c, "EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) "+sql)
	require.Empty(t, plan.code, "%s: %s", sql, plan.message)
	return strings.Join(slices.Concat(plan.rows...), "\n")
}

// totalOf returns a figure from the end of an analyzed plan, which leaves out those that are 0.
func totalOf(t *testing.T, plan, name string) int {
	if m := regexp.MustCompile(`(?m)^` + name + `: (\d+)`).FindStringSubmatch(plan); m != nil {
		return mustAtoi(t, m[1])
	}
	return 0
}
