package ingest

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// manyLines returns a body in line protocol with about 100 bytes for each point.
func manyLines(points int) string {
	var b strings.Builder
	for i := range points {
		fmt.Fprintf(&b, "logs,host=h%d text=\"%070d\" %d\n", i%100, i, i*1000)
	}
	return b.String()
}

// Sessions and large messages each stay within their own budget, but together fill the node's. A large
// request is then refused, a short statement is not, and the request succeeds once the memory is free.
func TestBudgetsHaveOneParent(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.Start(t, "--data", t.TempDir(), "--max-memory", "256MiB")
	c, padding := connect(t, server), strings.Repeat("x", 15<<20)
	for range 2 {
		_, err := server.Connect(t).PgConn().Prepare(t.Context(), "", "SELECT 1 --"+padding, nil)
		require.NoError(t, err)
	}
	c.exec("SELECT pg_advisory_lock(1)")
	waiter, done := server.Connect(t).PgConn(), make(chan error, 1)
	go func() { done <- waiter.Exec(t.Context(), "SELECT pg_advisory_lock(1) --"+padding[:8<<20]).Close() }()
	fastitest.AwaitValue(t, server.DSN(), "SELECT count(*)::text FROM pg_locks WHERE NOT granted", "1")

	body := manyLines(70_000)
	require.Contains(t, c.post(http.StatusServiceUnavailable, "/write", body), "the node's memory")
	c.expect("SELECT count(DISTINCT g) FROM generate_series(1, 1000) g", "1000")
	c.exec("SELECT pg_advisory_unlock(1)")
	require.NoError(t, <-done)
	require.NoError(t, waiter.Ping(t.Context())) // its message has been released by now
	c.post(http.StatusNoContent, "/write", body)
}

// Queries, PromQL, HTTP writes, large messages and a load all ask for more than their budgets at once.
// The node stays within a quarter above its memory, and each request succeeds or is refused for memory.
func TestAllBudgetsAtOnce(t *testing.T) {
	gotest.Slow(t)
	const limit, rounds = 512 << 20, 2
	server := fastitest.Start(t, "--data", t.TempDir(), "--max-memory", "512MiB")
	c := connect(t, server)
	for i := range 20 {
		c.push(at(0, 0, "work", "i", fmt.Sprint(i)))
	}
	c.exec("INSERT INTO prometheus.samples SELECT id, to_timestamp(n), n FROM prometheus.series, generate_series(1, 50000) n")
	c.exec("CREATE TABLE loaded (id uuid PRIMARY KEY, body text)")
	c.post(http.StatusNoContent, "/write", manyLines(1))
	lines, value := manyLines(150_000), []byte(strings.Repeat("x", 24<<20))

	statement := func(sql string, params ...[]byte) func() error {
		conn := server.Connect(t).PgConn()
		return func() error {
			_, err := conn.ExecParams(t.Context(), sql, params, nil, nil, nil).Close()
			if err != nil && strings.Contains(err.Error(), "53200") {
				return nil
			}
			return err
		}
	}
	request := func(path, body string) func() error {
		return func() error {
			status, text, err := c.send(http.MethodPost, path, body)
			// The server may refuse and hang up while the body is still being sent.
			if err != nil && body != "" || status/100 == 2 || status == http.StatusServiceUnavailable {
				return nil
			}
			return errors.Join(err, fmt.Errorf("%s: status %d: %s", path, status, text))
		}
	}
	work := []func() error{statement("INSERT INTO loaded SELECT gen_random_uuid(), repeat(md5(g::text), 10) FROM generate_series(1, 100000) g")}
	for range 4 {
		work = append(work,
			statement("SELECT cardinality(array_agg(repeat('x', 1000) || g)), pg_sleep(0.5) FROM generate_series(1, 20000) g"),
			statement("SELECT repeat('x', 1000) || g FROM generate_series(1, 100000) g ORDER BY 1 OFFSET 99999"),
			statement("SELECT length($1::text), pg_sleep(0.5)", value),
			request("/write", lines),
			request(api+"query?time=50000&query="+url.QueryEscape("count(quantile_over_time(time() * 0, work[1d]))"), ""))
	}
	var clients errgroup.Group
	for _, do := range work {
		clients.Go(func() (err error) {
			for range rounds {
				err = errors.Join(err, do())
			}
			return err
		})
	}
	require.NoError(t, clients.Wait())
	peak := server.MaxRSS(t)
	t.Logf("at most %d MiB", peak>>20)
	require.Less(t, peak, int64(limit+limit/4))
	c.post(http.StatusNoContent, "/write", lines)
}
