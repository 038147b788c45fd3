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
	"github.com/dejaq/fasti/server/peer"
)

// release10 has what commit b78e1b5f, the release of level 10, has stored of the same data: a killed
// node, a cluster of three, and backups of both. It must never be made again with a later binary.
const release10 = "testdata/release10"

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

// TestRelease10Node checks and recovers the killed node, and kills it again after the upgrade.
func TestRelease10Node(t *testing.T) {
	fastitest.Parallel(t)
	dir := filepath.Join(unpack(t, release10, "single.tar.gz"), "single")
	out, err := fastitest.Run(t, "check", "--data", dir)
	require.NoError(t, err, out)
	s := fastitest.Start(t, "--data", dir, "--cache", "16MiB")
	requireOldAnswers(t, release10, s)
	s.Kill()
	s = fastitest.Start(t, "--data", dir, "--cache", "16MiB")
	requireOldAnswers(t, release10, s)
	requireRelease10Works(t, s)
}

// TestRelease10Cluster reads the data through each node of the old cluster, and writes after a failover.
func TestRelease10Cluster(t *testing.T) {
	fastitest.Parallel(t)
	nodes := startOldCluster(t, release10, "127.83.11.%d:24999")
	nodes[0].Stop(t)
	fastitest.AwaitValue(t, nodes[2].DSN(), "SELECT count(*) FROM readings", "1500")
	requireRelease10Works(t, nodes[2])
}

// TestRelease10Backups restores the node's incremental backup and the cluster's full one.
func TestRelease10Backups(t *testing.T) {
	fastitest.Parallel(t)
	dir := unpack(t, release10, "backups.tar.gz")
	for _, source := range []string{"single", "cluster"} {
		place := filepath.Join(dir, "backups", source)
		out, err := fastitest.Run(t, "backup", "--verify", "--to", place)
		require.NoError(t, err, out)
		s := fastitest.Start(t, "--in-memory")
		out, err = fastitest.Run(t, "restore", "--dsn", s.DSN(), "--from", place)
		require.NoError(t, err, out)
		requireOldAnswers(t, release10, s)
		requireRelease10Works(t, s)
	}
}
