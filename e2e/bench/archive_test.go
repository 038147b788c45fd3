package bench

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var archiveReadings = flag.Int("archive-readings", 0, "how many readings TestArchiveRate loads; 0 skips it")

// TestArchiveRate compares archiving with DuckDB's COPY of the same rows to a Parquet file. Fasti's time
// includes the checksums, the syncs and reading the files back. Then both query the archive with read_parquet.
func TestArchiveRate(t *testing.T) {
	gotest.Slow(t)
	if *archiveReadings == 0 {
		t.Skip("make bench NAME=archive runs it")
	}
	script, err := os.ReadFile(filepath.Join("testdata", "operators-schema.sql"))
	require.NoError(t, err)
	server, duckFile := fastitest.Start(t, "--data", t.TempDir()), filepath.Join(t.TempDir(), "readings.db")
	fasti := newSystem(t, "Fasti", server.DSN())
	duck := func(script string) string {
		cmd := fastitest.Command(t, fastitest.Tool("duckdb"), "-bail", "-list", "-noheader", duckFile)
		cmd.Stdin = strings.NewReader(script)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	// timeInDuckDB returns milliseconds. A first run fills DuckDB's cache, as the load has filled Fasti's.
	timeInDuckDB := func(sql string) (wall, cpu float64) {
		out := duck(sql + ";\n.timer on\n" + sql + ";\n")
		var user, system float64
		_, err := fmt.Sscanf(regexp.MustCompile(`real .*`).FindString(out), "real %f user %f sys %f", &wall, &user, &system)
		require.NoError(t, err, out)
		return 1000 * wall, 1000 * (user + system)
	}
	for sql := range strings.SplitAfterSeq(strings.ReplaceAll(string(script), ":readings", strconv.Itoa(*archiveReadings)), ";\n") {
		if strings.Contains(sql, "TABLE readings") || strings.Contains(sql, "INTO readings") {
			fasti.exec(t, sql)
			duck(sql)
		}
	}
	fasti.exec(t, "VACUUM readings")
	fasti.exec(t, "SELECT fasti.hold_work('all', '1 hour')")

	const tries = 3
	var ourCPU, ourWall, theirCPU, theirWall []float64
	var place, file string
	for range tries {
		place, file = t.TempDir(), filepath.Join(t.TempDir(), "readings.parquet")
		fasti.exec(t, fmt.Sprintf("SELECT fasti.archive_slices('readings', '%s')", place))
		// drop_chunks writes the files before the commit, so a rollback leaves the rows for the next try.
		cpu, began := server.CPU(t), time.Now()
		fasti.exec(t, "BEGIN; SELECT count(*) FROM drop_chunks('readings', older_than => timestamp '2100-01-01'); ROLLBACK")
		ourCPU, ourWall = append(ourCPU, millis(server.CPU(t)-cpu)), append(ourWall, millis(time.Since(began)))

		wall, used := timeInDuckDB(fmt.Sprintf("COPY readings TO '%s'", file))
		theirCPU, theirWall = append(theirCPU, used), append(theirWall, wall)
	}
	const digest = "SELECT count(*), sum(hash(ts, device, state, celsius, watts, energy, latency, client, msg)) FROM "
	require.Equal(t, duck(digest+"readings"), duck(digest+"'"+place+"/*/*.parquet'"))
	median := func(times []float64) float64 { return slices.Sorted(slices.Values(times))[tries/2] }
	t.Logf("Fasti  %5.0f ms of CPU, %5.0f ms elapsed, %.1f MB", median(ourCPU), median(ourWall), float64(sizeOfFiles(t, place))/1e6)
	t.Logf("DuckDB %5.0f ms of CPU, %5.0f ms elapsed, %.1f MB", median(theirCPU), median(theirWall), float64(sizeOfFiles(t, file))/1e6)
	t.Logf("Fasti's time / DuckDB's, medians of %d: elapsed %.2f, CPU %.2f", tries, median(ourWall)/median(theirWall), median(ourCPU)/median(theirCPU))

	fasti.exec(t, "SELECT count(*) FROM drop_chunks('readings', older_than => timestamp '2100-01-01')")
	const files = "read_parquet('%s/fasti.public.readings/*.parquet', union_by_name => true)"
	middle := strings.TrimSpace(duck("SELECT ts FROM readings ORDER BY ts LIMIT 1 OFFSET (SELECT count(*) // 2 FROM readings)"))
	for _, query := range []string{
		"SELECT sum(celsius), max(watts) FROM " + files,
		"SELECT device, avg(celsius), max(ts) FROM " + files + " GROUP BY 1 ORDER BY 1 LIMIT 1",
		"SELECT count(*) FROM " + files + " WHERE state LIKE '%%o%%' AND latency > 10",
		"SELECT avg(watts) FROM " + files + " WHERE ts BETWEEN timestamp '" + middle + "' AND timestamp '" + middle + "' + interval '1 hour'",
	} {
		ourCPU, ourWall, theirCPU, theirWall = nil, nil, nil, nil
		sql := fmt.Sprintf(query, place)
		for range tries {
			fasti.exec(t, sql)
			cpu, began := server.CPU(t), time.Now()
			fasti.exec(t, sql)
			ourCPU, ourWall = append(ourCPU, millis(server.CPU(t)-cpu)), append(ourWall, millis(time.Since(began)))
			wall, used := timeInDuckDB(sql)
			theirCPU, theirWall = append(theirCPU, used), append(theirWall, wall)
		}
		t.Logf("%s\nFasti %.0f ms, DuckDB %.0f ms; Fasti's time / DuckDB's: elapsed %.2f, CPU %.2f", strings.Replace(query, files, "read_parquet(…)", 1),
			median(ourWall), median(theirWall), median(ourWall)/median(theirWall), median(ourCPU)/median(theirCPU))
	}
}
