package bench

import (
	"flag"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var operatorReadings = flag.Int("operator-readings", 0, "how many readings TestOperators loads; 0 skips it")

// TestOperators times windows, percentiles, large groupings and a large join beside DuckDB, whose command
// must be installed, and checks that the answers agree. It also prints the rows that each query examines,
// and the share of the CPU samples that falls to parallel workers.
func TestOperators(t *testing.T) {
	gotest.Slow(t)
	if *operatorReadings == 0 {
		t.Skip("make bench NAME=operators runs it")
	}
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join("testdata", name))
		require.NoError(t, err)
		return strings.ReplaceAll(string(text), ":readings", strconv.Itoa(*operatorReadings))
	}
	server, duckFile := fastitest.Start(t, "--data", t.TempDir()), filepath.Join(t.TempDir(), "readings.db")
	fasti := newSystem(t, "Fasti", server.DSN())
	duck := func(script string) string {
		cmd := fastitest.Command(t, fastitest.Tool("duckdb"), "-bail", "-list", "-noheader", "-nullvalue", "", "-separator", "\t", duckFile)
		cmd.Stdin = strings.NewReader(script)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	for sql := range strings.SplitAfterSeq(read("operators-schema.sql"), ";\n") {
		if fasti.exec(t, sql); !strings.HasPrefix(sql, "CREATE INDEX") {
			duck(sql)
		}
	}
	const tries = 3
	queries := strings.Split(read("operators.sql"), "\n\n")
	product, worst := 1.0, 0.0
	for _, sql := range queries {
		var ourTimes, theirTimes []float64
		out := duck(".timer on\n" + strings.Repeat(sql+"\n", tries))
		answer, _, _ := strings.Cut(out, "Run Time")
		for _, timer := range regexp.MustCompile(`real (\S+)`).FindAllStringSubmatch(out, -1) {
			seconds, err := strconv.ParseFloat(timer[1], 64)
			require.NoError(t, err)
			began := time.Now()
			rows := fasti.rows(t, sql)
			ourTimes, theirTimes = append(ourTimes, millis(time.Since(began))), append(theirTimes, 1000*seconds)
			require.Equal(t, strings.TrimSuffix(answer, "\n"), strings.Join(rows[1:], "\n"), sql)
		}
		slices.Sort(ourTimes)
		slices.Sort(theirTimes)
		ours, theirs := ourTimes[tries/2], theirTimes[tries/2]
		name, _, _ := strings.Cut(strings.TrimPrefix(sql, "-- "), "\n")
		examined := regexp.MustCompile(`Rows Examined: \d+`).FindString(fmt.Sprint(fasti.rows(t, "EXPLAIN ANALYZE "+sql)))
		t.Logf("%-38s Fasti %6s ms, DuckDB %6s ms, quotient %.2f, %s", name, number(ours), number(theirs), ours/theirs, examined)
		product, worst = product*ours/theirs, max(worst, ours/theirs)
	}
	t.Logf("Fasti's time / DuckDB's: geometric mean %.2f, worst %.2f", math.Pow(product, 1/float64(len(queries))), worst)
	t.Logf("CPU samples by label:\n%s", labelledSamples(t, server, fasti, strings.Join(queries, "\n")))
}

// labelledSamples profiles a server while it repeats a script, and returns pprof's summary of the labels.
func labelledSamples(t *testing.T, server *fastitest.Server, s *system, script string) []byte {
	var isDone atomic.Bool
	failed := make(chan error, 1)
	go func() {
		var err error
		for err == nil && !isDone.Load() {
			_, err = s.conn.Exec(t.Context(), script)
		}
		failed <- err
	}()
	status, profile := server.Get(t, "/debug/pprof/profile?seconds=8")
	isDone.Store(true)
	require.NoError(t, <-failed)
	require.Equal(t, http.StatusOK, status)
	file := filepath.Join(t.TempDir(), "cpu.pprof")
	require.NoError(t, os.WriteFile(file, []byte(profile), 0o600))
	out, err := fastitest.Command(t, "go", "tool", "pprof", "-tags", file).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return out
}
