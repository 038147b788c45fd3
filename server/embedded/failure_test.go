package embedded_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/embedded"
)

// failingDirVariable tells a child process which directory to use.
const failingDirVariable = "FASTI_TEST_FAILING_DIR"

// acknowledgedRows are committed before the disk fails.
const acknowledgedRows = 1000

// TestFailedWrite makes all file writes of a process fail. The process must survive, and the data
// directory must keep what was acknowledged. Each case runs in a child process, because the limit on
// file sizes that breaks the writes applies to a whole process.
func TestFailedWrite(t *testing.T) {
	for name, scenario := range map[string]func(*testing.T, *embedded.DB, *pgx.Conn){
		"RaftLog": func(t *testing.T, db *embedded.DB, conn *pgx.Conn) {
			failStatement(t, db, conn, "INSERT INTO t VALUES (-1, '')")
			require.ErrorIs(t, db.Close(), db.Err())
		},
		"Metadata": func(t *testing.T, db *embedded.DB, conn *pgx.Conn) {
			failStatement(t, db, conn, "CREATE ROLE lost")
		},
		"DuringClose": func(t *testing.T, db *embedded.DB, _ *pgx.Conn) {
			defer breakWrites(t)()
			require.ErrorContains(t, db.Close(), syscall.EFBIG.Error())
		},
	} {
		t.Run(name, func(t *testing.T) {
			if dir := os.Getenv(failingDirVariable); dir != "" {
				db, err := embedded.Open(t.Context(), dir, embedded.Options{Cache: 8 << 20})
				require.NoError(t, err)
				conn := connect(t, db)
				addRows(t, conn)
				scenario(t, db, conn)
				return
			}
			t.Parallel()
			dir := t.TempDir()
			runInChild(t, dir)
			checkRows(t, dir)
		})
	}
}

// TestCorruptMetadata opens a directory that makes etcd panic.
func TestCorruptMetadata(t *testing.T) {
	if dir := os.Getenv(failingDirVariable); dir != "" {
		_, err := embedded.Open(t.Context(), dir, embedded.Options{})
		require.ErrorContains(t, err, "etcd: failed to open database")
		return
	}
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, open(t, dir, embedded.Options{}).Close())
	garbage := []byte(strings.Repeat("garbage", 10_000))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "etcd/member/snap/db"), garbage, 0o600))
	runInChild(t, dir)
}

// runInChild runs the current test again in a child process, and passes it dir.
func runInChild(t *testing.T, dir string) {
	t.Helper()
	pattern := "^" + strings.ReplaceAll(t.Name(), "/", "$/^") + "$"
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run="+pattern, "-test.timeout=3m", "-test.v")
	child.Env = append(os.Environ(), failingDirVariable+"="+dir)
	out, err := child.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS: "+t.Name())
}

func addRows(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	run(t, conn, "CREATE TABLE t (id int PRIMARY KEY, body text)")
	run(t, conn, "INSERT INTO t SELECT i, '' FROM generate_series(1, $1::int) i", acknowledgedRows)
}

// breakWrites makes every write to a file fail with EFBIG, until repair is called.
func breakWrites(t *testing.T) (repair func()) {
	t.Helper()
	var limit syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &limit))
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: 0, Max: limit.Max}))
	return func() { require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &limit)) }
}

// failStatement runs a statement on a broken disk, and checks that the database stops.
func failStatement(t *testing.T, db *embedded.DB, conn *pgx.Conn, statement string) {
	t.Helper()
	defer breakWrites(t)()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := conn.Exec(ctx, statement)
	require.Error(t, err, "a write was acknowledged")
	require.NoError(t, ctx.Err(), "the statement hung")
	awaitDone(t, db)
	require.ErrorContains(t, db.Err(), syscall.EFBIG.Error())
	_, err = pgx.ConnectConfig(ctx, db.ConnConfig())
	require.ErrorIs(t, err, db.Err())
}

func checkRows(t *testing.T, dir string) {
	t.Helper()
	db := open(t, dir, embedded.Options{})
	conn := connect(t, db)
	require.Equal(t, strconv.Itoa(acknowledgedRows), value(t, conn, "SELECT count(*) FROM t WHERE id > 0"))
	run(t, conn, "UPDATE t SET body = 'writable' WHERE id = 1")
	require.NoError(t, db.Close())
}
