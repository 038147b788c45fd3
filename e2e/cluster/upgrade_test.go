package cluster

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// format1 holds data directories of format 1: a single node's, and those of a cluster of three.
// Its make.sh ran data.sql on the binary of commit acabede, recorded that binary's answers to
// queries.sql, stopped the nodes and packed their directories. They must never be made again with a
// later binary.
const format1 = "testdata/format1"

// level4 is the same for a single node at cluster level 4, whose make.sh names the commit.
const level4 = "testdata/level4"

// level5 has the objects of cluster level 5, such as databases, functions and gin indexes.
const level5 = "testdata/level5"

// level6 has a single node and a cluster of level 6, which were killed right after many small commits.
const level6 = "testdata/level6"

func unpack(t *testing.T, fixture, archive string) string {
	t.Helper()
	dir := t.TempDir()
	out, err := exec.CommandContext(t.Context(), "tar", "-xzf", filepath.Join(fixture, archive), "--no-same-owner", "-C", dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	addSecret(t, dir)
	return dir
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(content)
}

// requireOldAnswers checks that a node answers as the binary did that wrote the data.
func requireOldAnswers(t *testing.T, fixture string, s *fastitest.Server) {
	t.Helper()
	results, err := s.Connect(t).PgConn().Exec(t.Context(), readFile(t, fixture, "queries.sql")).ReadAll()
	require.NoError(t, err)
	var got strings.Builder
	for _, r := range results {
		for _, row := range r.Rows {
			got.WriteString(string(bytes.Join(row, []byte("|"))) + "\n")
		}
	}
	require.Equal(t, readFile(t, fixture, "answers.txt"), got.String())
}

// requireWritable checks that the old constraints hold and the old sequences go on.
func requireWritable(t *testing.T, s *fastitest.Server) {
	t.Helper()
	c := s.Connect(t)
	for sql, code := range map[string]string{
		"INSERT INTO shop.customers (email) VALUES ('c1@example.com')":    "23505",
		"INSERT INTO readings VALUES ('2024-01-01 00:00Z', 'h0', 1)":      "23505",
		"INSERT INTO counters VALUES (77, 0)":                             "23505",
		"INSERT INTO shop.orders (customer, total) VALUES (7, 1)":         "23503",
		"INSERT INTO shop.orders (customer, total) VALUES (1, -1)":        "23514",
		"SET ROLE reader; INSERT INTO shop.orders (customer) VALUES (1);": "42501",
	} {
		_, err := c.Exec(t.Context(), sql)
		var failure *pgconn.PgError
		require.ErrorAs(t, err, &failure, sql)
		require.Equal(t, code, failure.Code, sql)
	}
	var order, ticket, rows int64
	require.NoError(t, c.QueryRow(t.Context(), "INSERT INTO shop.orders (customer) VALUES (1) RETURNING id, nextval('shop.tickets')").Scan(&order, &ticket))
	require.Greater(t, order, int64(300))
	require.Greater(t, ticket, int64(110))
	_, err := c.Exec(t.Context(), "INSERT INTO readings VALUES ('2024-01-02 00:01Z', 'new', 1), ('2025-01-01 00:00Z', 'new', 2); CREATE TABLE later AS TABLE readings")
	require.NoError(t, err)
	require.NoError(t, c.QueryRow(t.Context(), "SELECT count(*) FROM later").Scan(&rows))
	require.EqualValues(t, 1985, rows)
}

func TestUpgradeSingleNode(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := filepath.Join(unpack(t, format1, "single.tar.gz"), "single")
	out, err := fastitest.Run(t, "check", "--data", dir)
	require.NoError(t, err, out)
	require.Equal(t, "fasti 1\n", readFile(t, dir, "FASTI"), "fasti check changes nothing")

	s := fastitest.Start(t, "--data", dir, "--cache", "16MiB")
	require.Equal(t, "fasti 3\n", readFile(t, dir, "FASTI"), "older releases must refuse the directory from now on")
	requireOldAnswers(t, format1, s)
	s.Kill()
	s = fastitest.Start(t, "--data", dir, "--cache", "16MiB")
	requireOldAnswers(t, format1, s)
	s.Stop(t)
	out, err = fastitest.Run(t, "check", "--data", dir)
	require.NoError(t, err, out)
	requireWritable(t, fastitest.Start(t, "--data", dir, "--cache", "16MiB"))
}

func TestUpgradeFromLevel4(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := filepath.Join(unpack(t, level4, "single.tar.gz"), "single")
	out, err := fastitest.Run(t, "check", "--data", dir)
	require.NoError(t, err, out)
	s := fastitest.Start(t, "--data", dir, "--cache", "16MiB")
	requireOldAnswers(t, level4, s)

	// The stored row IDs must lead an update to its row, and the continuous aggregate must notice.
	c := s.Connect(t)
	var before, after float64
	require.NoError(t, c.QueryRow(t.Context(), "SELECT sum(sum) FROM hourly").Scan(&before))
	tag, err := c.Exec(t.Context(), "UPDATE cpu SET usage = usage + 1 WHERE host = 7")
	require.NoError(t, err)
	require.EqualValues(t, 576, tag.RowsAffected())
	require.NoError(t, c.QueryRow(t.Context(), "SELECT sum(sum) FROM hourly").Scan(&after))
	require.InDelta(t, before+576, after, 0)
}

func TestUpgradeFromLevel5(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := filepath.Join(unpack(t, level5, "single.tar.gz"), "single")
	out, err := fastitest.Run(t, "check", "--data", dir)
	require.NoError(t, err, out)
	requireOldAnswers(t, level5, fastitest.Start(t, "--data", dir, "--cache", "16MiB"))
}

// TestUpgradeFromLevel6 recovers a killed node of level 6, rewrites its rows, and kills it again.
func TestUpgradeFromLevel6(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := filepath.Join(unpack(t, level6, "single.tar.gz"), "single")
	for range 2 {
		s := fastitest.Start(t, "--data", dir, "--cache", "16MiB")
		requireOldAnswers(t, level6, s)
		rewriteLevel6(t, s)
		s.Kill()
	}
	out, err := fastitest.Run(t, "check", "--data", dir)
	require.NoError(t, err, out)
}

// TestUpgradeClusterFromLevel6 recovers a killed cluster of level 6, rewrites its rows, and fails over.
func TestUpgradeClusterFromLevel6(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	nodes := startOldCluster(t, level6, "127.83.6.%d:21099")
	rewriteLevel6(t, nodes[1])
	nodes[0].Kill()
	fastitest.AwaitValue(t, nodes[2].DSN(), "SELECT sum(balance) FROM accounts", "2000")
	requireOldAnswers(t, level6, nodes[2])
}

// rewriteLevel6 puts new versions over old rows and index entries, without changing any answer.
func rewriteLevel6(t *testing.T, s *fastitest.Server) {
	t.Helper()
	c := s.Connect(t)
	for _, values := range []string{"(560, 'new')", "(1000, 'late60')"} {
		_, err := c.Exec(t.Context(), "INSERT INTO jobs VALUES "+values)
		require.ErrorContains(t, err, "23505")
	}
	for range 2 {
		_, err := c.Exec(t.Context(), `UPDATE jobs SET id = -id, attempts = -attempts WHERE id % 5 = 0;
			UPDATE accounts SET balance = -balance; UPDATE cpu SET usage = -usage WHERE usage = 100 OR usage < 0`)
		require.NoError(t, err)
	}
	requireOldAnswers(t, level6, s)
}

// unpackCluster returns a function that gives the flags of a fixture's nodes, from 1 to 3.
func unpackCluster(t *testing.T, fixture, addressFormat string) func(id int) []string {
	t.Helper()
	dir := unpack(t, fixture, "cluster.tar.gz")
	// The nodes find each other at the loopback addresses that their metadata names. Another run of
	// this test may be using them.
	address := func(node int) string { return fmt.Sprintf(addressFormat, node) }
	require.Eventually(t, func() bool {
		turn, err := net.Listen("tcp", address(4))
		if err == nil {
			t.Cleanup(func() { _ = turn.Close() })
		}
		return err == nil
	}, 5*time.Minute, 100*time.Millisecond, "cannot listen on %s", address(4))
	return func(id int) []string {
		return []string{"--data", filepath.Join(dir, fmt.Sprint("node", id)), "--rpc", address(id), "--cache", "16MiB"}
	}
}

// startOldCluster starts the three nodes of a fixture, and checks the answers of each.
func startOldCluster(t *testing.T, fixture, addressFormat string) []*fastitest.Server {
	t.Helper()
	flags := unpackCluster(t, fixture, addressFormat)
	var nodes []*fastitest.Server
	for id := 1; id <= 3; id++ {
		nodes = append(nodes, fastitest.Launch(t, flags(id)...))
	}
	for _, n := range nodes {
		require.NoError(t, n.AwaitReady())
	}
	fastitest.AwaitReplicas(t, nodes[0].DSN())
	fastitest.AwaitValue(t, nodes[0].DSN(), "SELECT count(*) FROM fasti.nodes WHERE state = 'active' AND level >= 2 AND metadata = 'voter'", "3")
	for _, n := range nodes {
		requireOldAnswers(t, fixture, n)
	}
	return nodes
}

func TestUpgradeCluster(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	nodes := startOldCluster(t, format1, "127.83.1.%d:7433")
	nodes[0].Kill()
	fastitest.AwaitValue(t, nodes[1].DSN(), "SELECT count(*) FROM readings", "1983")
	requireOldAnswers(t, format1, nodes[1])
	requireWritable(t, nodes[2])
}

// level7 has a killed node of directory format 3, with journal pages, bodies and unapplied log entries.
const level7 = "testdata/level7"

func TestUpgradeFromLevel7(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := filepath.Join(unpack(t, level7, "single.tar.gz"), "single")
	out, err := fastitest.Run(t, "check", "--data", dir)
	require.NoError(t, err, out)
	s := fastitest.Start(t, "--data", dir, "--cache", "16MiB")
	requireOldAnswers(t, level7, s)
	_, err = s.Connect(t).Exec(t.Context(), "VACUUM FULL queue")
	require.NoError(t, err)
	requireOldAnswers(t, level7, s)
}

// level8 has a killed cluster with a finished move of shards, and one that has switched.
const level8 = "testdata/level8"

// TestUpgradeClusterFromLevel8 finishes the stored move, and checks the answers before and after that.
func TestUpgradeClusterFromLevel8(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	nodes := startOldCluster(t, level8, "127.83.8.%d:22999")
	fastitest.AwaitValue(t, nodes[0].DSN(), "SELECT count(*) FROM fasti.moves", "0")
	requireOldAnswers(t, level8, nodes[1])
}

// TestUpgradeClusterFromLevel9 opens the three nodes that were left of five after a recovery of groups.
func TestUpgradeClusterFromLevel9(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	nodes := startOldCluster(t, "testdata/level9", "127.83.9.%d:23999")
	fastitest.AwaitValue(t, nodes[0].DSN(), "WITH u AS (UPDATE cpu SET usage = 0 RETURNING 1) SELECT count(*) FROM u", "2730")
}

// TestUpgradeFromLevel10 opens a table that is sorted by compress_orderby, and a continuous aggregate
// that has not stored the last change of a joined table.
func TestUpgradeFromLevel10(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	const level10 = "testdata/level10"
	s := fastitest.Start(t, "--data", filepath.Join(unpack(t, level10, "single.tar.gz"), "single"), "--cache", "16MiB")
	requireOldAnswers(t, level10, s)
	_, err := s.Connect(t).Exec(t.Context(), "CALL refresh_continuous_aggregate('daily', NULL, NULL)")
	require.NoError(t, err)
	requireOldAnswers(t, level10, s)
}

// TestUpgradeFromLevel12 opens merged and closed shards, with their summaries and times.
func TestUpgradeFromLevel12(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	const level12 = "testdata/level12"
	requireOldAnswers(t, level12, fastitest.Start(t, "--data", filepath.Join(unpack(t, level12, "single.tar.gz"), "single"), "--cache", "16MiB"))
}
