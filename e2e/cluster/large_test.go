package cluster

import (
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	largeScale   = flag.Float64("large", 0, "run TestLargeDatabase; 1 stands for 3 GB on each node and a DELETE of 10 million rows")
	largeOld     = flag.String("large-old", "", "the binary of the release from which it upgrades")
	largeAbsence = flag.Duration("large-absence", time.Minute, "how long each node stays away in its rolling restart")
)

const (
	largeBudget = 1 << 30
	// These sizes are for a scale of 1.
	largeBytes, largeEvents, largeDeleted, largeReadings = 3e9, 12e6, 10e6, 2e6
)

// largeFlags name the default cache of this budget, because fastitest would choose a smaller one.
var largeFlags = []string{"--max-memory", "1GiB", "--cache", "256MiB"}

func largeScaled(n float64) int64 { return int64(n * *largeScale) }

// Routine work on a large database stops nobody. A queue runs at a fixed rate while three nodes are upgraded,
// restarted, changed in bulk, backed up and replaced. A missed limit fails the test, but lets it go on,
// so that one run gives the figures of all phases.
func TestLargeDatabase(t *testing.T) {
	gotest.Slow(t)
	if *largeScale <= 0 {
		t.Skip("run it with make large-data")
	}
	require.FileExists(t, *largeOld, "pass the previous release's binary as OLD_BINARY")
	c, place := &fastitest.Cluster{Program: *largeOld}, t.TempDir()
	for range 3 {
		c.Add(t, fastitest.NodeSpec{Args: largeFlags})
	}
	c.Await(t)
	fastitest.AwaitLeaders(t, c.DSN(), 3)
	r := &largeRun{t: t, c: c}
	r.load()
	want := largeSums(t, c.DSN(), largeScaled(largeDeleted))

	r.queue = startSteadyQueue(t, c)
	r.phase("rolling upgrade", func() {
		c.Program = ""
		r.restartEach(0)
	})
	r.isUpgraded = true
	r.maxPause = 2 * r.phase("killed leader", r.killLeader)
	r.phase("rolling restart", func() { r.restartEach(*largeAbsence) })
	r.phase("delete", func() {
		require.Equal(t, largeScaled(largeDeleted), r.exec("DELETE FROM events WHERE id <= $1", largeScaled(largeDeleted)))
	})
	r.phase("index build", func() { r.exec("CREATE INDEX ON events (n)") })
	r.phase("backup", func() { require.NoError(t, runUnlimited(t, "backup", "--dsn", c.DSN(), "--to", place, "--jobs", "2")) })
	r.phase("replacement", r.replaceNode)
	r.queue.requireAllDelivered(t)
	require.Equal(t, want, largeSums(t, c.DSN(), 0))

	for _, n := range c.Nodes { // the restore needs their disk space
		n.Kill()
		require.NoError(t, os.RemoveAll(n.Dir))
	}
	restoreLarge(t, place, want)
}

// largeRun is the state of TestLargeDatabase.
type largeRun struct {
	t *testing.T
	// c lists only the living nodes.
	c          *fastitest.Cluster
	queue      *steadyQueue
	isUpgraded bool
	// maxPause is 0 until a leader has been killed.
	maxPause time.Duration
	// memory is the highest peak among the processes of this phase, each since its start.
	memory int64
}

// phase runs work, logs and checks its figures, and returns the queue's longest pause.
func (r *largeRun) phase(name string, work func()) time.Duration {
	t, began := r.t, time.Now()
	r.memory = 0
	work()
	figures, took := r.queue.takeFigures(t), time.Since(began)
	var stored []int64
	for _, n := range r.c.Nodes {
		r.noteMemory(n)
		stored = append(stored, storeBytes(n.Dir)/1e6)
	}
	t.Logf("%s: %.0f s, %.0f messages/s, %d retries, longest pause %d ms, peak memory %d MiB, stores %v MB", name, took.Seconds(),
		float64(figures.messages)/took.Seconds(), figures.retries, figures.pause.Milliseconds(), r.memory>>20, stored)
	if !r.isUpgraded { // the limits do not apply to the old release
		return figures.pause
	}
	if slices.Min(stored) < largeScaled(largeBytes)/1e6 {
		t.Errorf("%s: a node stores less than %d bytes", name, largeScaled(largeBytes))
	}
	if len(figures.unexpected) > 0 {
		t.Errorf("%s: the queue got errors that call for no retry: %v", name, figures.unexpected)
	}
	if r.maxPause > 0 && figures.pause > r.maxPause {
		t.Errorf("%s: the queue paused for longer than %v", name, r.maxPause)
	}
	if r.memory > largeBudget*5/4 {
		t.Errorf("%s: a node exceeded its memory by over a quarter", name)
	}
	return figures.pause
}

func (r *largeRun) noteMemory(n *fastitest.ClusterNode) { r.memory = max(r.memory, n.MaxRSS(r.t)) }

// withRetries runs one transaction on a new connection. A leader that moves can fail it with 40001.
func (r *largeRun) withRetries(transaction func(*pgx.Conn) error) {
	conn := r.c.Connect(r.t)
	err := transaction(conn)
	for try := 1; try < 3 && (sqlstate(err) == "40001" || sqlstate(err) == "57P03" && !r.isUpgraded); try++ {
		r.t.Logf("retrying after %v", err)
		err = transaction(conn)
	}
	require.NoError(r.t, err)
	require.NoError(r.t, conn.Close(r.t.Context()))
}

func (r *largeRun) exec(sql string, args ...any) (rows int64) {
	r.withRetries(func(conn *pgx.Conn) error {
		tag, err := conn.Exec(r.t.Context(), sql, args...)
		rows = tag.RowsAffected()
		return err
	})
	return rows
}

// load fills the tables. Most bytes are in wide random rows, which cost the least processor time. They come
// last, because the old release loses leaders if it takes large keyed commits while it moves their shards.
func (r *largeRun) load() {
	r.exec(`CREATE TABLE blobs (ts timestamptz, body bytea); CREATE TABLE events (id bigint PRIMARY KEY, n int);
		CREATE TABLE readings (host int, ts timestamptz, value float8, PRIMARY KEY (host, ts))`)
	const blobBytes, blobsPerCopy, rowsPerInsert = 4000, 3600, 200_000
	insert := func(rows int64, sql string) {
		for done := int64(0); done < rows; done += rowsPerInsert {
			r.exec(sql+" FROM generate_series($1::bigint, $2) i", done+1, min(done+rowsPerInsert, rows))
		}
	}
	insert(largeScaled(largeEvents), "INSERT INTO events SELECT i, i * 7919 % 100003")
	insert(largeScaled(largeReadings), "INSERT INTO readings SELECT i % 200, timestamptz '2024-01-01' + i / 200 * interval '10 s', i * 7919 % 1009")
	random, body := rand.NewChaCha8([32]byte{}), make([]byte, blobBytes)
	// The rows are recent, because the upgrade would otherwise merge their slices, which is another test's subject.
	start := time.Now().Add(-time.Duration(largeScaled(largeBytes)/blobBytes) * time.Second / 8)
	for first := 0; int64(first)*blobBytes < largeScaled(largeBytes); first += blobsPerCopy {
		r.withRetries(func(conn *pgx.Conn) error {
			_, err := conn.CopyFrom(r.t.Context(), pgx.Identifier{"blobs"}, []string{"ts", "body"}, pgx.CopyFromSlice(blobsPerCopy, func(i int) ([]any, error) {
				_, err := random.Read(body)
				return []any{start.Add(time.Duration(first+i) * time.Second / 8), body}, err
			}))
			return err
		})
	}
}

// restartEach restarts the nodes as the manual says. Only an upgrade has to wait for more than the drain.
func (r *largeRun) restartEach(absence time.Duration) {
	for _, n := range r.c.Nodes {
		require.NoError(r.t, runUnlimited(r.t, "node", "drain", strconv.Itoa(n.ID), "--dsn", r.c.DSN()))
		r.noteMemory(n)
		n.Stop(r.t)
		time.Sleep(absence)
		n.Program = r.c.Program
		n.Restart(r.t)
		require.NoError(r.t, runUnlimited(r.t, "node", "undrain", strconv.Itoa(n.ID), "--dsn", r.c.DSN()))
		if !r.isUpgraded {
			r.awaitInSync()
		}
	}
	r.awaitInSync()
	fastitest.AwaitLeaders(r.t, r.c.DSN(), 3)
}

// awaitInSync waits until every group has three current voters. Copies can outlast fastitest.AwaitLimit.
func (r *largeRun) awaitInSync() {
	const behind = `SELECT FROM fasti.groups
		WHERE coalesce(replicas, '') !~ '^([^;]*(leader|insync)[^;]*(;|$)){3}$' OR replicas ~ 'learner|dead'`
	limit := time.Duration(float64(fastitest.AwaitLimit) * (1 + 5**largeScale))
	for began := time.Now(); r.exec(behind) > 0; fastitest.PollPause(began) {
		require.Less(r.t, time.Since(began), limit, "some replicas are still behind")
	}
	r.c.Await(r.t)
}

// killLeader kills the node that leads the queue, and starts it again after the election.
func (r *largeRun) killLeader() {
	const leader = "(SELECT min(g.leader) FROM fasti.groups g JOIN fasti.shards USING (group_id) WHERE table_name = 'messages')"
	var id int
	require.NoError(r.t, r.c.Connect(r.t).QueryRow(r.t.Context(), leader).Scan(&id))
	n := r.c.Nodes[id-1]
	r.noteMemory(n)
	n.Kill()
	fastitest.AwaitValue(r.t, r.c.DSN(), fmt.Sprintf("SELECT %s <> %d", leader, id), "t")
	n.Restart(r.t)
	r.awaitInSync()
	fastitest.AwaitLeaders(r.t, r.c.DSN(), 3)
}

// replaceNode lets a node lose its disk, and starts another in its place.
func (r *largeRun) replaceNode() {
	lost := r.c.Nodes[2]
	r.noteMemory(lost)
	lost.Kill()
	require.NoError(r.t, os.RemoveAll(lost.Dir))
	r.c.Nodes = r.c.Nodes[:2]
	r.c.Add(r.t, fastitest.NodeSpec{Args: slices.Concat(largeFlags, []string{"--replace", strconv.Itoa(lost.ID)})})
	r.queue.useNodes(r.c.Nodes)
	r.awaitInSync()
}

// restoreLarge restores the backup into a new node, and compares the peak of its store with the packed size.
func restoreLarge(t *testing.T, place, want string) {
	dir := t.TempDir()
	s := fastitest.Start(t, slices.Concat(largeFlags, []string{"--data", dir})...)
	began, restored, peak := time.Now(), make(chan error, 1), int64(0)
	go func() { restored <- runUnlimited(t, "restore", "--dsn", s.DSN(), "--from", place, "--jobs", "2") }()
	for len(restored) == 0 {
		time.Sleep(100 * time.Millisecond)
		peak = max(peak, storeBytes(dir))
	}
	require.NoError(t, <-restored)
	took := time.Since(began)
	require.Equal(t, want, largeSums(t, s.DSN(), 0))
	_, err := s.Connect(t).Exec(t.Context(), "VACUUM FULL")
	require.NoError(t, err)
	memory := s.MaxRSS(t)
	s.Stop(t) // a running store deletes its old files only gradually
	packed := storeBytes(dir)
	t.Logf("restore: %.0f s, peak memory %d MiB, peak store %d MB, packed %d MB", took.Seconds(), memory>>20, peak/1e6, packed/1e6)
	require.LessOrEqual(t, peak, 3*packed, "the restore's disk space")
	require.LessOrEqual(t, memory, int64(largeBudget*5/4), "the restore's memory")
}

// largeSums returns checksums of the tables, without the first events.
func largeSums(t *testing.T, dsn string, skippedEvents int64) (sums string) {
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	require.NoError(t, conn.QueryRow(t.Context(), `SELECT concat_ws(' ',
		(SELECT (count(*), sum(length(body) + get_byte(body, 1234)))::text FROM blobs),
		(SELECT (count(*), sum(id), sum(n))::text FROM events WHERE id > $1),
		(SELECT count(*) FROM events WHERE n = 7 AND id > $1),
		(SELECT (count(*), sum(host * value))::text FROM readings))`, skippedEvents).Scan(&sums))
	require.NoError(t, conn.Close(t.Context()))
	return sums
}

// runUnlimited is fastitest.Run without its time limit.
func runUnlimited(t *testing.T, args ...string) error {
	bin, err := fastitest.Binary()
	if err != nil {
		return err
	}
	if out, err := exec.CommandContext(t.Context(), bin, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("fasti %v: %w: %s", args, err, out)
	}
	return nil
}

// storeBytes returns the size of a node's store, without its log and its reserve. It skips files that vanish.
func storeBytes(dir string) (size int64) {
	_ = filepath.Walk(filepath.Join(dir, "data"), func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			size += info.Size()
		}
		return nil
	})
	return size
}
