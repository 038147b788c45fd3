package backup

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestSharedSequenceCatchesUp restores a table whose rows may be ahead of a sequence that it shares.
func TestSharedSequenceCatchesUp(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	node, place := startNode(t), t.TempDir()
	psql(t, node, "CREATE SEQUENCE ids START 5000000000", "CREATE TABLE t (id bigint DEFAULT nextval('ids'))", "INSERT INTO t DEFAULT VALUES")
	backUp(t, node, place)
	const moved, kept = `sequence "ids" was behind the backup`, "sequence public.ids exists and keeps its position"
	for _, c := range []struct{ options, note, next string }{
		{"RESTART 7", moved, "5000000001"},
		{"RESTART 6000000000", "", "6000000000"},
		{"RESTART 7 INCREMENT 10", moved, "5000000007"},
		{"RESTART 7 CYCLE", kept, "7"},
		{"RESTART 7 NO CYCLE INCREMENT -1", kept, "7"},
		{"RESTART 7 INCREMENT 1 START 1 MAXVALUE 100", kept, "7"},
	} {
		psql(t, node, "DROP TABLE t", "ALTER SEQUENCE ids "+c.options)
		out := succeeds(t, restoreArgs(node, place, "--table", "t")...)
		for _, note := range []string{moved, kept} {
			require.Equal(t, note == c.note, strings.Contains(out, note), "%s: %s", c.options, out)
		}
		require.Equal(t, c.next, psql(t, node, "SELECT nextval('ids')"), c.options)
	}
}

// TestEnumIsNoRegType checks that unrelated DDL does not make a backup read a table again.
func TestEnumIsNoRegType(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	node, place := startNode(t), t.TempDir()
	psql(t, node, "CREATE TYPE region AS ENUM ('eu')", "CREATE TABLE t (r region, rs region[])", "INSERT INTO t VALUES ('eu', '{eu}')")
	backUp(t, node, place)
	psql(t, node, "CREATE VIEW v AS SELECT 1")
	_, read := backUp(t, node, place)
	require.Regexp(t, `^0\b`, read)
}

// TestIDsIncrease checks that a new backup is the latest one even if the cluster's clock has not
// passed the time of the previous backup.
func TestIDsIncrease(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	node, place := startNode(t), t.TempDir()
	first, _ := backUp(t, node, place)
	path := func(id string) string { return filepath.Join(place, "backups", id+".manifest") }
	data, err := os.ReadFile(path(first))
	require.NoError(t, err)
	const future = "29990101T000000.000Z-ffffff"
	_, body, _ := strings.Cut(strings.ReplaceAll(string(data), first, future), "\n")
	body = regexp.MustCompile(`"time":"[^"]*"`).ReplaceAllString(body, `"time":"2999-01-01T00:00:00Z"`)
	require.NoError(t, os.WriteFile(path(future), fmt.Appendf(nil, "fasti-backup 1 %x\n%s", sha256.Sum256([]byte(body)), body), 0o600))

	second, _ := backUp(t, node, place)
	require.Greater(t, second, future)
}
