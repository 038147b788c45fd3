package cluster

import (
	"context"
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/server/node/peer"
)

// release10 has what commit b78e1b5f, the release of level 10, has stored of the same data: a killed
// node, a cluster of three, and backups of both. It must never be made again with a later binary.
const release10 = "testdata/release10"

// release11 is the same for commit 23a4e031. It adds the features of level 11, and tables with many old slices.
const release11 = "testdata/release11"

// release12 is the same for commit 169bd909. It adds to release10 merged and closed shards, row keys from
// unique indexes, two queues, and a replication slot with unread changes.
const release12 = "testdata/release12"

// release13 is the same for commit 42e0a24a. It adds to release12 wide rows, merged slices of the future, a kept
// table, and two rewritten queues whose due indexes lack entries.
const release13 = "testdata/release13"

// release14 is the same for commit 6d28bf27. It adds to release12 packed indexes with later changes, a column that has
// become a timestamptz without a rewrite, and a scheduled commit.
const release14 = "testdata/release14"

// release15 has the data of release14, as commit fd86d1b6 has stored it.
const release15 = "testdata/release15"

// release16 has the data of release14, as commit a3638347 has stored it.
const release16 = "testdata/release16"

// A release is a fixture with the addresses of its cluster, and a check that may write.
type release struct {
	fixture, addressFormat string
	requireWorks           func(*testing.T, *fastitest.Server)
	// hasSlot says that the node and the cluster have the slot of requireUnreadChanges. No backup has slots.
	hasSlot bool
}

var (
	level10 = release{release10, "127.83.11.%d:24999", requireRelease10Works, false}
	level11 = release{release11, "127.83.12.%d:22999", requireRelease11Works, false}
	level12 = release{release12, "127.83.14.%d:21999", requireRelease12Works, true}
	level13 = release{release13, "127.83.15.%d:20999", requireRelease13Works, true}
	level14 = release{release14, "127.83.16.%d:19999", requireRelease14Works, true}
	level15 = release{release15, "127.83.17.%d:18999", requireRelease14Works, true}
	level16 = release{release16, "127.83.18.%d:17999", requireRelease14Works, true}
)

func TestRelease10Node(t *testing.T) {
	gotest.Slow(t)
	level10.testNode(t)
}

func TestRelease10Cluster(t *testing.T) {
	gotest.Slow(t)
	level10.testCluster(t)
}

func TestRelease10Backups(t *testing.T) {
	gotest.Slow(t)
	level10.testBackups(t)
}

func TestRelease11Node(t *testing.T) {
	gotest.Slow(t)
	level11.testNode(t)
}

func TestRelease11Cluster(t *testing.T) {
	gotest.Slow(t)
	level11.testCluster(t)
}

func TestRelease11Backups(t *testing.T) {
	gotest.Slow(t)
	level11.testBackups(t)
}

func TestRelease12Node(t *testing.T) {
	gotest.Slow(t)
	level12.testNode(t)
}

func TestRelease12Cluster(t *testing.T) {
	gotest.Slow(t)
	level12.testCluster(t)
}

func TestRelease12Backups(t *testing.T) {
	gotest.Slow(t)
	level12.testBackups(t)
}

func TestRelease13Node(t *testing.T) {
	gotest.Slow(t)
	level13.testNode(t)
}

func TestRelease13Cluster(t *testing.T) {
	gotest.Slow(t)
	level13.testCluster(t)
}

func TestRelease13Backups(t *testing.T) {
	gotest.Slow(t)
	level13.testBackups(t)
}

func TestRelease14Node(t *testing.T) {
	gotest.Slow(t)
	level14.testNode(t)
}

func TestRelease14Cluster(t *testing.T) {
	gotest.Slow(t)
	level14.testCluster(t)
}

func TestRelease14Backups(t *testing.T) {
	gotest.Slow(t)
	level14.testBackups(t)
}

func TestRelease15Node(t *testing.T) {
	gotest.Slow(t)
	level15.testNode(t)
}

func TestRelease15Cluster(t *testing.T) {
	gotest.Slow(t)
	level15.testCluster(t)
}

func TestRelease15Backups(t *testing.T) {
	gotest.Slow(t)
	level15.testBackups(t)
}

func TestRelease16Node(t *testing.T) {
	gotest.Slow(t)
	level16.testNode(t)
}

func TestRelease16Cluster(t *testing.T) {
	gotest.Slow(t)
	level16.testCluster(t)
}

func TestRelease16Backups(t *testing.T) {
	gotest.Slow(t)
	level16.testBackups(t)
}

// A table that the release of level 13 has kept comes back, and the repaired due indexes pass fasti check.
func TestRelease13Repairs(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := filepath.Join(unpack(t, release13, "single.tar.gz"), "single")
	s := fastitest.Start(t, "--data", dir)
	_, err := s.Connect(t).Exec(t.Context(), "SELECT fasti.undrop('dropped')")
	require.NoError(t, err)
	fastitest.AwaitValue(t, s.DSN(), "SELECT count(*) FROM dropped", "200")
	fastitest.AwaitValue(t, s.DSN(), "SELECT count(*) FROM pg_index WHERE NOT indisvalid", "0")
	s.Stop(t)
	out, err := fastitest.Run(t, "check", "--data", dir)
	require.NoError(t, err, out)
}

// addSecret gives the data directories below dir a new secret, if their fixture was stored without one.
func addSecret(t *testing.T, dir string) {
	t.Helper()
	identities, err := filepath.Glob(filepath.Join(dir, "*", "NODE"))
	require.NoError(t, err)
	secret := `"secret":"` + base64.StdEncoding.EncodeToString(peer.NewSecret()) + `"`
	for _, path := range identities {
		require.NoError(t, os.WriteFile(path, []byte(strings.Replace(readFile(t, path), `"secret":""`, secret, 1)), 0o600))
	}
}

// requireRelease10Works checks what the queries cannot: the second database, and that the stored
// constraints, sequences, triggers, continuous aggregate and queue go on working.
func requireRelease10Works(t *testing.T, s *fastitest.Server) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	options, err := pgx.ParseConfig(s.DSN())
	require.NoError(t, err)
	options.Database = "other"
	other, err := pgx.ConnectConfig(ctx, options)
	require.NoError(t, err)
	var notes int
	require.NoError(t, other.QueryRow(ctx, "SELECT count(DISTINCT body) FROM notes").Scan(&notes))
	require.Equal(t, 9, notes)
	require.NoError(t, other.Close(ctx))

	c := s.Connect(t)
	for sql, code := range map[string]string{
		"INSERT INTO customers (email) VALUES ('changed')":     "23505",
		"INSERT INTO readings VALUES ('h0', '2024-01-01', 1)":  "23505",
		"INSERT INTO orders VALUES ('2024-01-26', 1, 1, 1)":    "23505",
		"INSERT INTO orders VALUES ('2024-01-26', 999, 99, 1)": "23503",
		"INSERT INTO orders VALUES ('2025-01-01', 999, 1, -1)": "23514",
	} {
		_, err := c.Exec(ctx, sql)
		require.Equal(t, code, sqlstate(err), "%s: %v", sql, err)
	}
	for _, sql := range []string{
		"INSERT INTO customers (email) VALUES ('new') RETURNING id > 40 AND version = 1",
		"INSERT INTO readings VALUES ('h0', '2024-01-01 00:01', 1000) RETURNING true",
		"SELECT (SELECT sum(total) FROM daily) = sum(usage) FROM readings",
	} {
		var ok bool
		require.NoError(t, c.QueryRow(ctx, sql).Scan(&ok), sql)
		require.True(t, ok, sql)
	}
	_, err = c.Exec(ctx, "LISTEN messages_due")
	require.NoError(t, err)
	due, err := c.WaitForNotification(ctx)
	require.NoError(t, err)
	require.Equal(t, "old", due.Payload)
}

// requireRelease11Works also lets this release rewrite the old slices, and checks that their rows and keys survive.
func requireRelease11Works(t *testing.T, s *fastitest.Server) {
	t.Helper()
	requireOldAnswers(t, release10, s)
	c := s.Connect(t)
	_, err := c.Exec(t.Context(), "VACUUM FULL unkeyed, keyed, indexed, numbered, crowded")
	require.NoError(t, err)
	requireOldAnswers(t, release11, s)
	for _, rows := range []string{
		"keyed VALUES ('2024-02-01', 600, 0)", "numbered VALUES ('2030-01-01', 50, 0)", "crowded VALUES ('2024-02-02', 1024, 0)",
		"articles VALUES ('NOTE3')", "striped VALUES (17)", "busy VALUES (1)",
	} {
		_, err := c.Exec(t.Context(), "INSERT INTO "+rows)
		require.Equal(t, "23505", sqlstate(err), "%s: %v", rows, err)
	}
	for _, table := range []string{"unkeyed", "keyed", "indexed", "numbered", "crowded"} {
		_, err := c.Exec(t.Context(), "INSERT INTO "+table+" SELECT * FROM series WHERE id BETWEEN 20 AND 29") // refills the emptied slices
		require.NoError(t, err, table)
		deleted, err := c.Exec(t.Context(), "DELETE FROM "+table+" WHERE id < 60")
		require.NoError(t, err, table)
		require.EqualValues(t, 60, deleted.RowsAffected(), table)
	}
	requireRelease10Works(t, s)
}

// requireRelease12Works checks the stored row keys, changes the merged and closed shards, and uses both queues.
func requireRelease12Works(t *testing.T, s *fastitest.Server) {
	t.Helper()
	requireOldAnswers(t, release10, s)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := s.Connect(t)
	for _, table := range []string{"merged", "closed", "reordered"} {
		_, err := c.Exec(ctx, "CREATE UNIQUE INDEX ON "+table+" (id, at)")
		require.NoError(t, err, table)
		_, err = c.Exec(ctx, "INSERT INTO "+table+" SELECT at, 999, kind FROM series WHERE id = 30")
		require.Equal(t, "23505", sqlstate(err), "%s: %v", table, err)
	}
	requireOldAnswers(t, release12, s)
	for _, step := range []struct{ sql, tag string }{
		{"SELECT drop_chunks('merged', timestamp '2024-02-01 04:00')", "SELECT 4"},
		{"INSERT INTO merged SELECT * FROM series WHERE id < 50 ON CONFLICT DO NOTHING", "INSERT 0 42"},
		{"ALTER TABLE merged DROP CONSTRAINT once", "ALTER TABLE"},
		{"INSERT INTO merged TABLE merged ON CONFLICT DO NOTHING", "INSERT 0 0"},
		{"DELETE FROM merged", "DELETE 200"},
		{"DELETE FROM closed WHERE kind = 0", "DELETE 67"},
		{"INSERT INTO closed TABLE series ON CONFLICT DO NOTHING", "INSERT 0 67"},
	} {
		tag, err := c.Exec(ctx, step.sql)
		require.NoError(t, err, step.sql)
		require.Equal(t, step.tag, tag.String(), step.sql)
	}
	for _, queue := range []string{"queue", "timers"} {
		listener := s.Connect(t)
		_, err := listener.Exec(ctx, "LISTEN "+queue+"_due")
		require.NoError(t, err)
		due, err := listener.WaitForNotification(ctx)
		require.NoError(t, err, queue)
		require.Equal(t, "2", due.Payload, queue)
		leased, err := c.Exec(ctx, "UPDATE "+queue+" SET at = now() + interval '1 hour' WHERE id IN (SELECT id FROM "+queue+
			" WHERE bucket = 2 AND at <= now() ORDER BY at LIMIT 100 FOR UPDATE SKIP LOCKED)")
		require.NoError(t, err, queue)
		require.EqualValues(t, 66, leased.RowsAffected(), queue)
	}
	requireRelease10Works(t, s)
}

// requireRelease13Works checks that the messages of the rewritten queues are found at once, and announced.
func requireRelease13Works(t *testing.T, s *fastitest.Server) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for _, queue := range []string{"rekeyed", "converted"} {
		c := s.Connect(t)
		requireDue := func() {
			found, err := c.Exec(ctx, "SELECT id FROM "+queue+" WHERE at <= now() ORDER BY at LIMIT 100")
			require.NoError(t, err, queue)
			require.EqualValues(t, 66, found.RowsAffected(), queue)
		}
		requireDue()
		_, err := c.Exec(ctx, "LISTEN "+queue+"_due")
		require.NoError(t, err)
		due, err := c.WaitForNotification(ctx)
		require.NoError(t, err, queue)
		require.Equal(t, "2", due.Payload, queue)
		requireDue() // now through the repaired index
	}
	requireRelease12Works(t, s)
}

// requireRelease14Works packs the rows and the indexes again, and then changes rows through those indexes.
func requireRelease14Works(t *testing.T, s *fastitest.Server) {
	t.Helper()
	c := s.Connect(t)
	_, err := c.Exec(t.Context(), "VACUUM FULL packed, zoned")
	require.NoError(t, err)
	requireOldAnswers(t, release14, s)
	for _, step := range []struct{ sql, tag string }{
		{"UPDATE packed SET kind = 8 WHERE kind = 7", "UPDATE 10"},
		{"DELETE FROM packed WHERE kind = 8", "DELETE 18"},
		{"SELECT FROM packed WHERE id <= 10", "SELECT 7"},
		{"INSERT INTO bulk SELECT generate_series(6991, 7010) ON CONFLICT DO NOTHING", "INSERT 0 10"},
	} {
		tag, err := c.Exec(t.Context(), step.sql)
		require.NoError(t, err, step.sql)
		require.Equal(t, step.tag, tag.String(), step.sql)
	}
	requireRelease12Works(t, s)
}

// requireUnreadChanges checks that the slot has the old release's three transactions, and then a new one.
func (r release) requireUnreadChanges(t *testing.T, s *fastitest.Server) {
	t.Helper()
	if !r.hasSlot {
		return
	}
	_, err := s.Connect(t).Exec(t.Context(), "INSERT INTO published VALUES (3, 'new')")
	require.NoError(t, err)
	fastitest.AwaitValue(t, s.DSN(), `SELECT string_agg(chr(get_byte(data, 0)), '') FILTER (WHERE get_byte(data, 0) <> ascii('R'))
		FROM pg_logical_slot_peek_binary_changes('unread', NULL, NULL, 'proto_version', '1', 'publication_names', 'everything')`, "BIICBUCBDCBIC")
}

// testNode checks and recovers the killed node, and kills it again after the upgrade.
func (r release) testNode(t *testing.T) {
	fastitest.Parallel(t)
	dir := filepath.Join(unpack(t, r.fixture, "single.tar.gz"), "single")
	out, err := fastitest.Run(t, "check", "--data", dir)
	require.NoError(t, err, out)
	s := fastitest.Start(t, "--data", dir, "--cache", "16MiB")
	requireOldAnswers(t, r.fixture, s)
	s.Kill()
	s = fastitest.Start(t, "--data", dir, "--cache", "16MiB")
	requireOldAnswers(t, r.fixture, s)
	r.requireWorks(t, s)
	r.requireUnreadChanges(t, s)
}

// testCluster reads the data through each node of the old cluster, and writes after a failover.
func (r release) testCluster(t *testing.T) {
	fastitest.Parallel(t)
	nodes := startOldCluster(t, r.fixture, r.addressFormat)
	nodes[0].Stop(t)
	fastitest.AwaitValue(t, nodes[2].DSN(), "SELECT count(*) FROM readings", "1500")
	r.requireWorks(t, nodes[2])
	r.requireUnreadChanges(t, nodes[2])
}

// testBackups restores the node's incremental backup and the cluster's full one.
func (r release) testBackups(t *testing.T) {
	fastitest.Parallel(t)
	dir := unpack(t, r.fixture, "backups.tar.gz")
	for _, source := range []string{"single", "cluster"} {
		place := filepath.Join(dir, "backups", source)
		out, err := fastitest.Run(t, "backup", "--verify", "--to", place)
		require.NoError(t, err, out)
		s := fastitest.Start(t, "--in-memory")
		out, err = fastitest.Run(t, "restore", "--dsn", s.DSN(), "--from", place)
		require.NoError(t, err, out)
		requireOldAnswers(t, r.fixture, s)
		r.requireWorks(t, s)
	}
}
