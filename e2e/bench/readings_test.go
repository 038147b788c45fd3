package bench

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// The schema is the one that users of TimescaleDB have: a table of hosts, readings that refer to it,
// and two indexes. It sets no table options, so Fasti has to choose the sort order itself.
const (
	readings       = `(ts timestamp, host int, m0 float8, m1 float8, m2 float8, m3 float8, m4 float8, m5 float8, m6 float8, m7 float8, m8 float8, m9 float8)`
	readingIndexes = `; CREATE INDEX ON readings (host, ts DESC); CREATE INDEX ON readings (ts DESC)`
	readingHosts   = `CREATE TABLE hosts (id int PRIMARY KEY, name text, rack int); CREATE INDEX ON hosts (name);
		INSERT INTO hosts SELECT i, 'host_' || i, i %% 4 FROM generate_series(0, %d - 1) i`
)

// Parts of readingQueries.
const (
	oneHost     = `host IN (SELECT id FROM hosts WHERE name = 'host_7')`
	eightHosts  = `host IN (SELECT id FROM hosts WHERE name IN ('host_1', 'host_4', 'host_7', 'host_11', 'host_16', 'host_20', 'host_23', 'host_28'))`
	anHour      = `ts >= '2026-01-01 01:10' AND ts < '2026-01-01 02:10'`
	twelveHours = `ts >= '2026-01-01 01:00' AND ts < '2026-01-01 13:00'`
	lastReading = `LATERAL (SELECT * FROM readings r WHERE r.host = h.id ORDER BY ts DESC LIMIT 1) r`
)

// readingQueries are what dashboards ask.
var readingQueries = []struct{ name, sql string }{
	{"sum of a column", `SELECT sum(m1) FROM readings`},
	{"averages of a column by hour and host", `SELECT date_trunc('hour', ts), host, avg(m1) FROM readings GROUP BY 1, 2 ORDER BY 1, 2`},
	{"averages of ten columns by hour and host", `SELECT date_trunc('hour', ts), host, avg(m0), avg(m1), avg(m2), avg(m3), avg(m4), avg(m5), avg(m6), avg(m7), avg(m8), avg(m9) FROM readings GROUP BY 1, 2 ORDER BY 1, 2`},
	{"averages by hour and host name, 12 hours", `SELECT hour, name, mean FROM (SELECT date_trunc('hour', ts) AS hour, host, avg(m1) AS mean FROM readings WHERE ` + twelveHours + ` GROUP BY 1, 2) a JOIN hosts ON id = host ORDER BY hour, id`},
	{"a host by minute, 12 hours", `SELECT date_trunc('minute', ts), max(m1), count(*) FROM readings WHERE ` + oneHost + ` AND ` + twelveHours + ` GROUP BY 1 ORDER BY 1`},
	{"a host by minute, an hour", `SELECT date_trunc('minute', ts), max(m1), count(*) FROM readings WHERE ` + oneHost + ` AND ` + anHour + ` GROUP BY 1 ORDER BY 1`},
	{"five columns of eight hosts by minute, an hour", `SELECT date_trunc('minute', ts), max(m0), max(m1), max(m2), max(m3), max(m4) FROM readings WHERE ` + eightHosts + ` AND ` + anHour + ` GROUP BY 1 ORDER BY 1`},
	{"high readings of a host, 12 hours", `SELECT * FROM readings WHERE m0 > 55 AND ` + oneHost + ` AND ` + twelveHours + ` ORDER BY ts`},
	{"last reading of each host", `SELECT DISTINCT ON (host) * FROM readings ORDER BY host, ts DESC`},
	{"last reading of each host, lateral", `SELECT * FROM hosts h, ` + lastReading + ` ORDER BY id`},
	{"last readings of a rack, lateral", `SELECT name, m1 FROM hosts h, ` + lastReading + ` WHERE rack = 3 ORDER BY id`},
	{"last five minutes before a time", `SELECT date_trunc('minute', ts), max(m1) FROM readings WHERE ts < '2026-01-01 02:40' GROUP BY 1 ORDER BY 1 DESC LIMIT 5`},
	{"hours of high load", `SELECT date_trunc('hour', ts), count(*), sum(m2) FROM readings WHERE m3 > 90 AND ts >= '2026-01-01 00:20' GROUP BY 1 ORDER BY 1`},
}

// writeReadings makes a csv file of readings of so many hosts each 10 seconds: walks between 0 and
// 100 in steps of up to 1, of which the whole part is read.
func writeReadings(t *testing.T, hosts int, span time.Duration) string {
	name := filepath.Join(t.TempDir(), "readings.csv")
	f, err := os.Create(name)
	require.NoError(t, err)
	w := bufio.NewWriter(f)
	_, _ = fmt.Fprintln(w, "ts,host,m0,m1,m2,m3,m4,m5,m6,m7,m8,m9")
	r := rand.New(rand.NewPCG(1, 1))
	now := make([]float64, 10*hosts)
	for i := range now {
		now[i] = 50
	}
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for at := time.Duration(0); at < span; at += 10 * time.Second {
		ts := start.Add(at).Format(time.DateTime)
		for host := range hosts {
			_, _ = fmt.Fprintf(w, "%s,%d", ts, host)
			for i := range 10 {
				v := &now[10*host+i]
				*v = min(max(*v+2*r.Float64()-1, 0), 100)
				_, _ = fmt.Fprintf(w, ",%d", int(*v))
			}
			_ = w.WriteByte('\n')
		}
	}
	require.NoError(t, w.Flush())
	require.NoError(t, f.Close())
	return name
}

// TestReadings: the answers of dashboards over the readings of many hosts equal
// PostgreSQL's: from segments, with changes over them, and from new segments. With -bench-report
// it measures three days of 100 hosts, and loading them.
func TestReadings(t *testing.T) {
	gotest.Slow(t)
	hosts, span := 30, 3*time.Hour
	if *reportFlag {
		hosts, span = 100, 72*time.Hour
	}
	file := writeReadings(t, hosts, span)
	server, _, systems := start(t)
	loads := []time.Duration{
		systems[0].load(t, "readings", readings+readingIndexes, file),
		systems[1].load(t, "readings", readings+readingIndexes, file),
	}
	same := func() {
		for _, q := range readingQueries {
			require.Equal(t, systems[1].rows(t, q.sql), systems[0].rows(t, q.sql), q.name)
		}
	}
	all := func(sql string) {
		for _, s := range systems {
			s.exec(t, sql)
		}
	}
	all(fmt.Sprintf(readingHosts, hosts))
	all(`VACUUM (ANALYZE)`)
	same()
	if *reportFlag {
		reportReadings(t, server, systems, loads)
		return
	}
	all(`UPDATE readings SET m1 = m1 + 7 WHERE ts = '2026-01-01 01:30:10' OR host = 7 AND ts > '2026-01-01 02:30'`)
	all(`DELETE FROM readings WHERE ts > '2026-01-01 02:59:30' AND host < 12`)
	all(`INSERT INTO readings VALUES ('2026-01-01 02:00:05', 1000, 1, 2, 3, 99.25, 5, 6, 7, 8, 9, 10)`)
	same()
	all(`VACUUM`)
	same()
}

// reportReadings prints how long loading took, what each query costs the servers in processor time,
// and how long it takes.
func reportReadings(t *testing.T, server *fastitest.Server, systems []*system, loads []time.Duration) {
	var b strings.Builder
	fmt.Fprintf(&b, "COPY with two indexes: Fasti %v, PostgreSQL %v\n\n", loads[0], loads[1])
	fmt.Fprintf(&b, "| | Fasti, ms of a core | Fasti, ms | PostgreSQL 18, ms | Fasti / PostgreSQL |\n| --- | ---: | ---: | ---: | ---: |\n")
	for _, q := range readingQueries {
		took := make([][]time.Duration, 3)
		for run := range runs {
			for i, s := range systems {
				began, start := server.CPU(t), time.Now()
				s.rows(t, q.sql)
				if run > 0 {
					took[i] = append(took[i], time.Since(start))
				}
				if run > 0 && i == 0 {
					took[2] = append(took[2], server.CPU(t)-began)
				}
			}
		}
		fasti, postgres := millis(median(took[0])), millis(median(took[1]))
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %.2g |\n", q.name, number(millis(median(took[2]))), number(fasti), number(postgres), fasti/postgres)
	}
	_, err := fmt.Fprintf(os.Stdout, "\n%s\n", &b)
	require.NoError(t, err)
}
