package bench

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestImportRate compares fasti import with psql's \copy into the same server, and prints the
// importer's peak memory for one file and for three times as many rows.
func TestImportRate(t *testing.T) {
	gotest.Slow(t)
	if !*reportFlag {
		t.Skip("make bench NAME=import runs it")
	}
	zipped := cmp.Or(os.Getenv("FLIGHTS"), "../testdata/flights-100k.csv.gz")
	plain := unpack(t, zipped)
	bin, err := fastitest.Binary()
	require.NoError(t, err)

	// Each load gets a new server, so that it does not pay for the background work of the last one.
	type sample struct {
		rate      float64
		cpu       time.Duration
		peakBytes int64
	}
	measure := func(load func(s *system) *os.ProcessState) sample {
		data := t.TempDir()
		server := fastitest.Start(t, "--data", data)
		s := newSystem(t, "Fasti", server.DSN())
		begin := time.Now()
		client := load(s)
		took := time.Since(begin)
		m := sample{cpu: server.CPU(t)}
		if client != nil {
			usage, ok := client.SysUsage().(*syscall.Rusage)
			require.True(t, ok)
			m.cpu, m.peakBytes = m.cpu+client.UserTime()+client.SystemTime(), usage.Maxrss<<10
		}
		var rows int64
		require.NoError(t, s.conn.QueryRow(t.Context(), "SELECT count(*) FROM flights").Scan(&rows))
		server.Kill()
		require.NoError(t, os.RemoveAll(data))
		m.rate = float64(rows) / took.Seconds()
		return m
	}
	importing := func(files ...string) func(*system) *os.ProcessState {
		return func(s *system) *os.ProcessState {
			cmd := exec.CommandContext(t.Context(), bin, append([]string{"import", "--dsn", s.dsn, "--table", "flights"}, files...)...)
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s", out)
			return cmd.ProcessState
		}
	}
	loads := []struct {
		name string
		runs int
		load func(*system) *os.ProcessState
	}{
		{`\copy of the CSV file`, 3, func(s *system) *os.ProcessState { s.load(t, "flights", flights, plain); return nil }},
		{"import of the CSV file", 3, importing(plain)},
		{"import of the gzipped file", 3, importing(zipped)},
		{"import of it three times", 1, importing(zipped, zipped, zipped)},
	}
	var copyRate float64
	for _, l := range loads {
		samples := make([]sample, l.runs)
		var peakBytes int64
		for i := range samples {
			samples[i] = measure(l.load)
			peakBytes = max(peakBytes, samples[i].peakBytes)
		}
		slices.SortFunc(samples, func(a, b sample) int { return cmp.Compare(a.rate, b.rate) })
		median := samples[l.runs/2]
		copyRate = cmp.Or(copyRate, median.rate)
		line := fmt.Sprintf(`%-28s %5.2f M rows/s, %3.0f %% of \copy, %4.1f s of CPU with the server`, l.name, median.rate/1e6, 100*median.rate/copyRate, median.cpu.Seconds())
		if peakBytes > 0 {
			line += fmt.Sprintf(", at most %d MiB", peakBytes>>20)
		}
		t.Log(line)
	}
}
