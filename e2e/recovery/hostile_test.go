package recovery

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// No query text, however hostile, stops the server or takes more memory than its
// limits: each is answered by rows or by an error of the classes for limits, in
// bounded time, and the connection goes on.
func TestHostileQueries(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	c := s.Connect(t)
	exec := func(sql string) string {
		_, err := c.Exec(t.Context(), sql, pgx.QueryExecModeSimpleProtocol)
		var e *pgconn.PgError
		if err != nil {
			require.True(t, errors.As(err, &e), "%.80s: %v", sql, err)
			return e.Code
		}
		return ""
	}
	require.Empty(t, exec(`SET max_query_memory = '64MB'`))
	require.Empty(t, exec(`SET work_mem = '1MB'`))
	require.Empty(t, exec(`SET temp_file_limit = '64MB'`))
	require.Empty(t, exec(`CREATE TABLE big (id int, t text)`))
	require.Empty(t, exec(`INSERT INTO big SELECT i, 'text ' || i FROM generate_series(1, 20000) i`))

	list := func(n int, item func(i int) string) string {
		items := make([]string, n)
		for i := range items {
			items[i] = item(i)
		}
		return strings.Join(items, ", ")
	}
	number := func(i int) string { return fmt.Sprint(i) }
	// The queries that count long values read enough rows for those to exceed the server's 1 GiB if
	// it held them all at once, and few enough to end before the timeout.
	for name, q := range map[string]struct {
		sql   string
		codes []string // "" for success
	}{
		"nested parentheses":  {"SELECT " + strings.Repeat("(", 50000) + "1" + strings.Repeat(")", 50000), []string{"54001"}},
		"nested functions":    {"SELECT " + strings.Repeat("abs(", 20000) + "1" + strings.Repeat(")", 20000), []string{"54001"}},
		"nested subqueries":   {"SELECT " + strings.Repeat("(SELECT ", 5000) + "1" + strings.Repeat(")", 5000), []string{"54001"}},
		"nested arrays":       {"SELECT " + strings.Repeat("ARRAY[", 5000) + "1" + strings.Repeat("]", 5000), []string{"54001", "54000"}},
		"deep json":           {"SELECT '" + strings.Repeat("[", 200000) + "'::jsonb", []string{"54001", "22P02"}},
		"long IN":             {"SELECT count(*) FROM big WHERE id IN (" + list(100000, number) + ")", []string{""}},
		"long OR":             {"SELECT count(*) FROM big WHERE id = 1" + strings.Repeat(" OR id = 2", 10000), []string{""}},
		"long AND of texts":   {"SELECT count(*) FROM big WHERE t <> 'a'" + strings.Repeat(" AND t <> 'b'", 5000), []string{""}},
		"columns of a result": {"SELECT " + list(1665, number), []string{"54000", "54011"}},
		"columns of a table":  {"CREATE TABLE wider (" + list(1601, func(i int) string { return fmt.Sprintf("c%d int", i) }) + ")", []string{"54011"}},
		"most columns":        {"CREATE TABLE wide (" + list(1600, func(i int) string { return fmt.Sprintf("c%d int", i) }) + ")", []string{""}},
		"cross join sorted":   {"SELECT a.t, b.t FROM big a CROSS JOIN big b ORDER BY 1, 2", []string{"53400", "57014", "53200"}},
		"cross join grouped":  {"SELECT a.id + b.id * 20001, count(*) FROM big a CROSS JOIN big b GROUP BY 1", []string{"53400", "57014", "53200"}},
		"cross join counted":  {"SELECT count(*) FROM big a, big b, big c", []string{"57014"}},
		"joined by nothing":   {"SELECT count(*) FROM big a JOIN big b ON a.id % 2 = b.id % 2 JOIN big c ON c.id > b.id", []string{"57014", "53200", "53400"}},
		"endless recursion":   {"WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT count(*) FROM r", []string{"57014", "53200", "53400"}},
		"endless series":      {"SELECT count(*) FROM generate_series(1, 9000000000000000000)", []string{"57014"}},
		"large number":        {"SELECT 9::numeric ^ 99999999", []string{"22003", "57014"}},
		"long text":           {"SELECT length(repeat('x', 1000000000))", []string{"53200"}},
		"too long text":       {"SELECT repeat('xy', 1000000000)", []string{"54000"}},
		"long text of a row":  {"SELECT count(*) FROM big WHERE repeat(t, 100000000) = 'x'", []string{"53200", "54000"}},
		"long texts":          {"SELECT sum(length(repeat(t, 20000))) FROM big", []string{""}},
		"long texts sent":     {"SELECT repeat(t, 20000) FROM big LIMIT 2000", []string{""}},
		"long constant sent":  {"SELECT repeat('x', 1000000), id FROM big LIMIT 1000", []string{""}},
		"long texts of texts": {"SELECT count(repeat(repeat(t, 1000), 100)) FROM big WHERE id <= 2000", []string{""}},
		"long texts joined":   {"SELECT count(upper(a.t)) FROM (SELECT repeat(t, 50000) t FROM big LIMIT 5) a, big b WHERE b.id <= 1000", []string{""}},
		"long texts sorted":   {"SELECT repeat(t, 10000) t FROM big ORDER BY t DESC, id", []string{"53400"}},
		"long texts crossed":  {"SELECT a.t FROM (SELECT repeat('x', 1000000) t FROM big LIMIT 5) a, big b ORDER BY b.id", []string{"53400"}},
		"distinct long texts": {"SELECT count(DISTINCT repeat(t, 10000)) FROM big", []string{"53400"}},
		"padding":             {"SELECT count(lpad(t, 1000000)) FROM big WHERE id <= 2000", []string{""}},
		"long padding":        {"SELECT lpad('x', 200000000)", []string{"53200"}},
		"too long padding":    {"SELECT rpad('x', 2000000000, 'yz')", []string{"54000"}},
		"filled with blanks":  {"SELECT count(t::char(10000000)) FROM (SELECT t FROM big LIMIT 50) b", []string{""}},
		"too many blanks":     {"SELECT bpchar(t::bpchar, 2147483647, false) FROM big", []string{"54000"}},
		"filled with zeros":   {"SELECT count(B'1'::bit(20000000)) FROM big WHERE id < 50", []string{""}},
		"bits of integers":    {"SELECT count(id::bit(20000000)) FROM big WHERE id < 50", []string{""}},
		"long rows of json":   {"SELECT count(a) FROM jsonb_to_recordset((SELECT jsonb_agg(jsonb_build_object('a', id)) FROM big)) AS x (a char(1000000))", []string{"53200"}},
		"json of arguments":   {"SELECT jsonb_build_array(VARIADIC array_fill('a'::text, ARRAY[5000000]))", []string{"53200"}},
		"indented json":       {"SELECT jsonb_pretty((repeat('[', 900) || repeat(']', 900))::jsonb) FROM big WHERE id < 200", []string{""}},
		"much indented json":  {"SELECT jsonb_pretty((repeat('[', 5000) || repeat(']', 5000))::jsonb)", []string{"53200"}},
		"wide format":         {"SELECT format('%1000000000s', 'x')", []string{"53200"}},
		"wide formats":        {"SELECT count(format('%1000000s', t)) FROM big WHERE id <= 2000 LIMIT 1", []string{""}},
		"replacement":         {"SELECT count(replace(repeat('a', 10000 + id % 2), 'a', repeat('b', 100))) FROM big WHERE id <= 2000", []string{""}},
		"long replacement":    {"SELECT replace(repeat('a', 1000000), 'a', repeat('b', 1000))", []string{"53200"}},
		"regexp replacement":  {"SELECT regexp_replace(repeat('a', 1000000), 'a', repeat('b', 1000), 'g')", []string{"53200", "54000"}},
		"array of texts":      {"SELECT array_agg(repeat(t, 10000)) FROM big", []string{"53200"}},
		"text of texts":       {"SELECT string_agg(repeat(t, 10000), ',') FROM big", []string{"53200"}},
		"texts of groups":     {"SELECT id % 1000, string_agg(repeat(t, 10000), ',') FROM big GROUP BY 1", []string{"53200", "53400"}},
		"text of a join":      {"SELECT string_agg(a.t, b.t) FROM big a, big b", []string{"53200"}},
		"json of texts":       {"SELECT json_agg(repeat(t, 10000)) FROM big", []string{"53200"}},
		"jsonb of a join":     {"SELECT jsonb_agg(a.t) FROM big a, big b", []string{"53200"}},
		"json of an array":    {"SELECT to_json(array_agg(repeat(t, 100))) FROM big", []string{"", "53200"}},
		"growing array":       {"WITH RECURSIVE r(a) AS (SELECT ARRAY['a text of some length'] UNION ALL SELECT a || a FROM r) SELECT count(*) FROM r", []string{"53200", "54000"}},
		"growing text":        {"WITH RECURSIVE r(a) AS (SELECT 'a text of some length' UNION ALL SELECT a || a FROM r) SELECT count(*) FROM r", []string{"53200", "54000"}},
		"growing json":        {"WITH RECURSIVE r(a) AS (SELECT '[1]'::jsonb UNION ALL SELECT jsonb_build_array(a, a) FROM r) SELECT count(*) FROM r", []string{"53200", "54000", "54001"}},
		"filled array":        {"SELECT array_fill(repeat('x', 1000), ARRAY[1000000])", []string{"53200"}},
		"filled arrays":       {"SELECT count(array_fill(id, ARRAY[100000])) FROM big WHERE id <= 3000", []string{""}},
		"joined array":        {"SELECT array_to_string(array_fill('x'::text, ARRAY[1000000]), repeat('y', 1000))", []string{"53200"}},
		"arrays of a text":    {"SELECT count(array_append(string_to_array(repeat('x,', 100000), ','), t)) FROM big WHERE id <= 3000", []string{""}},
		"rows of a text":      {"SELECT count(*) FROM regexp_split_to_table(repeat('x,', 5000000), ',')", []string{"", "53200"}},
		"rows of an array":    {"SELECT count(*) FROM big, unnest(string_to_array(repeat('x,', 1000), ','))", []string{""}},
		"catastrophic regexp": {"SELECT repeat('a', 5000) ~ '(a*)*(a*)*(a*)*b'", []string{"", "2201B", "57014", "0A000"}},
	} {
		timeout := "5s"
		if slices.Equal(q.codes, []string{"57014"}) {
			timeout = "500ms" // nothing else can end this query, so a longer wait would show nothing more
		}
		require.Empty(t, exec("SET statement_timeout = '"+timeout+"'"))
		began := time.Now()
		require.Contains(t, append(q.codes, "57014"), exec(q.sql), name) // the timeout, on a busy machine
		require.Less(t, time.Since(began), 60*time.Second, name)
		var n int
		require.NoError(t, c.QueryRow(t.Context(), `SELECT count(*) FROM big`).Scan(&n), "after %s", name)
		require.Equal(t, 20000, n)
	}
	require.Less(t, s.MaxRSS(t), int64(1)<<30, "most resident memory of the server")
}
