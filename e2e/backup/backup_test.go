package backup

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// createSeries creates 40 days with 1,000 rows each.
const createSeries = `CREATE TYPE state AS ENUM ('up');
CREATE TABLE series (ts timestamptz, v text, s state) WITH (slice = '1 day', origin = '2000-01-01 00:00+00');
INSERT INTO series SELECT timestamptz '2025-01-01 00:00+00' + i * interval '86.4 s', repeat(md5(i::text), 4), 'up' FROM generate_series(0, 39999) i`

const seriesDigest = "SELECT count(*), md5(string_agg(series::text, '' ORDER BY ts, v)) FROM series"

func TestIncremental(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	data, place := t.TempDir(), t.TempDir()
	server := fastitest.Start(t, "--data", data)
	var ids, digests []string
	step := func(wantRead string, statements ...string) {
		t.Helper()
		psql(t, server.DSN(), append(statements, "")...)
		id, read := backUp(t, server.DSN(), place)
		require.Equal(t, wantRead, read, statements)
		ids, digests = append(ids, id), append(digests, psql(t, server.DSN(), seriesDigest))
	}
	step("40000", createSeries)
	step("0", "VACUUM FULL series")
	server.Kill()
	server = fastitest.Start(t, "--data", data)
	step("1", "INSERT INTO series VALUES ('2025-06-01', 'new')")
	step("1000", "UPDATE series SET v = 'changed' WHERE ts = '2025-01-10 00:00+00'")
	step("999", "DELETE FROM series WHERE ts = '2025-01-11 00:00+00'")
	step("1", "INSERT INTO series VALUES (NULL, 'untimed')")
	step("0", "SELECT drop_chunks('series', timestamptz '2025-02-08 00:00+00')")
	step("1", "INSERT INTO series VALUES ('2025-01-10 00:00+00', 'in a dropped slice')")
	step("2003", "ALTER TYPE state RENAME VALUE 'up' TO 'running'")
	step("2003", "ALTER TABLE series ADD COLUMN n int DEFAULT 7")
	step("0", "ALTER TABLE series RENAME COLUMN n TO m")
	step("1", "TRUNCATE series", "INSERT INTO series VALUES ('2025-06-01', 'after')")
	_, read := backUp(t, server.DSN(), place, "--full")
	require.Equal(t, "1", read)

	list, target := succeeds(t, "backup", "--list", "--to", place), startNode(t)
	for i, id := range ids {
		require.Contains(t, list, id)
		succeeds(t, restoreArgs(target, place, "--backup", id, "--overwrite")...)
		require.Equal(t, digests[i], psql(t, target, seriesDigest), "backup %d", i)
	}
	fails(t, "backups begin with", restoreArgs(target, place, "--backup", "2")...)
}

// relay returns the DSN of a relay to a server for one connection. After limit bytes in one
// direction it calls interfere, and continues if that returns true.
func relay(t *testing.T, server *fastitest.Server, toServer bool, limit int64, interfere func() bool) string {
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var running sync.WaitGroup
	t.Cleanup(func() { _ = listener.Close(); running.Wait() })
	running.Go(func() {
		client, err := listener.Accept()
		_ = listener.Close()
		if err != nil {
			return
		}
		upstream, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", server.SQL)
		if err != nil {
			_ = client.Close()
			return
		}
		from, to := upstream, client
		if toServer {
			from, to = client, upstream
		}
		closeBoth := func() { _, _ = client.Close(), upstream.Close() }
		running.Go(func() { _, _ = io.Copy(from, to); closeBoth() })
		if _, err := io.CopyN(to, from, limit); err == nil && interfere() {
			_, _ = io.Copy(to, from)
		}
		closeBoth()
	})
	return "postgres://fasti@" + listener.Addr().String() + "/fasti?sslmode=disable"
}

func TestInterruptions(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	server, place := fastitest.Start(t, "--in-memory"), t.TempDir()
	psql(t, server.DSN(), createSeries)
	cut := func() bool { return false }
	fails(t, "fasti: ", "backup", "--dsn", relay(t, server, false, 3<<20, cut), "--to", place)
	require.Contains(t, succeeds(t, "restore", "--list", "--from", place), "incomplete")
	target := fastitest.Start(t, "--in-memory")
	fails(t, "is incomplete", restoreArgs(target.DSN(), place)...)

	// The resumed backup has a change to a slice that the first attempt has copied.
	psql(t, server.DSN(), "DELETE FROM series WHERE ts < '2025-01-01 12:00+00'")
	_, read := backUp(t, server.DSN(), place)
	rows, err := strconv.Atoi(read)
	require.NoError(t, err)
	require.Less(t, rows, 30000)
	require.NotContains(t, succeeds(t, "restore", "--list", "--from", place), "incomplete")

	fails(t, "nothing was restored", restoreArgs(relay(t, target, true, 3<<20, cut), place)...)
	require.Equal(t, "0\n0", psql(t, target.DSN(), countTables, "SELECT count(*) FROM pg_type WHERE typname = 'state'"))
	succeeds(t, restoreArgs(target.DSN(), place)...)
	require.Equal(t, psql(t, server.DSN(), seriesDigest), psql(t, target.DSN(), seriesDigest))

	// Rows of the snapshot vanish during a backup, which then takes a new snapshot.
	conn := server.Connect(t)
	for _, sql := range []string{"SELECT drop_chunks('series', timestamptz '2025-01-21 00:00+00')", "ALTER TABLE series DROP COLUMN s"} {
		done := make(chan error, 1)
		dsn := relay(t, server, false, 500<<10, func() bool {
			_, err := conn.Exec(t.Context(), sql)
			done <- err
			return true
		})
		require.Contains(t, succeeds(t, "backup", "--full", "--dsn", dsn, "--to", place), "continuing with a new snapshot")
		require.NoError(t, <-done)
		succeeds(t, restoreArgs(target.DSN(), place, "--overwrite")...)
		require.Equal(t, psql(t, server.DSN(), seriesDigest), psql(t, target.DSN(), seriesDigest))
	}
}

// TestTransfersUnderKill runs two backups at a time into one place, while clients move money between
// a regular and a time-partitioned table, and the server and the backups are killed.
func TestTransfersUnderKill(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	data, place := t.TempDir(), t.TempDir()
	server := fastitest.Start(t, "--data", data)
	psql(t, server.DSN(), `CREATE TABLE accounts (id int PRIMARY KEY, balance int);
		INSERT INTO accounts SELECT i, 100 FROM generate_series(0, 49) i;
		CREATE TABLE deposits (ts timestamptz, amount int, pad text) WITH (slice = '1 day');
		INSERT INTO deposits SELECT timestamptz '2025-01-01' + i * interval '5 min', 0, repeat('x', 200) FROM generate_series(0, 9999) i`)
	bin, err := fastitest.Binary()
	require.NoError(t, err)
	var dsn atomic.Pointer[string]
	dsn.Store(new(server.DSN()))
	var transfers, backups atomic.Int64
	var clients sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer func() { stop(); clients.Wait() }()
	for range 2 {
		clients.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
				transferUntilError(ctx, *dsn.Load(), &transfers)
			}
		})
		clients.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				run, kill := context.WithCancel(ctx)
				timer := time.AfterFunc(rand.N(150*time.Millisecond), kill)
				if n%2 == 1 {
					timer.Stop()
				}
				if exec.CommandContext(run, bin, "backup", "--dsn", *dsn.Load(), "--to", place).Run() == nil {
					backups.Add(1)
				}
				kill()
			}
		})
	}
	for round := range 3 {
		wantTransfers, wantBackups := transfers.Load()+20, backups.Load()+2
		require.Eventually(t, func() bool { return transfers.Load() >= wantTransfers && backups.Load() >= wantBackups }, 3*time.Minute, 5*time.Millisecond)
		if round < 2 {
			server.Kill()
			server = fastitest.Start(t, "--data", data)
			dsn.Store(new(server.DSN()))
		}
	}
	stop()
	clients.Wait()

	target, moved := startNode(t), map[string]bool{}
	for line := range strings.Lines(succeeds(t, "backup", "--list", "--to", place)) {
		if fields := strings.Fields(line); fields[1] == "complete" {
			succeeds(t, restoreArgs(target, place, "--backup", fields[0], "--overwrite")...)
			total, deposited, _ := strings.Cut(psql(t, target, "SELECT sum + (SELECT sum(balance) FROM accounts), sum FROM (SELECT sum(amount) FROM deposits) d"), "|")
			require.Equal(t, "5000", total, line)
			moved[deposited] = true
		}
	}
	require.Greater(t, len(moved), 1, "the backups must have seen different states")
}

func transferUntilError(ctx context.Context, dsn string, count *atomic.Int64) {
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return
	}
	defer func() { _ = conn.Close(ctx) }()
	for ; err == nil; time.Sleep(5 * time.Millisecond) {
		_, err = conn.Exec(ctx, fmt.Sprintf(`UPDATE accounts SET balance = balance - 1 WHERE id = %d;
			INSERT INTO deposits VALUES (timestamptz '2025-01-01' + %d * interval '1 day', 1)`, rand.N(50), rand.N(40)))
		if err == nil {
			count.Add(1)
		}
	}
}

func TestS3(t *testing.T) {
	gotest.Slow(t)
	root, address := startS3(t)
	useS3(t, "http://"+address)
	const place = "s3://bucket/some/prefix"
	source, target := startNode(t), startNode(t)
	psql(t, source, createSeries)
	fails(t, "there is no backup", restoreArgs(target, place)...)
	backUp(t, source, place)
	psql(t, source, "INSERT INTO series VALUES ('2025-06-01', 'new')")
	_, read := backUp(t, source, place, "--s3-endpoint", "http://"+address)
	require.Equal(t, "1", read)
	succeeds(t, restoreArgs(target, place)...)
	require.Equal(t, psql(t, source, seriesDigest), psql(t, target, seriesDigest))
	// A copy of the objects in a directory is a valid place too.
	succeeds(t, "backup", "--verify", "--to", filepath.Join(root, "bucket/some/prefix"))

	// The server fetches parts of an archive's files.
	psql(t, target, createCPU, archiveTo("cpu", "s3://bucket/archive"), dropBefore(3))
	require.Equal(t, "48|1128", psql(t, target, "SELECT count(ts), sum(n) FROM read_parquet('s3://bucket/archive/fasti.public.cpu/*.parquet')"))

	// The server has the same environment, and so can write and prune the place itself.
	psql(t, source, "DELETE FROM series WHERE ts < '2025-02-01'", scheduleDaily(place))
	takeScheduled(t, source)
	require.Contains(t, succeeds(t, "backup", "--to", place, "--prune", "--keep", "0"), "removed 0 of 1 backups")
	files, err := os.ReadDir(filepath.Join(root, "bucket/some/prefix/data"))
	require.NoError(t, err)
	require.Less(t, len(files), 20)
	succeeds(t, restoreArgs(target, place, "--overwrite")...)
	require.Equal(t, psql(t, source, seriesDigest), psql(t, target, seriesDigest))

	fails(t, "s3://missing/", "backup", "--dsn", source, "--to", "s3://missing")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	fails(t, "s3://bucket/", "backup", "--verify", "--to", place)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	fails(t, "no S3 credentials", "backup", "--verify", "--to", place)
}

// TestRestoreIntoExistingRole restores the membership of a NOINHERIT role into a role of that name which inherits.
func TestRestoreIntoExistingRole(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	source, target, place := startNode(t), startNode(t), t.TempDir()
	psql(t, source, "CREATE ROLE top", "CREATE ROLE clerk NOINHERIT IN ROLE top")
	backUp(t, source, place)
	psql(t, target, "CREATE ROLE clerk")
	succeeds(t, restoreArgs(target, place)...)
	require.Equal(t, "t|f", psql(t, target, "SELECT pg_has_role('clerk', 'top', 'MEMBER'), pg_has_role('clerk', 'top', 'USAGE')"))
}
