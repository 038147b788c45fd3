package bench

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// timedRun is what one command has cost.
type timedRun struct {
	took      time.Duration
	peakBytes int64
}

func (r timedRun) String() string {
	return fmt.Sprintf("%6.2f s, at most %d MiB", r.took.Seconds(), r.peakBytes>>20)
}

func runTimed(t *testing.T, program string, args ...string) timedRun {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	begin := time.Now()
	out, err := cmd.CombinedOutput()
	took := time.Since(begin)
	require.NoError(t, err, "%s", out)
	usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage)
	require.True(t, ok)
	return timedRun{took, usage.Maxrss << 10}
}

func medianRun(n int, run func() timedRun) timedRun {
	runs := make([]timedRun, n)
	for i := range runs {
		runs[i] = run()
	}
	slices.SortFunc(runs, func(a, b timedRun) int { return cmp.Compare(a.took, b.took) })
	return runs[n/2]
}

func sizeOfFiles(t *testing.T, root string) (size int64) {
	require.NoError(t, filepath.WalkDir(root, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			var info fs.FileInfo
			if info, err = d.Info(); err == nil {
				size += info.Size()
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // a running server deletes files during the walk
			return nil
		}
		return err
	}))
	return size
}

// TestBackupRate compares fasti backup and fasti restore with pg_dump and pg_restore on PostgreSQL.
// It also prints the size of a second backup after one new day, and the memory for ten times the rows.
// The sample in testdata has only six days, so its figure for one new day says little.
func TestBackupRate(t *testing.T) {
	gotest.Slow(t)
	if !*reportFlag {
		t.Skip("make bench NAME=backup runs it")
	}
	file := unpack(t, cmp.Or(os.Getenv("FLIGHTS"), "../testdata/flights-100k.csv.gz"))
	bin, err := fastitest.Binary()
	require.NoError(t, err)

	t.Run("PostgreSQL", func(t *testing.T) {
		pg, dump := newSystem(t, "PostgreSQL", fastitest.StartPostgres(t)), filepath.Join(t.TempDir(), "dump")
		pg.load(t, "flights", flights, file)
		pg.exec(t, "VACUUM flights")
		dumping := medianRun(3, func() timedRun { return runTimed(t, fastitest.PostgresProgram("pg_dump"), "-Fc", "-f", dump, pg.dsn) })
		t.Logf("pg_dump -Fc        %v, %.1f MB", dumping, float64(sizeOfFiles(t, dump))/1e6)
		t.Logf("pg_restore         %v", medianRun(3, func() timedRun {
			pg.exec(t, "DROP TABLE flights")
			return runTimed(t, fastitest.PostgresProgram("pg_restore"), "-d", pg.dsn, dump)
		}))
	})

	data := t.TempDir()
	server := fastitest.Start(t, "--data", data)
	s := newSystem(t, "Fasti", server.DSN())
	s.load(t, "flights", flights, file)
	count := func(s *system) (rows int64) {
		require.NoError(t, s.conn.QueryRow(t.Context(), "SELECT count(*) FROM flights").Scan(&rows))
		return rows
	}
	measure := func(label string, runs int) (place string) {
		// The restart keeps the load out of the server's peak memory.
		s.exec(t, "VACUUM flights")
		server.Stop(t)
		server = fastitest.Start(t, "--data", data)
		s = newSystem(t, "Fasti", server.DSN())
		backingUp := medianRun(runs, func() timedRun {
			place = t.TempDir()
			return runTimed(t, bin, "backup", "--dsn", s.dsn, "--to", place)
		})
		t.Logf("fasti backup, %-4s %v (server %d MiB), %.1f MB", label, backingUp, server.MaxRSS(t)>>20, float64(sizeOfFiles(t, place))/1e6)
		var serverBytes int64
		restoring := medianRun(runs, func() timedRun {
			dir := t.TempDir()
			target := fastitest.Start(t, "--data", dir)
			run := runTimed(t, bin, "restore", "--dsn", target.DSN(), "--from", place)
			serverBytes = target.MaxRSS(t)
			require.Equal(t, count(s), count(newSystem(t, "Fasti", target.DSN())))
			target.Kill()
			require.NoError(t, os.RemoveAll(dir))
			return run
		})
		t.Logf("fasti restore, %-3s %v (server %d MiB)", label, restoring, serverBytes>>20)
		return place
	}
	place := measure("1x", 3)

	const shifted = "INSERT INTO flights SELECT ts + interval '%d days', delay, distance, origin, destination FROM flights WHERE %s"
	first := sizeOfFiles(t, place)
	s.exec(t, fmt.Sprintf(shifted, 1, "ts > (SELECT max(ts) FROM flights) - interval '1 day'"))
	second := runTimed(t, bin, "backup", "--dsn", s.dsn, "--to", place)
	t.Logf("after one new day  %v, %.1f %% of the first backup", second, 100*float64(sizeOfFiles(t, place)-first)/float64(first))

	for i := 1; i < 10; i++ {
		s.exec(t, fmt.Sprintf(shifted, 365*i, "ts < '2002-01-01'"))
	}
	measure("10x", 1)
}
