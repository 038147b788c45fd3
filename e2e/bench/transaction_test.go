package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// accounts is how many accounts each connection of TestTransactions has for itself.
const accounts = 500

// transactions are what TestTransactions measures, each one commit: for a connection and
// a number that is another one each time.
var transactions = []struct {
	name      string
	statement bool // a single one, which commits by itself
	run       func(ctx context.Context, c *pgx.Conn, client, n int) error
}{
	{"INSERT of a row", true, func(ctx context.Context, c *pgx.Conn, client, n int) error {
		_, err := c.Exec(ctx, "INSERT INTO entry VALUES ($1, $2, 'a row of a few bytes')", client, n)
		return err
	}},
	{"UPDATE by key", true, func(ctx context.Context, c *pgx.Conn, client, _ int) error {
		_, err := c.Exec(ctx, "UPDATE account SET v = v + 1 WHERE id = $1", client*accounts+rand.IntN(accounts))
		return err
	}},
	{"BEGIN, ten statements, COMMIT", false, func(ctx context.Context, c *pgx.Conn, client, n int) error {
		return pgx.BeginFunc(ctx, c, func(tx pgx.Tx) error {
			for i := range 5 {
				id := client*accounts + rand.IntN(accounts)
				var v int64
				if err := tx.QueryRow(ctx, "SELECT v FROM account WHERE id = $1", id).Scan(&v); err != nil {
					return err
				}
				sql, args := "UPDATE account SET v = $2 WHERE id = $1", []any{id, v + 1}
				if i == 4 {
					sql, args = "INSERT INTO entry VALUES ($1, $2, 'a row of a few bytes')", []any{client, n}
				}
				if _, err := tx.Exec(ctx, sql, args...); err != nil {
					return err
				}
			}
			return nil
		})
	}},
}

// TestTransactions runs small transactions from many connections at once on both systems,
// and counts afterwards what they have left. With -bench-report the systems take turns,
// and it prints the median of how many are committed in a second, and what a commit costs a single connection.
func TestTransactions(t *testing.T) {
	gotest.Slow(t)
	_, _, systems := start(t)
	counts, span, rounds := []int{1, 8}, 100*time.Millisecond, 1
	if *reportFlag {
		counts, span, rounds = []int{1, 8, 32, 128}, time.Second, 7
	}
	for _, s := range systems {
		s.exec(t, "CREATE TABLE account (id int PRIMARY KEY, v int8)")
		s.exec(t, fmt.Sprintf("INSERT INTO account SELECT i, 0 FROM generate_series(0, %d) i", 128*accounts))
		s.exec(t, "CREATE TABLE entry (client int, n int, note text, PRIMARY KEY (client, n))")
		s.exec(t, "VACUUM ANALYZE")
	}
	var b strings.Builder
	b.WriteString("Committed in a second:\n\n| | Fasti | PostgreSQL 18 | Fasti / PostgreSQL |\n| --- | ---: | ---: | ---: |\n")
	for _, x := range transactions {
		t.Run(x.name, func(t *testing.T) {
			for _, clients := range counts {
				var rates [2][]float64
				for range rounds {
					for i, s := range systems {
						s.exec(t, "TRUNCATE entry")
						done, took := s.commits(t, clients, span, x.run)
						rates[i] = append(rates[i], float64(done)/took.Seconds())
						if x.name != transactions[1].name {
							require.Equal(t, fmt.Sprint(done), s.rows(t, "SELECT count(*) FROM entry")[1], "%s: %s", s.name, x.name)
						}
					}
				}
				rate := [2]float64{median(rates[0]), median(rates[1])}
				fmt.Fprintf(&b, "| %s, %d connections | %s | %s | %.2g |\n", x.name, clients, number(rate[0]), number(rate[1]), rate[0]/rate[1])
			}
			if *reportFlag && x.statement {
				ours, theirs := systems[0].latencies(t, x.run), systems[1].latencies(t, x.run)
				for _, row := range []struct {
					name string
					of   func(latencies) float64
				}{
					{"alone with its commit, µs", func(l latencies) float64 { return l.committed }},
					{"without, µs", func(l latencies) float64 { return l.inside }},
					{"fsync of 4 KiB appended, µs", func(l latencies) float64 { return l.appended }},
					{"fdatasync in place, µs", func(l latencies) float64 { return l.inPlace }},
					{"the commit in such fsyncs", func(l latencies) float64 { return (l.committed - l.inside) / l.appended }},
					{"the commit in such fdatasyncs", func(l latencies) float64 { return (l.committed - l.inside) / l.inPlace }},
				} {
					fmt.Fprintf(&b, "| … %s | %.3g | %.3g | |\n", row.name, row.of(ours), row.of(theirs))
				}
			}
		})
	}
	if *reportFlag {
		_, err := fmt.Fprintf(os.Stdout, "\n%s\n", &b)
		require.NoError(t, err)
	}
}

// TestTPCB runs pgbench's TPC-B from 8 connections on both systems. Afterwards accounts,
// tellers, branches and the history tell of the same money.
func TestTPCB(t *testing.T) {
	gotest.Slow(t)
	_, _, systems := start(t)
	scale, length := "1", []string{"-t", "20"} // transactions of each client
	if *reportFlag {
		scale, length = "10", []string{"-T", "30"} // seconds
	}
	for _, s := range systems {
		pgbench := func(args ...string) string {
			out, err := fastitest.Command(t, "pgbench", append(args, s.dsn)...).CombinedOutput()
			require.NoError(t, err, "%s: %s", s.name, out)
			return string(out)
		}
		pgbench("-i", "-q", "-s", scale)
		out := pgbench(append([]string{"-n", "-M", "prepared", "-c", "8"}, length...)...)
		require.Contains(t, out, "number of failed transactions: 0 ")
		for _, sum := range []string{"sum(abalance) FROM pgbench_accounts", "sum(tbalance) FROM pgbench_tellers", "sum(bbalance) FROM pgbench_branches"} {
			require.Equal(t, s.rows(t, "SELECT sum(delta) FROM pgbench_history")[1], s.rows(t, "SELECT "+sum)[1], "%s: %s", s.name, sum)
		}
		_, tps, _ := strings.Cut(out, "tps = ")
		t.Logf("%s: %s transactions/s", s.name, strings.Fields(tps)[0])
	}
}

// latencies are medians in µs: of a statement that commits and of one inside of a transaction; of an fsync of 4 KiB
// at the end of a file, and of the shortest sync there is, of a few bytes in a file that has its length already.
type latencies struct{ committed, inside, appended, inPlace float64 }

// latencies measures all of them in turns, since a disk is not always as fast.
func (s *system) latencies(t *testing.T, f func(ctx context.Context, c *pgx.Conn, client, n int) error) latencies {
	t.Helper()
	s.exec(t, "TRUNCATE entry")
	c, err := pgx.Connect(t.Context(), s.dsn)
	require.NoError(t, err)
	defer func() { _ = c.Close(context.Background()) }()
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer func() { require.NoError(t, file.Close()) }()
	log := make([]byte, 16<<20)
	_, err = file.Write(log)
	require.NoError(t, err)
	require.NoError(t, file.Sync())

	n := 0
	measure := func(all *[]float64, f func() error) {
		for range 200 {
			n++
			start := time.Now()
			err := f()
			*all = append(*all, time.Since(start).Seconds()*1e6)
			require.NoError(t, err)
		}
	}
	run := func() error { return f(t.Context(), c, 1, n) }
	var committed, inside, appended, inPlace []float64
	for range 25 {
		measure(&appended, func() error {
			_, err := file.Write(log[:4<<10])
			return errors.Join(err, file.Sync())
		})
		measure(&inPlace, func() error {
			_, err := file.WriteAt(log[:300], int64(n*300%(len(log)-300)))
			return errors.Join(err, syncData(file))
		})
		measure(&committed, run)
		tx, err := c.Begin(t.Context())
		require.NoError(t, err)
		measure(&inside, run)
		require.NoError(t, tx.Rollback(t.Context()))
	}
	return latencies{median(committed), median(inside), median(appended), median(inPlace)}
}

// commits runs f on so many connections for a time. It returns how many calls have
// succeeded, which all do, and how long that took.
func (s *system) commits(t *testing.T, clients int, span time.Duration, f func(ctx context.Context, c *pgx.Conn, client, n int) error) (int64, time.Duration) {
	t.Helper()
	conns := make([]*pgx.Conn, clients)
	for i := range conns {
		c, err := pgx.Connect(t.Context(), s.dsn)
		require.NoError(t, err)
		defer func() { _ = c.Close(context.Background()) }()
		conns[i] = c
	}
	var done atomic.Int64
	var all sync.WaitGroup
	start := time.Now()
	for client, c := range conns {
		all.Go(func() {
			for n := 0; time.Since(start) < span; n++ {
				if err := f(t.Context(), c, client, n); err != nil {
					t.Errorf("%s: %v", s.name, err)
					return
				}
				done.Add(1)
			}
		})
	}
	all.Wait()
	return done.Load(), time.Since(start)
}
