package differential

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A transaction that pops a queue from both ends finds every row that it has pushed or got back from a savepoint,
// and every row that another transaction has committed among the deleted ones.
func TestPoppingSeesAllRows(t *testing.T) {
	gotest.Slow(t)
	dsn, postgres := fastitest.StartSuite(t, "--in-memory").DSN(), fastitest.StartPostgres(t)
	newPair := func() *buckets {
		return &buckets{plans{paths: paths{t: t, ours: connect(t, dsn), theirs: connect(t, postgres)}}}
	}
	b, other := newPair(), newPair()
	for _, table := range []string{
		"PRIMARY KEY (due))",
		"id serial PRIMARY KEY); CREATE INDEX ON q (due)",
		"id serial PRIMARY KEY, UNIQUE (due))",
		"ts timestamptz DEFAULT now(), PRIMARY KEY (due, ts))",
		"ts timestamptz DEFAULT now()); CREATE INDEX ON q (due DESC)",
	} {
		b.both("DROP TABLE IF EXISTS q; CREATE TABLE q (due int NOT NULL, " + table)
		b.both("INSERT INTO q SELECT g * 1000 FROM generate_series(1, 1500) g")
		b.both("VACUUM q")
		b.both("BEGIN")
		for i := 1; i <= 400; i++ {
			for _, order := range []string{"due", "due DESC"} {
				b.check("DELETE FROM q WHERE due = (SELECT due FROM q ORDER BY " + order + " LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING due")
			}
			push := fmt.Sprintf("INSERT INTO q VALUES (%d), (%d)", i/2*1000+i, (1500-i/2)*1000+i)
			switch {
			case i%37 == 0:
				b.both(push)
			case i%41 == 0:
				other.both(push)
			case i%100 == 20:
				b.both("SAVEPOINT s")
			case i%100 == 70:
				b.both("ROLLBACK TO s; RELEASE s")
			case i%3 == 0: // a producer's rows in the middle make the transaction watch the keys that others write
				other.both(fmt.Sprintf("INSERT INTO q VALUES (%d)", 750_000+i))
			}
		}
		// Without an order, the rows differ from PostgreSQL's until all are gone.
		const popAll = "DO $$ BEGIN LOOP DELETE FROM q WHERE due = (SELECT due FROM q LIMIT 1); EXIT WHEN NOT FOUND; END LOOP; END $$"
		for i, session := range []*buckets{b, other, b} {
			session.both(fmt.Sprintf("INSERT INTO q SELECT g * 1000 + %d FROM generate_series(1, 200) g", 500+i))
			b.both(popAll)
			b.check("SELECT count(*) FROM q")
		}
		b.both("COMMIT")
	}
	require.Zero(t, b.differences)
}

// A read of one series of a table without a key sees the transaction's inserts, updates, moves and deletions, and
// does not examine its rows of other series, nor all of a long one, even if it has updated them.
func TestSeriesInLongTransaction(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	for _, series := range []string{"int", "text", "numeric"} {
		b.both(`DROP TABLE IF EXISTS meter; CREATE TABLE meter (ts timestamptz, device ` + series + `, n int); CREATE INDEX ON meter (device, ts DESC);
			INSERT INTO meter SELECT timestamptz '2025-01-01' + g * interval '1 s', g % 7, g FROM generate_series(1, 2000) g`)
		b.both("VACUUM meter")
		b.both("BEGIN")
		for i := 1; i <= 150; i++ {
			b.both(fmt.Sprintf(`INSERT INTO meter SELECT timestamptz '2025-01-01' + nullif(g, 2100) * interval '1 s', nullif(g %% 8, 7), g
				FROM generate_series(%d, %d) g`, 2000+10*i, 2009+10*i))
			row := fmt.Sprint(" WHERE n = ", 1990+i/6*31)
			b.both([]string{
				"UPDATE meter SET ts = ts + interval '1 day'" + row,
				"UPDATE meter SET device = '3'" + row,
				"UPDATE meter SET ts = ts - interval '1 day'" + row,
				"SAVEPOINT s; DELETE FROM meter WHERE n % 50 = 1",
				"ROLLBACK TO s; RELEASE s",
				fmt.Sprint("DELETE FROM meter WHERE n = ", i*17),
			}[i%6])
			from := fmt.Sprintf(" FROM meter WHERE device = '%d'", i%7)
			b.check("SELECT ts" + from + " AND ts IS NOT NULL ORDER BY ts DESC LIMIT 9")
			b.check("SELECT n" + from + " AND ts > '2025-01-01 00:33:30' ORDER BY ts LIMIT 6")
			b.check("SELECT count(*), sum(n)" + from + " AND (ts < '2025-01-01 00:40' OR ts IS NULL)")
			b.check("SELECT DISTINCT ON (device) device, ts FROM meter WHERE device IN ('3', '4') ORDER BY device, ts DESC")
			b.check("SELECT count(*), sum(n) FROM meter WHERE device IN ('1', '3', '5')")
		}
		b.both("INSERT INTO meter SELECT timestamptz '2026-01-01' + g * interval '1 us', g % 2, g FROM generate_series(1, 10000) g")
		const latest = "SELECT n FROM meter WHERE device = '1' AND ts > '2025-12-01' ORDER BY ts DESC LIMIT 1"
		for range 100 { // the writes are indexed only after some scans
			b.check(latest)
		}
		checkExamined(t, b, latest, 100)
		b.both("UPDATE meter SET n = -n WHERE ts > '2025-12-01'")
		for range 100 {
			b.check(latest)
		}
		checkExamined(t, b, latest, 100)
		b.both("COMMIT")
	}
	require.Zero(t, b.differences)
}

// The first or last rows of a series in a table with a key are found among the stored rows and the transaction's own,
// without examining the others.
func TestKeyedSeriesInLongTransaction(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	for _, key := range []string{"PRIMARY KEY (device, ts)", "PRIMARY KEY (device, ts, n)", "UNIQUE (device, ts)"} {
		b.both(`DROP TABLE IF EXISTS meter; CREATE TABLE meter (ts timestamptz, device text, n int, ` + key + `);
			INSERT INTO meter SELECT timestamptz '2025-01-01' + g * interval '1 s', g % 2, g FROM generate_series(1, 2000) g`)
		b.both("VACUUM meter")
		b.both("BEGIN")
		for i := 1; i <= 120; i++ {
			b.both(fmt.Sprintf(`INSERT INTO meter SELECT timestamptz '2025-01-01' + g * 37 %% 2100 * interval '1 s' + g * interval '1 us', g %% 2, g
				FROM generate_series(%d, %d) g`, 2000+10*i, 2009+10*i))
			b.both([]string{
				fmt.Sprint("UPDATE meter SET ts = ts + interval '5.5 s' WHERE n = ", 1990+i*7),
				"SAVEPOINT s; DELETE FROM meter WHERE n % 5 = 1 OR ts > '2025-01-01 00:33'",
				"ROLLBACK TO s; RELEASE s",
			}[(i-1)%3])
			from, at := fmt.Sprintf("SELECT ts, n FROM meter WHERE device = '%d'", i%2), fmt.Sprintf("timestamptz '2025-01-01' + interval '%d s'", 17*i)
			b.check(from + " ORDER BY ts DESC LIMIT 9")
			b.check(from + " AND ts <= " + at + " ORDER BY ts DESC LIMIT 1")
			b.check(from + " AND ts >= " + at + " AND n % 7 = 0 ORDER BY ts LIMIT 60")
		}
		b.both("INSERT INTO meter SELECT timestamptz '2026-01-01' + g * interval '1 us', '1', g FROM generate_series(1, 10000) g")
		for _, rest := range []string{
			"ts > '2025-12-01' ORDER BY ts DESC", "ts < '2026-01-01 00:00:00.005' ORDER BY ts DESC", "ts > '2026-01-01 00:00:00.005' ORDER BY ts",
		} {
			query := "SELECT n FROM meter WHERE device = '1' AND " + rest + " LIMIT 1"
			for range 100 { // the writes are indexed only after some scans
				b.check(query)
			}
			checkExamined(t, b, query, 100)
		}
		b.both("COMMIT")
	}
	require.Zero(t, b.differences)
}
