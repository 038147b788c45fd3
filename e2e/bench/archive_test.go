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
// includes the checksums, the syncs and reading the files back.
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

		// The first COPY fills DuckDB's cache, as the load has filled Fasti's.
		out := duck(fmt.Sprintf("COPY readings TO '%s';\n.timer on\nCOPY readings TO '%[1]s';\n", file))
		var wall, user, system float64
		_, err := fmt.Sscanf(regexp.MustCompile(`real .*`).FindString(out), "real %f user %f sys %f", &wall, &user, &system)
		require.NoError(t, err, out)
		theirCPU, theirWall = append(theirCPU, 1000*(user+system)), append(theirWall, 1000*wall)
	}
	const digest = "SELECT count(*), sum(hash(ts, device, state, celsius, watts, energy, latency, client, msg)) FROM "
	require.Equal(t, duck(digest+"readings"), duck(digest+"'"+place+"/*/*.parquet'"))
	median := func(times []float64) float64 { return slices.Sorted(slices.Values(times))[tries/2] }
	t.Logf("Fasti  %5.0f ms of CPU, %5.0f ms elapsed, %.1f MB", median(ourCPU), median(ourWall), float64(sizeOfFiles(t, place))/1e6)
	t.Logf("DuckDB %5.0f ms of CPU, %5.0f ms elapsed, %.1f MB", median(theirCPU), median(theirWall), float64(sizeOfFiles(t, file))/1e6)
	t.Logf("Fasti's time / DuckDB's, medians of %d: elapsed %.2f, CPU %.2f", tries, median(ourWall)/median(theirWall), median(ourCPU)/median(theirCPU))
}
