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

// TestKeptSequenceIsReported restores a table whose rows are ahead of a sequence that it shares.
func TestKeptSequenceIsReported(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	node, place := startNode(t), t.TempDir()
	psql(t, node, "CREATE SEQUENCE ids START 50", "CREATE TABLE t (id int DEFAULT nextval('ids'))", "INSERT INTO t DEFAULT VALUES")
	backUp(t, node, place)
	psql(t, node, "DROP TABLE t", "ALTER SEQUENCE ids RESTART WITH 7")
	require.Contains(t, succeeds(t, restoreArgs(node, place, "--table", "t")...), "sequence public.ids exists and keeps its position")
	require.Equal(t, "7", psql(t, node, "SELECT last_value FROM ids"))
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
