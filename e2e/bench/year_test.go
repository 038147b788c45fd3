package bench

import (
	"math"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// yearStatements run on testdata/year.sql. $n stands for a number below 100,000. Their results have the
// same size however many years the tables have.
var yearStatements = []struct{ name, sql string }{
	{"last point of a series", `SELECT speed FROM positions WHERE van = md5('van' || $n % 1000)::uuid ORDER BY seen DESC LIMIT 1`},
	{"last point of an ended series", `SELECT speed FROM positions WHERE van = md5('van' || 1000 + $n % 100)::uuid ORDER BY seen DESC LIMIT 1`},
	{"a week of a series", `SELECT speed FROM positions WHERE van = md5('van' || $n % 1000)::uuid AND seen BETWEEN minute($n) AND minute($n + 10080) ORDER BY seen`},
	{"a late row", `INSERT INTO positions VALUES (minute($n), md5('van1')::uuid, 0) RETURNING speed`},
	{"value at a time", `SELECT parcels FROM lockers WHERE locker = $n % 2880 AND counted <= minute(4 * $n) ORDER BY counted DESC LIMIT 1`},
	{"a page by key", `SELECT parcels FROM lockers WHERE (locker, counted) > ($n % 2880, minute($n)) ORDER BY locker, counted LIMIT 20`},
	{"an old upsert", `INSERT INTO lockers VALUES ($n % 2880, minute($n / 2), 1) ON CONFLICT (locker, counted) DO UPDATE SET parcels = lockers.parcels + 1 RETURNING parcels`},
	{"a random ID", `SELECT depot FROM scans WHERE parcel = md5('parcel$n')::uuid ORDER BY scanned`},
	{"a subnet", `SELECT count(*) FROM scans WHERE scanner <<= set_masklen(inet '172.16.0.0' + $n, 28)`},
	{"a JSON field", `SELECT depot FROM scans WHERE label @> '{"invoice": $n}' ORDER BY scanned`},
	{"newest rare rows", `SELECT parcel FROM scans WHERE damaged ORDER BY scanned DESC LIMIT 20`},
	{"newest rows of a series", `SELECT parcel FROM scans WHERE depot = 'depot ' || $n % 17 ORDER BY scanned DESC LIMIT 50`},
	{"a unique number", `UPDATE payments SET cents = cents + 1 WHERE receipt = $n RETURNING cents`},
	{"first rows of a rare series", `SELECT cents FROM payments WHERE customer = $n % 20000 ORDER BY paid LIMIT 5`},
}

// timeRolledBack returns the median ms of a statement for several values of $n, and all its rows.
func (s *system) timeRolledBack(t *testing.T, sql string) (ms float64, rows []string) {
	var times []time.Duration
	for n := 1234; n < 100000; n += 4703 {
		s.exec(t, "BEGIN")
		began := time.Now()
		rows = append(rows, s.rows(t, strings.ReplaceAll(sql, "$n", strconv.Itoa(n)))...)
		times = append(times, time.Since(began))
		s.exec(t, "ROLLBACK")
	}
	return millis(median(times)), rows
}

// measureYears loads so many days, prints the times of yearStatements, and returns the geometric mean of Fasti's.
func measureYears(t *testing.T, days int) float64 {
	script, err := os.ReadFile("testdata/year.sql")
	require.NoError(t, err)
	server, data, systems := start(t)
	for _, s := range systems {
		for statement := range strings.SplitSeq(strings.ReplaceAll(string(script), ":days", strconv.Itoa(days))+"VACUUM ANALYZE", ";\n") {
			s.exec(t, statement)
		}
	}
	// After a restart, no cache has anything from the load.
	server.Stop(t)
	fasti, postgres := newSystem(t, "Fasti", fastitest.Start(t, "--data", data).DSN()), systems[1]
	printf(t, "\n| %d days, just restarted | Fasti, ms | PostgreSQL 18, ms | Ratio |\n| --- | ---: | ---: | ---: |\n", days)
	ourMean, theirMean, share := 1.0, 1.0, 1/float64(len(yearStatements))
	for _, q := range yearStatements {
		ours, got := fasti.timeRolledBack(t, q.sql)
		theirs, want := postgres.timeRolledBack(t, q.sql)
		require.Equal(t, want, got, q.name)
		printf(t, "| %s | %.2f | %.2f | %.1f |\n", q.name, ours, theirs, ours/theirs)
		ourMean, theirMean = ourMean*math.Pow(ours, share), theirMean*math.Pow(theirs, share)
	}
	printf(t, "| geometric mean | %.2f | %.2f | %.1f |\n", ourMean, theirMean, ourMean/theirMean)
	return ourMean
}

// TestYearStatements: short statements on merged tables give PostgreSQL's rows. With -bench-report the
// tables have one year, and then three.
func TestYearStatements(t *testing.T) {
	gotest.Slow(t)
	if !*reportFlag {
		measureYears(t, 5)
		return
	}
	var one, three float64
	t.Run("one", func(t *testing.T) { one = measureYears(t, 365) })
	t.Run("three", func(t *testing.T) { three = measureYears(t, 3*365) })
	printf(t, "\nthree years / one year: %.2f\n", three/one)
}
