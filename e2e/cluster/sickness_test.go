package cluster

import (
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// This file has the faults of TestStorm that concern a node's disk or clock.

// embeddedNode is the ID of the node that e2e/sicknode runs through package embedded.
const embeddedNode = 4

// startSickCluster is fastitest.StartCluster with the program of e2e/sicknode.
func startSickCluster(t *testing.T) *fastitest.Cluster {
	c := &fastitest.Cluster{Program: filepath.Join(t.TempDir(), "sicknode"), Breakable: true}
	out, err := exec.CommandContext(t.Context(), "go", "build", "-o", c.Program, "../sicknode").CombinedOutput()
	require.NoError(t, err, "%s", out)
	// As in the fasti binary, etcd must not send the traffic between nodes to a proxy.
	t.Setenv("HTTPS_PROXY", "")
	t.Setenv("https_proxy", "")
	return c.Start(t)
}

// sicken returns a fault of e2e/sicknode. It lasts at least until the node has noticed it, and shows
// the symptom in /healthz.
func sicken(word, symptom string) func(*workload, *member, *member) func() {
	return func(w *workload, victim, _ *member) func() {
		require.NoError(w.t, os.WriteFile(victim.Dir+".fault", []byte(word), 0o600))
		return func() {
			defer func() { require.NoError(w.t, os.Remove(victim.Dir+".fault")) }()
			retry(w.t, func(r require.TestingT) { require.Contains(r, healthz(r, victim.ClusterNode), symptom) })
		}
	}
}

// corruptFiles overwrites 50 places in the data files of a stopped node, and starts it again. The
// fault ends when the node has replaced these files, because two damaged nodes may need an operator.
func corruptFiles(w *workload, victim, _ *member) (end func()) {
	t := w.t
	victim.Stop(t) // which also flushes the store
	paths, err := filepath.Glob(filepath.Join(victim.Dir, "data", "*.sst"))
	require.NoError(t, err)
	var damaged []string
	for len(damaged) < 50 && len(paths) > 0 { // a new node may have no files yet
		f, err := os.OpenFile(paths[rand.IntN(len(paths))], os.O_WRONLY, 0)
		require.NoError(t, err)
		info, err := f.Stat()
		require.NoError(t, err)
		_, err = f.WriteAt([]byte("garbage!"), rand.Int64N(info.Size()-8))
		require.NoError(t, errors.Join(err, f.Close()))
		damaged = append(damaged, f.Name())
	}
	w.corrupt.Store(true)
	victim.Launch(t)
	return func() {
		require.NoError(t, victim.AwaitReady())
		exists := func(path string) bool { _, err := os.Stat(path); return err == nil }
		for began := time.Now(); slices.ContainsFunc(damaged, exists); time.Sleep(100 * time.Millisecond) {
			require.Less(t, time.Since(began), 3*hangAfter, healthz(t, victim.ClusterNode))
		}
		w.cluster.Await(t)
		w.corrupt.Store(false)
	}
}

// plantCanaries stores rows that retention and row expiry would delete if they went by a clock that is
// a year ahead. It returns a function that checks that the rows are still there.
func (w *workload) plantCanaries() (check func()) {
	_, err := w.cluster.Connect(w.t).Exec(w.t.Context(), `CREATE TABLE retained (at timestamptz NOT NULL) WITH (time_column = 'at');
		CREATE TABLE expiring (id int PRIMARY KEY, until timestamptz) WITH (ttl_column = 'until', partitions = 8);
		INSERT INTO retained VALUES (now());
		INSERT INTO expiring SELECT generate_series(1, 99), now() + interval '30 days';
		SELECT add_retention_policy('retained', interval '30 days', schedule_interval => interval '2 seconds')`)
	require.NoError(w.t, err)
	return func() {
		fastitest.AwaitValue(w.t, w.members[0].dsn, "SELECT count(*) + (SELECT count(*) FROM expiring) FROM retained", "100")
	}
}

// checkDirectories stops the nodes, and runs fasti check on each.
func (w *workload) checkDirectories() {
	for _, m := range w.members {
		m.Kill()
	}
	for _, m := range w.members {
		out, err := fastitest.Run(w.t, "check", "--data", m.Dir)
		require.NoError(w.t, err, "node %d: %s", m.id, out)
	}
}
