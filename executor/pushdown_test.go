package executor_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/spool"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/vector/vectortest"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/parse"
	"github.com/dejaq/fasti/sql/value"
)

// readings returns three sites with a time series r, a small keyed table h and a larger one k.
func readings(t testing.TB) *database {
	d := newClusterDatabase(3)
	d.ShardRows, d.MorselRows = 40, 25
	d.options.Session = op.Session{User: "h2"}
	for _, sql := range []string{
		"CREATE TABLE r (ts timestamptz NOT NULL, host text, n int, f float8, m numeric(8,2), o oid)",
		"CREATE TABLE h (host text PRIMARY KEY, rack int)",
		"CREATE TABLE k (id int PRIMARY KEY, v int)",
		`INSERT INTO r SELECT '2001-09-09Z'::timestamptz + i * interval '7 min', 'h' || nullif(i % 7, 6), i, i / 8.0, nullif(i % 11, 3) / 4.0, 23
			FROM generate_series(1, 600) i`,
		"INSERT INTO h SELECT 'h' || i, i % 2 FROM generate_series(0, 4) i",
		"INSERT INTO k SELECT i, i % 10 FROM generate_series(1, 200) i",
	} {
		_, _, _, err := d.run(t, sql)
		require.NoError(t, err)
	}
	return d
}

// pushed checks that a statement gives the same with pushdown as without, and returns its fragments.
func (d *database) pushed(t *testing.T, sql string) string {
	t.Helper()
	c := d.cluster
	d.cluster = nil
	want := d.text(t, sql)
	d.cluster, c.plans = c, nil
	require.Equal(t, want, d.text(t, sql), sql)
	require.NotContains(t, want, "ERROR 42", sql)
	slices.Sort(c.plans)
	return strings.Join(slices.Compact(c.plans), "; ")
}

// pushdownCases are statements and the fragments that they send. A table is followed by the number
// of conditions that its scan applies.
func pushdownCases() [][2]string {
	return [][2]string{
		{"SELECT * FROM r", ""},
		{"SELECT * FROM k WHERE id = 7", ""},
		{"SELECT n FROM r WHERE f > 70", "r/1"},
		{"SELECT n + 1, upper(host) FROM r", "r/0"},
		{"SELECT count(*) FROM r", "Aggregate r/0"},
		{"SELECT count(*), sum(n), max(host) FROM r WHERE n < 0", "Aggregate r/1"},
		{"SELECT date_trunc('day', ts), host, avg(f), sum(m), stddev(n), last(n, ts) FROM r GROUP BY 1, 2", "Aggregate r/0"},
		{"SELECT count(DISTINCT host), string_agg(host, '' ORDER BY n) FROM r WHERE n > 590", "r/1"},
		{"SELECT date_trunc('day', ts), count(DISTINCT host), sum(DISTINCT m), count(DISTINCT m::text), max(n / 50) FROM r GROUP BY 1", "Aggregate r/0"},
		{"SELECT count(DISTINCT host), count(*) FROM r", ""},
		{"SELECT sum(DISTINCT 1 / (n - 5)) FILTER (WHERE n <> 5) FROM r", ""},
		{"SELECT count(DISTINCT host || current_setting('missing')) FROM r WHERE n < 0", "r/1"},
		{"SELECT host, count(*) FROM (SELECT host FROM r WHERE n > 9 UNION ALL SELECT host FROM h) u GROUP BY 1", "Aggregate h/0; Aggregate r/1"},

		{"SELECT n, m FROM r ORDER BY m DESC, -n LIMIT 70 OFFSET 3", "Sort Sort r/0"},
		{"SELECT n FROM r ORDER BY host NULLS FIRST, n LIMIT $1", "Sort Sort r/0"},
		{"SELECT n FROM r WHERE n < 9 ORDER BY n LIMIT nullif($1, 5)", "r/1"},
		{"SELECT n FROM r ORDER BY n LIMIT -$1::int8", ""},
		{"SELECT n FROM r ORDER BY ts DESC LIMIT 10", "Sort r/0"},
		{"SELECT n FROM r WHERE host = 'h1' ORDER BY ts DESC", "Sort r/1"},
		{"SELECT v FROM k ORDER BY id DESC LIMIT 12", "Limit k/0"},
		{"SELECT id + 1 FROM k WHERE v = 3 ORDER BY id LIMIT 5 OFFSET 2", "Limit k/1"},
		{"SELECT count(*) FROM (SELECT * FROM r LIMIT $1 OFFSET 2) l", "Limit r/0"},
		{"SELECT count(*) FROM (SELECT n FROM r ORDER BY n % 3 FETCH FIRST 2 ROWS WITH TIES) l", "r/0"},
		{"SELECT DISTINCT ON (host) * FROM r ORDER BY host, ts DESC", "DistinctOn Sort r/0"},
		{"SELECT DISTINCT ON (host) host, n FROM r ORDER BY host, m, n", "DistinctOn Sort r/0"},

		{"SELECT rack, count(*) FROM r JOIN h USING (host) GROUP BY 1", "Aggregate Join r/0"},
		{"SELECT count(rack), count(*), sum(v) FROM r LEFT JOIN h USING (host) LEFT JOIN k ON id = n", "Aggregate Join Join r/0"},
		{"SELECT count(*) FROM r WHERE host NOT IN (SELECT host FROM h WHERE rack = 1)", "Aggregate Join r/0; h/1"},
		{"SELECT count(*) FROM r WHERE n > (SELECT avg(id) FROM k)", "Aggregate Join r/0; Aggregate k/0"},
		{"SELECT sum(v) FROM k WHERE id IN (SELECT rack + 1 FROM h)", "Aggregate Join k/0; h/0"},
		{"SELECT count(*) FROM r FULL JOIN h USING (host)", ""},
		{"SELECT n, rack FROM r, h WHERE n < 3", "r/1"},
		{"SELECT host, (SELECT sum(n) FROM r WHERE r.n < h.rack * 50) FROM h", "Aggregate r/1"},

		// What needs the session is computed here: once if it is constant, and else for each row.
		{"SELECT count(*) FROM r WHERE host = current_user", "Aggregate r/1"},
		{"SELECT count(*) FROM r WHERE ts < now() AND n < 300", "Aggregate r/2"},
		{"SELECT count(*) FROM r WHERE n < 0 AND host = current_setting('missing')", ""},
		{"SELECT sum(f) FROM r WHERE n > 100 AND random() < 2", "r/1"},
		{"SELECT count(*) FROM r WHERE CASE WHEN random() < 2 THEN n <> 5 END AND 1 / (n - 5) = 0 AND f < 9", "r/1"},
		{"SELECT sum(f), sum(floor(random())) FROM r WHERE n > 100", "r/1"},
		{"SELECT o::regtype::text FROM r WHERE n < 3", "r/1"},
		{"SELECT count(*) FROM (SELECT random() FROM r LIMIT 4) l", "Limit r/0"},
	}
}

func TestPushdown(t *testing.T) {
	d := readings(t)
	d.options.Params = []vector.Datum{vector.IntDatum(5)}
	for _, c := range pushdownCases() {
		for _, rows := range []int{4096, 2} {
			d.options.BatchRows, d.profile = rows, nil
			if got := d.pushed(t, c[0]); got != c[1] {
				t.Errorf("%s: fragments %q, want %q", c[0], got, c[1])
			}
		}
		d.profile = executor.NewProfile() // paces all fragments
		d.pushed(t, c[0])
	}
	d.cluster.local = true
	for _, c := range pushdownCases() {
		require.Empty(t, d.pushed(t, c[0]))
	}
}

func TestPushdownCarriesSettings(t *testing.T) {
	d := readings(t)
	const sql = "SELECT ts::text, (ts - now())::text, (f / 3)::text, host::bytea::text, (n || '/2/2001')::date::text, statement_timestamp()::text FROM r WHERE n = 1"
	plain := d.text(t, sql)
	for _, zone := range []string{"Asia/Kathmandu", "<+03>-03", "EST5EDT,M3.2.0,M11.1.0"} {
		s := value.Default()
		s.Zone, _ = s.Zones.Load(zone)
		s.DateStyle, s.DateOrder, s.IntervalStyle, s.ExtraFloatDigits, s.ByteaEscape = value.DateStyleOf("SQL"), "DMY", "iso_8601", -9, true
		d.options.Values = s
		require.Equal(t, "r/1", d.pushed(t, sql))
		require.NotEqual(t, plain, d.text(t, sql))
	}
}

// A site keeps the operators of a short fragment, and runs them again with other parameters.
func TestSitesReuseOperators(t *testing.T) {
	d := readings(t)
	d.cluster.site.Workers = 1
	var mu sync.Mutex
	runs, distinct := 0, map[op.Operator]bool{}
	d.cluster.onBuild = func(root op.Operator) op.Operator {
		mu.Lock()
		defer mu.Unlock()
		runs, distinct[root] = runs+1, true
		return root
	}
	for n := range int64(6) {
		d.options.Params = []vector.Datum{vector.IntDatum(n)}
		require.NotEmpty(t, d.pushed(t, "SELECT max(f), count(*) FROM r WHERE n = $1"))
	}
	require.Equal(t, 6*d.cluster.sites, runs)
	require.LessOrEqual(t, len(distinct), d.cluster.sites)
}

// The coordinator keeps its operators, whether a part of the plan has run at the sites, here, or not at all.
func TestCoordinatorReusesOperators(t *testing.T) {
	d := readings(t)
	for _, sql := range []string{
		"SELECT count(*), max(f) FROM r WHERE n < 50",
		"SELECT n, rack FROM r JOIN h USING (host) WHERE n < 5 ORDER BY n",
		"SELECT CASE WHEN id < 0 THEN (SELECT max(f) + k.id FROM r WHERE n < k.id) END FROM k WHERE id = 1",
	} {
		parsed, err := parse.Parse(sql, parse.Options{})
		require.NoError(t, err)
		p, err := planner.Plan(parsed[0].AST, planner.Options{Catalog: d})
		require.NoError(t, err)
		root, err := executor.Build(p.Plan, &executor.Env{Txn: d.Mem, Pushdown: d.cluster.coordinator()})
		require.NoError(t, err)
		var first [][]vector.Datum
		for i, isLocal := range []bool{false, true, true, false, false} {
			d.cluster.local = isLocal
			var rows [][]vector.Datum
			q := op.NewContext(t.Context(), op.Options{Workers: 1})
			require.NoError(t, executor.Run(q, root, func(b *vector.Batch) error {
				rows = append(rows, vectortest.Rows(b)...)
				return nil
			}))
			if q.Close(); i == 0 {
				first = rows
			}
			require.NotEmpty(t, rows, sql)
			require.Equal(t, first, rows, sql)
			require.True(t, op.CanReuse(root), sql)
		}
	}
}

// A site does not keep operators that have returned a large result, because they would hold on to it.
func TestSitesDropOperatorsWithLargeResults(t *testing.T) {
	d := newClusterDatabase(1)
	d.cluster.site.Workers = 1
	d.text(t, "CREATE TABLE docs (ts timestamptz NOT NULL, n int, body text)")
	d.text(t, "INSERT INTO docs SELECT '2001-09-09Z', 1, repeat('x', 1 << 20)")
	distinct := map[op.Operator]bool{}
	d.cluster.onBuild = func(root op.Operator) op.Operator {
		distinct[root] = true
		return root
	}
	for range 3 {
		rows, _, _, err := d.run(t, "SELECT body FROM docs WHERE n < 2")
		require.NoError(t, err)
		require.Len(t, rows, 1)
	}
	require.Len(t, distinct, 3)
}

// A right side that exceeds the budget stays, and so do the joins above it. Those below it still go.
func TestPushdownCutsBelowLargeJoin(t *testing.T) {
	d := readings(t)
	d.options.MemoryLimit = 16 << 20 // a fragment takes 2 MiB of right sides
	join := func(width string) string {
		return `SELECT count(*), sum(length(w.s)), sum(rack) FROM r LEFT JOIN h USING (host)
			LEFT JOIN (SELECT i, repeat('x', ` + width + ` + i) s FROM generate_series(1, 300) i) w ON i = n`
	}
	require.Equal(t, "Aggregate Join Join r/0", d.pushed(t, join("1000")))
	require.Equal(t, "Join r/0", d.pushed(t, join("8000")))
}

// A site sends one state per group, however many workers it has.
func TestPushdownProfile(t *testing.T) {
	d := readings(t)
	d.profile = executor.NewProfile()
	// Without GROUP BY, each worker returns a state even if it has found no rows.
	_, p, _, err := d.run(t, "SELECT count(*) FROM r WHERE n > 100")
	require.NoError(t, err)
	gather, ok := p.Plan.Inputs()[0].(*physical.Gather)
	require.True(t, ok)
	sites := d.profile.Of(gather).Sites
	require.Len(t, sites, 3)
	for i, s := range sites {
		require.EqualValues(t, i+1, s.Node)
		require.EqualValues(t, 1, s.Rows)
		require.Positive(t, s.Bytes)
	}
	require.EqualValues(t, 6, d.profile.Of(gather.Input).Rows)
	scan := d.profile.Of(gather.Input.Inputs()[0])
	require.EqualValues(t, 500, scan.Rows)
	require.Contains(t, scan.Figures, op.Figure{Name: "Rows Removed by Filter", Value: 100})
}

// hooked calls a function before each Next of an operator.
type hooked struct {
	op.Operator
	before func(q *op.Context) error
	q      *op.Context
}

func (h *hooked) Open(q *op.Context) error {
	h.q = q
	return h.Operator.Open(q)
}

func (h *hooked) Next() (*vector.Batch, error) {
	if err := h.before(h.q); err != nil {
		return nil, err
	}
	return h.Operator.Next()
}

func (c *cluster) beforeNext(f func(q *op.Context) error) {
	c.onBuild = func(o op.Operator) op.Operator { return &hooked{Operator: o, before: f} }
}

// One statement for each way to read the sites: as they come, merged, and by several workers.
func readingWays() []string {
	return []string{
		"SELECT n FROM r WHERE f > 1", "SELECT n FROM r WHERE f > 1 ORDER BY ts", "SELECT sum(floor(random())) FROM r WHERE f > 1",
	}
}

func TestPushdownErrorsAndNotices(t *testing.T) {
	d := readings(t)
	require.Equal(t, "Aggregate r/0", d.pushed(t, "SELECT sum(1 / (n - 300)) FROM r"))

	want := &sqlerr.Error{Code: sqlerr.DivisionByZero, Message: "m", Detail: "d", Hint: "h", Context: "c", Pos: 3, Table: "t", Constraint: "k"}
	var mu sync.Mutex
	var notices []string
	d.options.Notice = func(e *sqlerr.Error) {
		mu.Lock()
		defer mu.Unlock()
		notices = append(notices, e.Severity+" "+e.Message)
	}
	d.cluster.beforeNext(func(q *op.Context) error {
		q.Note(sqlerr.DuplicateTable, "from a site")
		return want
	})
	for _, sql := range readingWays() {
		notices = nil
		_, _, _, err := d.run(t, sql)
		require.Equal(t, want, err, sql)
		require.Contains(t, notices, "NOTICE from a site", sql)
	}

	d.cluster.beforeNext(func(*op.Context) error { panic("a bug") })
	_, _, _, err := d.run(t, readingWays()[0])
	require.Equal(t, sqlerr.InternalError, sqlerr.Code(err))
}

// A site computes whole batches. A row that fails there must not fail a statement that stops before it.
func TestPushdownFailsOnlyForRowsThatAreTaken(t *testing.T) {
	// Several sites or shards would return the rows in any order.
	d := newClusterDatabase(1)
	d.ShardRows, d.MorselRows = 100, 100
	d.text(t, "CREATE TABLE h (rack int)")
	d.text(t, "INSERT INTO h VALUES (0)")
	d.text(t, "CREATE TABLE few (id int)")
	d.text(t, "INSERT INTO few SELECT generate_series(1, 20)")
	for _, c := range []struct {
		query, fragment string
		goodRows        int
	}{
		{"SELECT 6 / (3 - id) FROM few", "Limit few/0", 2},
		// The site does not know this limit. It reaches the failing row while it still has rows to send.
		{"SELECT 6 / (20 - id) FROM few UNION ALL SELECT 0", "few/0", 19},
		{"SELECT id FROM few LEFT JOIN h ON rack = id + 1 WHERE 6 / (coalesce(rack, 9) - id) IS NOT NULL", "Limit Filter Join few/0", 8},
	} {
		good := fmt.Sprint(c.query, " LIMIT ", c.goodRows)
		require.Equal(t, c.fragment, d.pushed(t, good))
		require.NotContains(t, d.text(t, good), "ERROR")
		require.Contains(t, d.text(t, fmt.Sprint(c.query, " LIMIT ", c.goodRows+1)), "ERROR 22012")
	}
}

// The sites never return a row here, so only cancellation can end them. run checks that they have.
func TestPushdownCancel(t *testing.T) {
	d := readings(t)
	timeout := sqlerr.New(sqlerr.QueryCanceled, "canceling statement due to statement timeout")
	cancelled := func(sql string) error {
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		d := *d
		d.ctx = ctx
		d.cluster.beforeNext(func(q *op.Context) error {
			cancel(timeout)
			<-q.Go.Done()
			return q.Cause()
		})
		_, _, _, err := d.run(t, sql)
		return err
	}
	for _, sql := range readingWays() {
		require.Equal(t, timeout, cancelled(sql), sql)
	}
}

func TestPushdownUsesBudgetOfSite(t *testing.T) {
	d := readings(t)
	const sql = "SELECT length(s) FROM (SELECT repeat(host, 2000) || n s FROM r ORDER BY 1 LIMIT 500) l"
	d.cluster.site.Memory = op.NewAccount(d.cluster.memory, 256<<10)
	_, _, _, err := d.run(t, sql)
	require.Equal(t, sqlerr.OutOfMemory, sqlerr.Code(err))

	dir, err := spool.Open(t.TempDir(), func() error { return nil })
	require.NoError(t, err)
	d.cluster.site.Memory, d.cluster.site.Spool = d.cluster.memory, dir
	d.options.WorkMem, d.options.Spool = 1, dir.Space(-1)
	require.Equal(t, "Sort Sort r/0", d.pushed(t, sql))
	require.Equal(t, "Aggregate r/0", d.pushed(t, "SELECT n % 100, count(*) FROM r GROUP BY 1"))
	d.options.Spool = dir.Space(1 << 10)
	_, _, _, err = d.run(t, sql)
	require.Equal(t, sqlerr.ConfigurationLimitExceeded, sqlerr.Code(err))
	require.Zero(t, d.options.Spool.Written())
}

func TestPushdownToOtherVersion(t *testing.T) {
	d := readings(t)
	d.cluster.site.Version = "another"
	require.Empty(t, d.pushed(t, "SELECT rack, count(*) FROM r JOIN h USING (host) GROUP BY 1"))
}

// filteredPipe passes a site's messages through a function. It drops those that become nil.
type filteredPipe struct {
	wire.Pipe
	filter func(message []byte) ([]byte, error)
}

func (p filteredPipe) Send(message []byte) error {
	message, err := p.filter(message)
	if message == nil || err != nil {
		return err
	}
	return p.Pipe.Send(message)
}

// Whichever message is a site's last, the statement has its whole result or fails with ErrLost.
func TestPushdownNeverLacksRows(t *testing.T) {
	d := readings(t)
	checkCutStreams(t, d, 3) // before opened, the rows and the end

	d.cluster.serve = func(ctx context.Context, request []byte, pipe wire.Pipe) error {
		sent := 0
		return d.cluster.serveThrough(ctx, request, filteredPipe{pipe, func(m []byte) ([]byte, error) {
			if sent++; sent == 2 {
				return nil, nil
			}
			return m, nil
		}})
	}
	_, _, _, err := d.run(t, "SELECT count(*) FROM r")
	require.ErrorIs(t, err, wire.ErrCorrupt, "a message of rows was dropped")
}

// A brief fragment gives the usual results, and sends few rows in a single message.
func TestBriefPushdown(t *testing.T) {
	d := readings(t)
	d.ctx, d.options.Params = wire.Brief(t.Context()), []vector.Datum{vector.IntDatum(5)}
	for _, c := range pushdownCases() {
		require.Equal(t, c[1], d.pushed(t, c[0]), c[0])
	}
	checkCutStreams(t, d, 1) // before the only message

	var messages atomic.Int32
	d.cluster.serve = func(ctx context.Context, request []byte, pipe wire.Pipe) error {
		return d.cluster.serveThrough(ctx, request, filteredPipe{pipe, func(m []byte) ([]byte, error) {
			messages.Add(1)
			return m, nil
		}})
	}
	d.pushed(t, "SELECT n + 1 FROM r")
	require.EqualValues(t, 3, messages.Load(), "three sites send their rows together with their end")
}

// checkCutStreams ends one site's stream after each possible message. At least so many cuts must fail a statement.
func checkCutStreams(t *testing.T, d *database, leastFailures int) {
	for _, sql := range append(readingWays(), "SELECT count(*) FROM r") {
		d.cluster.serve = nil
		want, failures := d.text(t, sql), 0
		for allowed := 0; failures == allowed; allowed++ {
			d.cluster.serve = func(ctx context.Context, request []byte, pipe wire.Pipe) error {
				left := allowed
				_ = d.cluster.serveThrough(ctx, request, filteredPipe{pipe, func(m []byte) ([]byte, error) {
					if left--; left < 0 && request[len(request)-1] == 1 {
						return nil, io.ErrClosedPipe
					}
					return m, nil
				}})
				return nil
			}
			got := d.text(t, sql)
			if strings.Contains(got, txn.ErrLost.Error()) {
				failures++
			} else {
				require.Equal(t, want, got)
			}
		}
		require.GreaterOrEqual(t, failures, leastFailures)
	}
}

// scripted is a coordinator that sends some messages and ignores the answers.
type scripted [][]byte

func (s *scripted) Send([]byte) error { return nil }

func (s *scripted) Recv() ([]byte, error) {
	if len(*s) == 0 {
		return nil, wire.ErrBroken
	}
	message := (*s)[0]
	*s = (*s)[1:]
	return message, nil
}

// recorder keeps the first message that a site receives after the request.
type recorder struct {
	wire.Pipe
	first []byte
}

func (r *recorder) Recv() ([]byte, error) {
	message, err := r.Pipe.Recv()
	if r.first == nil {
		r.first = bytes.Clone(message)
	}
	return message, err
}

// recordedRequests returns real requests, each with the message that followed it.
func recordedRequests(t testing.TB, d *database) (all [][2][]byte) {
	d.options.Params = []vector.Datum{vector.IntDatum(5)}
	var mu sync.Mutex
	d.cluster.serve = func(ctx context.Context, request []byte, pipe wire.Pipe) error {
		r := &recorder{Pipe: pipe}
		err := d.cluster.serveThrough(ctx, request, r)
		if request[len(request)-1] == 0 {
			mu.Lock()
			defer mu.Unlock()
			all = append(all, [2][]byte{request, r.first})
		}
		return err
	}
	for _, c := range pushdownCases() {
		d.text(t, c[0])
	}
	return all
}

// serveAnything checks that a site survives a request and keeps nothing of it.
func serveAnything(t *testing.T, d *database, request, next []byte) error {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	err := d.cluster.serveThrough(ctx, request, &scripted{next})
	require.Zero(t, d.cluster.visits.Load())
	require.Zero(t, d.cluster.memory.Used())
	return err
}

func FuzzFragmentRequest(f *testing.F) {
	d := readings(f)
	for _, r := range recordedRequests(f, d) {
		f.Add(r[0], r[1])
	}
	f.Fuzz(func(t *testing.T, request, next []byte) { _ = serveAnything(t, d, request, next) })
}

func TestDamagedFragmentRequests(t *testing.T) {
	d := readings(t)
	random, refused := rand.New(rand.NewPCG(1, 2)), 0
	for _, r := range recordedRequests(t, d) {
		for range 40 {
			request := bytes.Clone(r[0])
			request[random.IntN(len(request))] = byte(random.IntN(12))
			if serveAnything(t, d, request, r[1]) != nil {
				refused++
			}
		}
		require.Error(t, serveAnything(t, d, r[0][:random.IntN(len(r[0]))], r[1]))
	}
	require.Greater(t, refused, 100)
}

// FuzzFragmentAnswer has every site answer "opened" and then any two messages.
func FuzzFragmentAnswer(f *testing.F) {
	d := readings(f)
	const sql = "SELECT n, host FROM r WHERE n < 4"
	var answer [][]byte
	d.cluster.serve = func(ctx context.Context, request []byte, pipe wire.Pipe) error {
		return d.cluster.serveThrough(ctx, request, filteredPipe{pipe, func(m []byte) ([]byte, error) {
			if request[len(request)-1] == 0 {
				answer = append(answer, bytes.Clone(m))
			}
			return m, nil
		}})
	}
	d.text(f, sql)
	require.Len(f, answer, 3)
	// A brief fragment sends its rows and its end as one message.
	usual := d.ctx
	d.ctx = wire.Brief(f.Context())
	d.text(f, sql)
	d.ctx = usual
	require.Len(f, answer, 4)
	for end := range answer[3] {
		f.Add(answer[3][:end+1], answer[2])
	}
	f.Add(answer[1], answer[2])
	f.Add(answer[2], answer[1])
	f.Add(answer[1][:len(answer[1])-1], answer[2])
	f.Fuzz(func(t *testing.T, first, second []byte) {
		d.cluster.serve = func(_ context.Context, _ []byte, pipe wire.Pipe) error {
			return errors.Join(pipe.Send(answer[0]), pipe.Send(first), pipe.Send(second))
		}
		if _, _, _, err := d.run(t, sql); err != nil && !errors.Is(err, txn.ErrLost) {
			require.ErrorIs(t, err, wire.ErrCorrupt)
		}
	})
}
