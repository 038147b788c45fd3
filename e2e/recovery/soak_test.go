package recovery

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// soakFlag is how long TestSoak lets clients work.
var soakFlag = flag.Duration("soak", 5*time.Second, "how long a server lives under mixed work")

const (
	soakHour   = 3000 // readings of an hour: 100 hosts, every two minutes
	soakHours  = 500  // that retention leaves
	soakEvents = 100000
)

// A server that lives with bulk loads, changes and removals at all ages, queries and retention
// keeps its bounds: memory, the places in which a read may look, and the disk, on which after VACUUM FULL it has
// at most half as much again as a server into which the same rows were loaded just now.
func TestSoak(t *testing.T) {
	gotest.Slow(t)
	s := startServer(t, "--cache", "1GiB")
	setup := s.Connect(t)
	exec := func(c *pgx.Conn, sql string, args ...any) {
		t.Helper()
		_, err := c.Exec(t.Context(), sql, args...)
		require.NoError(t, err, sql)
	}
	const schema = `CREATE TABLE readings (ts timestamptz NOT NULL, host text, a int, b float8, c float8) WITH (time_column = 'ts', slice = '1 hour', order_by = 'host, ts');
		CREATE TABLE events (id int PRIMARY KEY, due timestamptz, body text);
		CREATE INDEX ON events (due)`
	exec(setup, schema)
	exec(setup, `INSERT INTO events SELECT i, timestamptz '2026-01-01' + i * interval '1 s', 'event ' || i FROM generate_series(1, $1::int) i`, soakEvents)

	// The end of ctx does not interrupt statements. An abandoned write could still commit between the
	// copy of a table and its checksum below.
	ctx, cancel := context.WithTimeout(t.Context(), *soakFlag)
	defer cancel()
	var mu sync.Mutex
	hours := 0 // that have readings
	window := func(n int) (from, to string) {
		mu.Lock()
		defer mu.Unlock()
		at := rand.IntN(max(hours-n, 1))
		if hours > soakHours {
			at = hours - soakHours + rand.IntN(soakHours-n)
		}
		return hourAt(at), hourAt(at + n)
	}
	steps := map[string]func(*pgx.Conn) error{
		"load": func(c *pgx.Conn) error {
			mu.Lock()
			at := hours
			mu.Unlock()
			_, err := c.Exec(t.Context(), `INSERT INTO readings SELECT $1::timestamptz + i / 100 * interval '2 min', 'host_' || i % 100, i * 7919 % 1000, round((random() * 100)::numeric, 2)::float8, round((random() * 10)::numeric, 1)::float8
				FROM generate_series(0, $2::int - 1) i`, hourAt(at), soakHour)
			if err == nil {
				mu.Lock()
				hours++
				mu.Unlock()
			}
			return err
		},
		"retention": func(c *pgx.Conn) error {
			time.Sleep(100 * time.Millisecond)
			mu.Lock()
			at := hours - soakHours
			mu.Unlock()
			if at <= 0 {
				return nil
			}
			_, err := c.Exec(t.Context(), `SELECT drop_chunks('readings', older_than => $1::timestamptz)`, hourAt(at))
			if sqlstate(err) == "55P03" { // it would have kept writers waiting
				return nil
			}
			return err
		},
		"change": func(c *pgx.Conn) error {
			from, to := window(2)
			_, err := c.Exec(t.Context(), `UPDATE readings SET a = a + 1, b = b + 0.5 WHERE ts >= $1::timestamptz AND ts < $2::timestamptz AND host = $3`, from, to, fmt.Sprint("host_", rand.IntN(100)))
			return err
		},
		"remove": func(c *pgx.Conn) error {
			from, to := window(1)
			_, err := c.Exec(t.Context(), `DELETE FROM readings WHERE ts >= $1::timestamptz AND ts < $2::timestamptz AND host = $3`, from, to, fmt.Sprint("host_", rand.IntN(100)))
			return err
		},
		"events": func(c *pgx.Conn) error {
			id := 1 + rand.IntN(soakEvents)
			if _, err := c.Exec(t.Context(), `DELETE FROM events WHERE id = $1`, id); err != nil {
				return err
			}
			if _, err := c.Exec(t.Context(), `INSERT INTO events VALUES ($1, now(), 'event ' || $1::int) ON CONFLICT (id) DO NOTHING`, id); err != nil {
				return err
			}
			_, err := c.Exec(t.Context(), `UPDATE events SET due = due + interval '1 min' WHERE id = $1`, 1+rand.IntN(soakEvents))
			return err
		},
		"query": func(c *pgx.Conn) error {
			from, to := window(20)
			var n, sum int64
			return c.QueryRow(t.Context(), `SELECT count(*), coalesce(sum(n), 0) FROM (SELECT host, count(*) n FROM readings WHERE ts >= $1::timestamptz AND ts < $2::timestamptz GROUP BY host) x`, from, to).Scan(&n, &sum)
		},
	}
	var wg sync.WaitGroup
	counts := map[string]int{}
	for name, step := range steps {
		c := s.Connect(t)
		wg.Go(func() {
			n := 0
			for ; ctx.Err() == nil; n++ {
				if err := step(c); err != nil {
					t.Errorf("%s: %v", name, err)
					cancel()
				}
			}
			mu.Lock()
			counts[name] = n
			mu.Unlock()
		})
	}
	var amplification, disk float64
	for tick := time.NewTicker(time.Second); ctx.Err() == nil; {
		select {
		case <-tick.C:
			amplification = max(amplification, s.metric(t, `fasti_store_read_amplification{store="data"}`))
			disk = max(disk, s.metric(t, `fasti_store_disk_bytes{store="data"}`))
		case <-ctx.Done():
			tick.Stop()
		}
	}
	wg.Wait()
	t.Logf("%v; at most %d MiB of memory, %.0f MiB of disk, %v places in which a read looks", counts, s.MaxRSS(t)>>20, disk/(1<<20), amplification)
	require.Less(t, s.MaxRSS(t), int64(1500<<20))
	require.Less(t, amplification, 40.0)
	require.Less(t, disk, float64(256<<20), "what compactions have yet to take away")

	fresh := startServer(t)
	old, now := s.Connect(t), fresh.Connect(t)
	exec(now, schema)
	for table, sums := range map[string]string{
		"readings": "sum(a), sum(b::numeric * a), sum(c::numeric * a), max(ts), count(distinct host)",
		"events":   "sum(id::int8), sum(extract(epoch from due) * id), sum(length(body))",
	} {
		r, w := io.Pipe()
		go func() {
			buffer := bufio.NewWriterSize(w, 64<<10) // otherwise each row is sent in a packet of its own
			_, err := old.PgConn().CopyTo(t.Context(), buffer, "COPY "+table+" TO STDOUT")
			_ = w.CloseWithError(errors.Join(err, buffer.Flush()))
		}()
		_, err := now.PgConn().CopyFrom(t.Context(), r, "COPY "+table+" FROM STDIN")
		require.NoError(t, err)
		sum := "SELECT x::text FROM (SELECT count(*), " + sums + " FROM " + table + ") x"
		var a, b string
		require.NoError(t, old.QueryRow(t.Context(), sum).Scan(&a))
		require.NoError(t, now.QueryRow(t.Context(), sum).Scan(&b))
		require.Equal(t, b, a, table)
	}
	sizes, slack := map[*server]float64{}, 0.0
	if *soakFlag < 5*time.Minute { // there are few rows yet beside what every store has
		slack = 8 << 20
	}
	require.Eventually(t, func() bool { // until compactions have taken away what nobody needs
		for server, c := range map[*server]*pgx.Conn{s: old, fresh: now} {
			exec(c, "VACUUM FULL")
			time.Sleep(2 * time.Second) // the files that were rewritten count until they are removed
			sizes[server] = server.metric(t, `fasti_store_disk_bytes{store="data"}`)
		}
		return sizes[s] < 1.5*sizes[fresh]+slack
	}, time.Minute, time.Second, "%v", sizes)
	t.Logf("%.1f MiB on disk, %.1f loaded anew", sizes[s]/(1<<20), sizes[fresh]/(1<<20))
}

// hourAt returns the beginning of an hour of readings.
func hourAt(n int) string {
	return time.Date(2026, 1, 1, n, 0, 0, 0, time.UTC).Format(time.RFC3339)
}

// metric returns a figure of /metrics.
func (s *server) metric(t *testing.T, name string) float64 {
	t.Helper()
	r, err := http.Get("http://" + s.HTTP + "/metrics")
	require.NoError(t, err)
	all, err := io.ReadAll(r.Body)
	require.NoError(t, errors.Join(err, r.Body.Close()))
	for line := range strings.Lines(string(all)) {
		if v, ok := strings.CutPrefix(line, name+" "); ok {
			f, err := strconv.ParseFloat(strings.TrimSpace(v), 64)
			require.NoError(t, err)
			return f
		}
	}
	t.Fatalf("no metric %s", name)
	return 0
}
