package node

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/server/config"
)

var allFaults = flag.Bool("faults", false, "run the slow tests of sick disks too")

// sickDisk is the machine's file system with faults that a test switches on.
type sickDisk struct {
	store.FS
	stall sync.RWMutex // syncs wait while it is locked
	full  atomic.Bool
	slow  atomic.Bool
	// unreadable is the path of a file whose reads fail with EIO.
	unreadable atomic.Value
}

// Open wraps the unreadable file.
func (d *sickDisk) Open(name string, opts ...store.OpenOption) (store.File, error) {
	f, err := d.FS.Open(name, opts...)
	if err == nil && d.unreadable.Load() == name {
		f = badSectors{f}
	}
	return f, err
}

type badSectors struct{ store.File }

func (badSectors) ReadAt([]byte, int64) (int, error) { return 0, syscall.EIO }

func (d *sickDisk) GetDiskUsage(string) (store.DiskUsage, error) {
	usage := store.DiskUsage{TotalBytes: 100 << 30, AvailBytes: 50 << 30}
	if d.full.Load() {
		usage.AvailBytes = 3 << 30
	}
	return usage, nil
}

// PathJoin is part of each measurement of the disk, and needs no wrapper of files.
func (d *sickDisk) PathJoin(parts ...string) string {
	if d.slow.Load() && slices.Contains(parts, "PROBE") {
		time.Sleep(time.Second)
	}
	return d.FS.PathJoin(parts...)
}

// ward is a cluster of three nodes on sick disks. Its table m has rows in groups of all leaders.
type ward struct {
	t     *testing.T
	nodes [3]*Node
	disks [3]sickDisk
	rows  int
}

func newWard(t *testing.T) *ward {
	w := &ward{t: t}
	for i := range w.nodes {
		c := config.Default()
		c.Data, c.SQL, c.HTTP, c.RPC, c.Cache, c.Reserve = t.TempDir(), "127.0.0.1:0", "", "127.0.0.1:0", 32<<20, 16<<20
		if i > 0 {
			token, err := Token(w.nodes[0].opts.Config.Data)
			require.NoError(t, err)
			c.Join, c.Token = []string{w.nodes[0].RPC()}, token
		}
		w.disks[i].FS = store.HoldSyncs(store.DiskFS(), &w.disks[i].stall)
		w.start(i, c)
		t.Cleanup(func() { w.stop(i) })
	}
	w.awaitWhole()
	w.await(0, "SELECT min(groups_led) >= 4 FROM fasti.nodes")
	require.NoError(t, w.try(0, "CREATE TABLE m (at timestamp NOT NULL, v text) WITH (time_column = 'at')"))
	w.work(0)
	return w
}

func (w *ward) start(i int, c config.Config) {
	n, err := Start(w.t.Context(), Options{Config: c, Testing: Testing{FS: &w.disks[i]}})
	require.NoError(w.t, err)
	w.nodes[i] = n
}

// stop closes a node, and returns the configuration with which it starts again.
func (w *ward) stop(i int) config.Config {
	c := w.nodes[i].opts.Config
	c.RPC = w.nodes[i].RPC()
	require.NoError(w.t, w.nodes[i].Close(context.WithoutCancel(w.t.Context())))
	return c
}

// try runs a statement on a node. If it returns a row, that must be true.
func (w *ward) try(i int, sql string) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), 25*time.Second) // a stalled node exits after 30 s
	defer cancel()
	conn, err := pgx.Connect(ctx, w.nodes[i].DSN())
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	var ok bool
	if err := conn.QueryRow(ctx, sql).Scan(&ok); !ok && !errors.Is(err, pgx.ErrNoRows) {
		return cmp.Or(err, errors.New("false: "+sql))
	}
	return nil
}

func (w *ward) await(i int, sql string) {
	w.t.Helper()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(pollEvery) {
		if w.try(i, sql) == nil {
			return
		}
	}
	require.NoError(w.t, w.try(i, sql), "%q %q %q", w.nodes[0].troubles(), w.nodes[1].troubles(), w.nodes[2].troubles())
}

func (w *ward) awaitWhole() {
	w.t.Helper()
	w.await(0, `SELECT (SELECT count(*) FROM fasti.nodes WHERE health = 'ok' AND metadata = 'voter' AND NOT disk_full) = 3
		AND bool_and(live_replicas = 3 AND replicas !~ 'dead|learner|unknown') FROM fasti.groups`)
}

const wardInsert = "INSERT INTO m SELECT '2001-01-01'::timestamp + i % 12 * interval '1 day', md5(random()::text) FROM generate_series(1, 6000) i"

// work writes and reads all groups through a node, without retrying.
func (w *ward) work(i int) {
	w.t.Helper()
	began := time.Now()
	require.NoError(w.t, w.try(i, wardInsert))
	w.rows += 6000
	require.NoError(w.t, w.try(i, fmt.Sprintf("SELECT count(DISTINCT v) = %d FROM m", w.rows)))
	w.t.Logf("node %d took %v", i+1, time.Since(began))
}

func (w *ward) largestFile(i int) (path string, size int64) {
	paths, err := filepath.Glob(filepath.Join(w.nodes[i].opts.Config.Data, "data", "*.sst"))
	require.NoError(w.t, err)
	for _, p := range paths {
		if info, err := os.Stat(p); err == nil && info.Size() > size {
			path, size = p, info.Size()
		}
	}
	return path, size
}

// corrupt overwrites a few bytes of a node's largest data file while the node runs or is stopped.
func (w *ward) corrupt(i int, offset func(size int64) int64) string {
	path, size := w.largestFile(i)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(w.t, err)
	_, err = f.WriteAt([]byte("garbage!"), offset(size))
	require.NoError(w.t, errors.Join(err, f.Close()))
	return path
}

// awaitRepair waits until a node has replaced a corrupt file, and verifies the others.
func (w *ward) awaitRepair(i int, path string) {
	w.t.Helper()
	gone := func() bool { _, err := os.Stat(path); return err != nil }
	for end := time.Now().Add(time.Minute); !gone(); time.Sleep(pollEvery) {
		require.True(w.t, time.Now().Before(end), "%q", w.nodes[i].troubles())
	}
	w.awaitWhole()
	require.NoError(w.t, w.nodes[i].data.Verify(w.t.Context(), store.GroupRange{Last: math.MaxUint32}))
	require.Empty(w.t, w.nodes[i].data.Damaged())
}

// The first node, which is the manager, gets a stalled disk, and the others a full disk, a file that
// cannot be opened and one with bad sectors. Statements go on each time, and the cluster becomes whole again by itself.
func TestSickDisks(t *testing.T) {
	gotest.Slow(t)
	w := newWard(t)
	func() {
		w.disks[0].stall.Lock()
		defer w.disks[0].stall.Unlock()
		w.work(1)
		require.False(t, w.nodes[0].takesClients())
		w.work(0)
	}()
	w.awaitWhole()

	w.disks[1].full.Store(true)
	w.await(0, "SELECT disk_full AND health LIKE '12 of 13 replicas are paused%' FROM fasti.nodes WHERE node_id = 2")
	applied := w.nodes[1].host.Group(1).Applied()
	w.work(1)
	require.Equal(t, applied, w.nodes[1].host.Group(1).Applied())
	w.disks[2].full.Store(true)
	w.await(0, "SELECT count(*) = 2 FROM fasti.nodes WHERE disk_full")
	require.ErrorContains(t, w.try(0, wardInsert), "53100")
	w.disks[1].full.Store(false)
	w.disks[2].full.Store(false)
	w.awaitWhole()

	c := w.stop(2)
	path := w.corrupt(2, func(size int64) int64 { return size - 8 })
	w.start(2, c)
	w.work(2)
	w.awaitRepair(2, path)
	w.work(2)

	c = w.stop(1)
	path, _ = w.largestFile(1)
	w.disks[1].unreadable.Store(path)
	w.start(1, c)
	w.work(1)
	w.awaitRepair(1, path)
	w.work(1)
}

func newSlowWard(t *testing.T) *ward {
	if !*allFaults {
		t.Skip("slow; make cluster-storm runs it")
	}
	return newWard(t)
}

// A read meets a corrupt file on the manager, and gets its rows from the other nodes. Then each node in
// turn starts with a corrupt block, so that in the end all rows come from rebuilt replicas.
func TestFaultCorruptFiles(t *testing.T) {
	w := newSlowWard(t)
	require.NoError(t, w.try(0, "VACUUM m"))
	require.NoError(t, w.nodes[0].data.Flush())
	var path string
	for i := range int64(50) {
		path = w.corrupt(0, func(size int64) int64 { return size * i / 60 })
	}
	w.work(1)
	require.NoError(t, w.nodes[0].data.Verify(t.Context(), store.GroupRange{Last: math.MaxUint32}))
	w.awaitRepair(0, path)
	for i := range w.nodes {
		c := w.stop(i)
		path := w.corrupt(i, func(size int64) int64 { return size * int64(i) / 3 })
		w.start(i, c)
		w.work(i)
		w.awaitRepair(i, path)
	}
	w.work(0)
}

// A manager with a slow disk gives all its groups away. A full node that has paused its replicas still
// learns of a TRUNCATE, and votes again when another node stops.
func TestFaultSlowAndFullDisk(t *testing.T) {
	w := newSlowWard(t)
	w.disks[0].slow.Store(true)
	w.await(1, "SELECT groups_led = 0 AND health LIKE 'the disk is slow%' FROM fasti.nodes WHERE node_id = 1")
	w.work(0)
	w.disks[0].slow.Store(false)

	w.disks[1].full.Store(true)
	w.await(0, "SELECT health LIKE '12 of 13 replicas are paused%' FROM fasti.nodes WHERE node_id = 2")
	require.NoError(t, w.try(0, "TRUNCATE m"))
	require.Eventually(t, func() bool {
		return w.try(0, "ANALYZE") == nil && !slices.ContainsFunc(w.nodes[1].host.Groups(), func(g *replica.Group) bool { return g.Bytes() > 0 })
	}, time.Minute, pollEvery)
	w.rows = 0
	w.work(0)
	w.stop(2)
	w.await(0, "SELECT count(*) = 6000 FROM m")
}
