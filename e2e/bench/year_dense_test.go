package bench

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var denseDays = flag.Int("dense-days", 10, "days of 2,880,000 rows that TestYearChanges loads")

// pumps is a hypertable in which every pump reports every five minutes.
type pumps struct {
	*system
	count int
	// id turns a number into the value that names a pump.
	id string
}

const pumpIndex = "CREATE INDEX ON pumps (pump, ts DESC)"

func (p pumps) create(t *testing.T, column, index string) {
	p.exec(t, "DROP TABLE IF EXISTS pumps")
	p.exec(t, "CREATE TABLE pumps (ts timestamptz NOT NULL, bar float8, rpm int, pump "+column+"); SELECT create_hypertable('pumps', 'ts');"+index)
}

func (p pumps) loadDay(t *testing.T, day int) {
	p.exec(t, fmt.Sprintf(`INSERT INTO pumps SELECT timestamptz '2024-01-04 00:00Z' + (%d + n / %d) * interval '5 min', floor(20 + 60 * random()) / 10, 900 + n %% 251, %s
		FROM generate_series(0, %d) n`, 288*day, p.count, fmt.Sprintf(p.id, fmt.Sprint("n % ", p.count)), 288*p.count-1))
}

// dashboard returns the median ms of three queries: one series, the last points, and all rows by day.
func (p pumps) dashboard(t *testing.T, times int) (ms []float64) {
	for _, sql := range []string{
		"SELECT time_bucket('1 day', ts), max(bar) FROM pumps WHERE pump = " + fmt.Sprintf(p.id, "42") + " GROUP BY 1",
		"SELECT DISTINCT ON (pump) * FROM pumps ORDER BY pump, ts DESC",
		"SELECT time_bucket('1 day', ts), avg(bar) FROM pumps GROUP BY 1",
	} {
		ms = append(ms, millis(costOf(t, p.system, nil, times, sql).wall))
	}
	return ms
}

// bytesPerRow also checks that the table has the rows of so many days.
func (p pumps) bytesPerRow(t *testing.T, days int) float64 {
	var rows, size int
	require.NoError(t, p.conn.QueryRow(t.Context(), "SELECT count(*), hypertable_size('pumps') FROM pumps").Scan(&rows, &size))
	require.Equal(t, 288*days*p.count, rows)
	return float64(size) / float64(rows)
}

func printRatios(t *testing.T, name string, figures, reference []float64) {
	for i, f := range figures {
		name += fmt.Sprintf(" | %s (%.1f)", number(f), f/reference[i])
	}
	printf(t, "| %s |\n", name)
}

// TestYearLayouts compares the same readings in the usual schemas with those in a table without a key.
func TestYearLayouts(t *testing.T) {
	gotest.Slow(t)
	if !*reportFlag {
		t.Skip("run with -bench-report")
	}
	s := newSystem(t, "Fasti", fastitest.Start(t, "--data", t.TempDir()).DSN())
	printf(t, "\n| Schema | One series, ms | Last points, ms | By day, ms | Bytes a row |\n| --- | ---: | ---: | ---: | ---: |\n")
	var reference []float64
	for _, l := range []struct{ column, index, id string }{
		{"int NOT NULL", pumpIndex, "%s"},
		{"int, PRIMARY KEY (pump, ts)", "", "%s"},
		{"int, PRIMARY KEY (ts, pump)", pumpIndex, "%s"},
		{"int NOT NULL, UNIQUE (pump, ts)", "", "%s"},
		{"uuid NOT NULL", pumpIndex, "md5((%s)::text)::uuid"},
		{"text, PRIMARY KEY (pump, ts)", "", "'pump ' || %s"},
	} {
		p := pumps{s, 2000, l.id}
		p.create(t, l.column, l.index)
		for day := range 7 {
			p.loadDay(t, day)
		}
		p.exec(t, "VACUUM FULL ANALYZE pumps")
		figures := append(p.dashboard(t, 9), p.bytesPerRow(t, 7))
		if reference == nil {
			reference = figures
		}
		printRatios(t, l.column, figures, reference)
	}
}

// TestYearChanges loads a dense table within a memory budget, restarts the server, and compares the first
// queries after small changes with those before.
func TestYearChanges(t *testing.T) {
	gotest.Slow(t)
	if !*reportFlag {
		t.Skip("run with -bench-report")
	}
	args := []string{"--data", t.TempDir(), "--max-memory", "2GiB"}
	server := fastitest.Start(t, args...)
	p := pumps{newSystem(t, "Fasti", server.DSN()), 10000, "%s"}
	p.create(t, "int NOT NULL", pumpIndex)
	for tenth := range 10 {
		began, used, from, to := time.Now(), server.CPU(t), *denseDays*tenth/10, *denseDays*(tenth+1)/10
		for day := from; day < to; day++ {
			p.loadDay(t, day)
		}
		rows := int64(288 * p.count * (to - from))
		printf(t, "tenth %d: %.0f rows/s, %.0f for each second of CPU time\n", tenth+1, perSecond(rows, time.Since(began)), perSecond(rows, server.CPU(t)-used))
	}
	p.exec(t, "VACUUM ANALYZE pumps")
	printf(t, "%.1f bytes a row, peak memory %.0f MiB\n", p.bytesPerRow(t, *denseDays), mib(server.MaxRSS(t)))
	server.Stop(t)
	server = fastitest.Start(t, args...)
	time.Sleep(2 * sealPause)
	printf(t, "a restart and %v afterwards take %v of CPU time\n", 2*sealPause, server.CPU(t))

	p.system = newSystem(t, "Fasti", server.DSN())
	printf(t, "\n| Change | One series, ms | Last points, ms | By day, ms |\n| --- | ---: | ---: | ---: |\n")
	before := p.dashboard(t, 3)
	printRatios(t, "none", before, before)
	for _, change := range []string{
		"UPDATE pumps SET bar = 0 WHERE pump = 7 AND ts = '2024-01-05 12:00Z'",
		"INSERT INTO pumps VALUES ('2024-01-04 00:01Z', 0, 0, 8)",
		"DELETE FROM pumps WHERE pump = 9",
		"ALTER TABLE pumps ADD site text DEFAULT 'north'",
	} {
		p.exec(t, change)
		printRatios(t, change, p.dashboard(t, 1), before)
	}
	printf(t, "\npeak memory since the restart: %.0f MiB\n", mib(server.MaxRSS(t)))
}
