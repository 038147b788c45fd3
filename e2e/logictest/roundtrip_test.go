package logictest

import (
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/roundtrip"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	tripFiles  = flag.Int("trip-files", 6, "how many files TestRoundTrips runs; 0 is all")
	tripPoints = flag.Int("trip-points", 1, "at how many points of a file TestRoundTrips takes copies; 0 is all")
	tripSeed   = flag.Uint64("trip-seed", 1, "the seed by which TestRoundTrips chooses its files")
)

// TestRoundTrips runs files in a second database. While their objects exist, it restores a backup and
// a dump, and compares both with the original. make round-trips runs all files.
func TestRoundTrips(t *testing.T) {
	gotest.Slow(t)
	if fastitest.SuiteNodes() > 0 {
		t.Skip("starts three single nodes for each file")
	}
	list, ran := files(t), 0
	rand.New(rand.NewPCG(*tripSeed, 0)).Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	for _, file := range list {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		records, err := parse(string(text))
		require.NoError(t, err)
		records = slices.DeleteFunc(records, func(r record) bool { return r.line == 0 })
		points := copyPoints(records)
		if len(points) == 0 {
			continue
		}
		if *tripPoints > 0 {
			points = points[:min(len(points), *tripPoints)]
		}
		t.Run(strings.TrimSuffix(filepath.Base(file), ".slt"), func(t *testing.T) {
			fastitest.Parallel(t)
			runRoundTrips(t, file, records, points)
		})
		if ran++; ran == *tripFiles {
			break
		}
	}
}

var (
	creates = regexp.MustCompile(`(?im)(^|;)\s*CREATE\b`)
	drops   = regexp.MustCompile(`(?im)(^|;)\s*DROP\b`)
)

// copyPoints returns the records after which a copy sees new objects for the last time: before a
// DROP, and at the end. The points at which the most objects exist come first.
func copyPoints(records []record) (points []int) {
	objectsAt := map[int]int{}
	objects, hasNew := 0, false
	mark := func(i int) {
		if hasNew {
			points, objectsAt[i], hasNew = append(points, i), objects, false
		}
	}
	for i, r := range records {
		if r.expect.code != "" {
			continue
		}
		created, dropped := len(creates.FindAllString(r.sql, -1)), len(drops.FindAllString(r.sql, -1))
		if dropped > 0 {
			mark(i - 1)
		}
		objects, hasNew = objects+created-dropped, hasNew || created > 0
	}
	mark(len(records) - 1)
	slices.SortStableFunc(points, func(a, b int) int { return objectsAt[b] - objectsAt[a] })
	return points
}

func runRoundTrips(t *testing.T, file string, records []record, points []int) {
	dsn := fastitest.Start(t, "--in-memory").DSN()
	require.NoError(t, connect(t, dsn, nil).Exec(t.Context(), "CREATE DATABASE second").Close())
	c := connect(t, dsn+"&dbname=second", nil)
	reported := map[string]bool{}
	for i, isDue := 0, false; i < len(records) && (isDue || i <= slices.Max(points)); i++ {
		r := &records[i]
		// TestFiles compares the results. Here they may differ by the database's name and by IDs.
		got, err := run(t.Context(), c, r)
		require.NoError(t, err, "%s:%d", file, r.line)
		require.False(t, got.code == "XX000" && r.expect.code != got.code, "%s:%d: %s", file, r.line, got)
		// pg_dump would wait for the locks of an open transaction.
		if isDue = isDue || slices.Contains(points, i); !isDue || c.TxStatus() != 'I' {
			continue
		}
		isDue = false
		for _, problem := range roundtrip.Check(t, dsn, roundtrip.Options{}) {
			if !reported[problem] && !isExpected(file, problem) {
				reported[problem] = true
				t.Errorf("%s:%d: %s", file, r.line, problem)
			}
		}
	}
}

// expectedProblems has, for some files, a pattern of the differences that are no fault of the copy.
var expectedProblems = map[string]string{
	// These files leave rows or privileges with which PostgreSQL's dumps do not restore either.
	"foreignkeyrole.slt": `^pg_dump: .*(child|late)_parent_fkey`,
	"matview.slt":        `(?s)^pg_dump: .*REFRESH MATERIALIZED VIEW public\.(twice|who);`,
	// The restore refreshes two materialized views that move a sequence, as it does in PostgreSQL.
	"crossings.slt": `^pg_dump: second: row of public\.stamp: `,
	// The copy prints an implicit cast that the original only applies.
	"impliedcast.slt": `^pg_dump: second: (column|constraint|index|view): .* >= (t\.)?f\)`,
	"rewrite.slt":     `^pg_dump: second: index: .*INDEX e_low `,
	// Buckets are computed again, and the last bits of their summaries depend on the order of the rows.
	"summaries.slt": `: row of public\.daily: `,
}

func isExpected(file, problem string) bool {
	pattern, ok := expectedProblems[filepath.Base(file)]
	return ok && regexp.MustCompile(pattern).MatchString(problem)
}
