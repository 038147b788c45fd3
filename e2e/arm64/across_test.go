package arm64

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// programs returns the commands that run the server on each architecture.
func programs(t *testing.T) (amd64, arm64 string) {
	t.Helper()
	arm64Binary(t)
	if runtime.GOARCH != "amd64" {
		t.Skip("needs an amd64 host")
	}
	amd64, err := fastitest.Binary()
	require.NoError(t, err)
	arm64, err = filepath.Abs("fasti.sh")
	require.NoError(t, err)
	require.Contains(t, command(t, amd64, "version"), "/amd64")
	require.Contains(t, command(t, arm64, "version"), "/arm64")
	return amd64, arm64
}

func command(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

func startNode(t *testing.T, program string) *fastitest.ClusterNode {
	t.Helper()
	return (&fastitest.Cluster{Program: program}).Add(t, fastitest.NodeSpec{})
}

// query returns a statement's rows, one to a line. It repeats a statement that a change of leader has failed.
func query(t *testing.T, c *pgx.Conn, sql string) (rows string, err error) {
	for began := time.Now(); ; fastitest.PollPause(began) {
		result := c.PgConn().ExecParams(t.Context(), sql, nil, nil, nil, nil).Read()
		failure, ok := errors.AsType[*pgconn.PgError](result.Err)
		if ok && failure.Code == "40001" && time.Since(began) < fastitest.AwaitLimit {
			continue
		}
		var text strings.Builder
		for _, row := range result.Rows {
			fmt.Fprintf(&text, "%s\n", row)
		}
		return fmt.Sprint(text.String(), result.CommandTag), result.Err
	}
}

// An answer is a statement with its rows or its error.
type answer struct{ sql, outcome string }

// run runs a file that has one statement on each line. Those that begin with "!" must fail, and only those.
func run(t *testing.T, c *pgx.Conn, file string) (answers []answer) {
	t.Helper()
	script, err := os.ReadFile(filepath.Join("testdata", file))
	require.NoError(t, err)
	for line := range strings.Lines(string(script)) {
		if line == "\n" || strings.HasPrefix(line, "--") {
			continue
		}
		sql, mustFail := strings.CutPrefix(line, "!")
		outcome, err := query(t, c, sql)
		if mustFail != (err != nil) {
			t.Errorf("%s: unexpected outcome %v of %s", file, err, line)
		}
		if err != nil {
			outcome = err.Error()
		}
		answers = append(answers, answer{sql, outcome})
	}
	return answers
}

// compare runs a file, and reports each statement whose answer is not the wanted one.
func compare(t *testing.T, want []answer, c *pgx.Conn, file string) {
	t.Helper()
	for i, got := range run(t, c, file) {
		if got != want[i] {
			t.Errorf("%s: %swant %.600s\ngot  %.600s", file, got.sql, want[i].outcome, got.outcome)
		}
	}
}

// Data that one architecture has written is read and changed by the other. Every answer must equal, to
// the last digit, that of a single node that has only run on amd64.
func TestAcrossArchitectures(t *testing.T) {
	amd64, arm64 := programs(t)
	reference := startNode(t, amd64).Connect(t)
	loaded := run(t, reference, "load.sql")
	placed := run(t, reference, "placement.sql")
	before := run(t, reference, "queries.sql")
	changed := run(t, reference, "change.sql")
	after := run(t, reference, "queries.sql")
	require.False(t, t.Failed())

	load := func(t *testing.T, c *pgx.Conn) {
		compare(t, loaded, c, "load.sql")
		compare(t, placed, c, "placement.sql")
	}
	readAndChange := func(t *testing.T, c *pgx.Conn) {
		compare(t, before, c, "queries.sql")
		compare(t, changed, c, "change.sql")
		compare(t, after, c, "queries.sql")
	}

	for _, way := range []struct{ name, from, to string }{{"to arm64", amd64, arm64}, {"to amd64", arm64, amd64}} {
		t.Run(way.name, func(t *testing.T) {
			n, backup := startNode(t, way.from), t.TempDir()
			load(t, n.Connect(t))
			command(t, way.from, "backup", "--dsn", n.DSN(), "--to", backup)
			n.Kill() // so that the other architecture replays the log

			t.Run("directory", func(t *testing.T) {
				n.Program = way.to
				n.Restart(t)
				readAndChange(t, n.Connect(t))
				n.Stop(t)
				// The check computes each row's key, shard and index entries again.
				command(t, amd64, "check", "--data", n.Dir)
				command(t, arm64, "check", "--data", n.Dir)
			})
			t.Run("backup", func(t *testing.T) {
				restored := startNode(t, way.to)
				command(t, way.to, "restore", "--dsn", restored.DSN(), "--from", backup)
				readAndChange(t, restored.Connect(t))
			})
		})
	}

	t.Run("cluster", func(t *testing.T) {
		cluster := new(fastitest.Cluster)
		for _, cluster.Program = range []string{amd64, arm64, amd64} {
			cluster.Add(t, fastitest.NodeSpec{})
		}
		cluster.Await(t)
		fastitest.AwaitLeaders(t, cluster.DSN(), len(cluster.Nodes))
		onAMD64, onARM64 := cluster.Nodes[0].Connect(t), cluster.Nodes[1].Connect(t)
		load(t, onARM64)

		// Each architecture must run a part of the other's plans.
		for c, other := range map[*pgx.Conn]string{onAMD64: "Node 2", onARM64: "Node [13]"} {
			plan, err := query(t, c, "EXPLAIN ANALYZE SELECT host, sum(x) FROM readings GROUP BY 1")
			require.NoError(t, err)
			require.Regexp(t, other+": rows=[1-9]", plan)
		}
		compare(t, before, onARM64, "queries.sql")
		readAndChange(t, onAMD64)

		// The arm64 node is now needed for every majority, and returns rows that amd64 has changed.
		cluster.Nodes[2].Kill()
		fastitest.AwaitValue(t, cluster.Nodes[1].DSN(), "SELECT bool_and(coalesce(leader, 3) <> 3)::text FROM fasti.groups", "true")
		_, err := query(t, onARM64, "SET fasti.pushdown = off")
		require.NoError(t, err)
		compare(t, after, onARM64, "queries.sql")
	})
}
