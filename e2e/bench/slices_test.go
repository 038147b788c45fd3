package bench

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// dailyRows is the length of a daily series from 1900 to 2026.
const dailyRows = 46380

// The limits of the measurements, which only -bench-report makes.
const (
	maxDailyLoad     = 2 * time.Second
	maxDailyScan     = 20 // times PostgreSQL's elapsed time
	maxTenTimesRatio = 12 // of the processor times of a scan
)

// cost is the time that a statement took, and the processor time that Fasti's process used
// meanwhile. The latter depends much less on what else the machine does.
type cost struct{ wall, cpu time.Duration }

// costOf runs a statement so many times and returns the medians. server is nil for PostgreSQL.
func costOf(t *testing.T, s *system, server *fastitest.Server, times int, sql string) cost {
	cpu := func() time.Duration {
		if server == nil {
			return 0
		}
		return server.CPU(t)
	}
	var walls, cpus []time.Duration
	for range times {
		used, start := cpu(), time.Now()
		s.exec(t, sql)
		walls = append(walls, time.Since(start))
		cpus = append(cpus, cpu()-used)
	}
	return cost{median(walls), median(cpus)}
}

// TestDailySeries loads and scans a series with one row a day, so each row has a slice of its own, in
// a table without options. The answers equal PostgreSQL's. With -bench-report it measures three
// loads, with a DROP TABLE between them.
func TestDailySeries(t *testing.T) {
	gotest.Slow(t)
	server, _, systems := start(t)
	fasti, postgres := systems[0], systems[1]
	rows, rounds, scans := 3000, 1, 1
	if *reportFlag {
		rows, rounds, scans = dailyRows, 3, 21
	}
	load := fmt.Sprintf(`INSERT INTO daily SELECT timestamp '1900-01-01' + i * interval '1 day', i FROM generate_series(0, %d) i`, rows-1)
	queries := []struct{ name, sql string }{
		{"full scan", `SELECT count(*), sum(v) FROM daily`},
		{"sum by year", `SELECT date_trunc('year', ts), sum(v) FROM daily GROUP BY 1 ORDER BY 1`},
		{"all rows in order", `SELECT * FROM daily ORDER BY ts`},
	}
	var b strings.Builder
	fmt.Fprintf(&b, "one row a day, %d rows\n\n| | Fasti | its processor time | PostgreSQL 18 | Fasti / PostgreSQL |\n| --- | ---: | ---: | ---: | ---: |\n", rows)
	measure := func(what string, times int, sql string) (f, p cost) {
		f, p = costOf(t, fasti, server, times, sql), costOf(t, postgres, nil, times, sql)
		fmt.Fprintf(&b, "| %s | %s ms | %s ms | %s ms | %.1f |\n", what,
			number(millis(f.wall)), number(millis(f.cpu)), number(millis(p.wall)), float64(f.wall)/float64(p.wall))
		return f, p
	}
	for round := range rounds {
		for _, s := range systems {
			s.exec(t, "DROP TABLE IF EXISTS daily")
			s.exec(t, "CREATE TABLE daily (ts timestamp NOT NULL, v int)")
		}
		if f, _ := measure(fmt.Sprint("load ", round+1), 1, load); *reportFlag && f.wall > maxDailyLoad {
			t.Errorf("load %d took %v, more than %v", round+1, f.wall, maxDailyLoad)
		}
		for _, s := range systems {
			s.exec(t, "VACUUM (ANALYZE) daily")
		}
		for _, q := range queries {
			require.Equal(t, postgres.rows(t, q.sql), fasti.rows(t, q.sql), q.name)
			what := fmt.Sprintf("%s after load %d", q.name, round+1)
			if f, p := measure(what, scans, q.sql); *reportFlag && f.wall > maxDailyScan*p.wall {
				t.Errorf("%s took %v, more than %d times PostgreSQL's %v", what, f.wall, maxDailyScan, p.wall)
			}
		}
	}
	require.Equal(t, fmt.Sprint(rows), fasti.rows(t, `SELECT count(*) FROM show_chunks('daily')`)[1], "each row has its own slice")
	if *reportFlag {
		t.Logf("\n%s", &b)
	}
}

// TestTenTimesTheFlights compares scans of the flights with scans of ten copies of them, which follow
// each other in time and so have ten times the slices. Each table has a server of its own.
func TestTenTimesTheFlights(t *testing.T) {
	gotest.Slow(t)
	if !*reportFlag {
		t.Skip("a measurement; run it with -bench-report")
	}
	file := unpack(t, cmp.Or(os.Getenv("FLIGHTS"), "../testdata/flights-100k.csv.gz"))
	queries := []struct{ name, sql string }{
		{"count(*)", `SELECT count(*) FROM flights`},
		{"sum of delays", `SELECT sum(delay) FROM flights`},
		{"average delay by month", `SELECT date_trunc('month', ts), avg(delay) FROM flights GROUP BY 1`},
		{"flights by origin", `SELECT origin, count(*) FROM flights GROUP BY origin`},
	}
	var servers [2]*fastitest.Server
	var systems [2]*system
	var rows [2]int64
	var sealing [2]time.Duration
	for i, copies := range []int{1, 10} {
		servers[i] = fastitest.Start(t, "--data", t.TempDir())
		s := newSystem(t, "Fasti", servers[i].DSN())
		systems[i] = s
		s.load(t, "source", flights, file)
		s.exec(t, "VACUUM source")
		s.exec(t, "CREATE TABLE flights "+flights)
		before := servers[i].CPU(t)
		for k := range copies {
			s.exec(t, fmt.Sprintf(`INSERT INTO flights SELECT ts + interval '%d days', delay, distance, origin, destination FROM source`, 182*k))
		}
		s.exec(t, "VACUUM (FULL, ANALYZE)") // leaves the background nothing to do during the scans
		sealing[i] = servers[i].CPU(t) - before
		require.NoError(t, s.conn.QueryRow(t.Context(), queries[0].sql).Scan(&rows[i]))
	}
	require.Equal(t, 10*rows[0], rows[1])

	var b strings.Builder
	fmt.Fprintf(&b, "| processor time | %d flights | %d flights | ratio | ratio of elapsed time |\n| --- | ---: | ---: | ---: | ---: |\n", rows[0], rows[1])
	fmt.Fprintf(&b, "| load and VACUUM FULL | %s ms | %s ms | %.1f | |\n",
		number(millis(sealing[0])), number(millis(sealing[1])), float64(sealing[1])/float64(sealing[0]))
	for _, q := range queries {
		var costs [2]cost
		for i := range systems {
			costs[i] = costOf(t, systems[i], servers[i], 15, q.sql)
		}
		fmt.Fprintf(&b, "| %s | %s ms | %s ms | %.1f | %.1f |\n", q.name, number(millis(costs[0].cpu)), number(millis(costs[1].cpu)),
			float64(costs[1].cpu)/float64(costs[0].cpu), float64(costs[1].wall)/float64(costs[0].wall))
		if costs[1].cpu > maxTenTimesRatio*costs[0].cpu {
			t.Errorf("%s took %v for ten times the rows, more than %d times %v", q.name, costs[1].cpu, maxTenTimesRatio, costs[0].cpu)
		}
	}
	t.Logf("\n%s", &b)
}
