package embedded_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/embedded"
)

// failingDirVariable tells a child process of TestFailedWrite which directory to use.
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
				run(t, conn, "CREATE TABLE t (id int PRIMARY KEY, body text)")
				run(t, conn, "INSERT INTO t SELECT i, '' FROM generate_series(1, $1::int) i", acknowledgedRows)
				scenario(t, db, conn)
				return
			}
			t.Parallel()
			dir := t.TempDir()
			child := exec.CommandContext(t.Context(), os.Args[0], fmt.Sprintf("-test.run=^%s$", strings.ReplaceAll(t.Name(), "/", "$/^")), "-test.timeout=3m")
			child.Env = append(os.Environ(), failingDirVariable+"="+dir)
			out, err := child.CombinedOutput()
			require.NoError(t, err, "%s", out)
			checkRows(t, dir)
		})
	}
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
