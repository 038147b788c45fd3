package histories

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// This file checks what no answer to a query shows: the stored index entries, and the announcements of due rows.

var checksEach = flag.Bool("check-each", false, "run fasti check after each DDL statement on a table, and not only after each history")

var changesTables = regexp.MustCompile(`(CREATE|ALTER|DROP) (UNIQUE )?(TABLE|INDEX|MATERIALIZED)|TRUNCATE|REINDEX|REFRESH|CASCADE|COMMIT`)

// checkStored runs fasti check on a copy of a running node's directory, and returns what it has found.
func checkStored(t *testing.T, node *fastitest.ClusterNode) (problem string) {
	copied := t.TempDir()
	defer func() { require.NoError(t, os.RemoveAll(copied)) }()
	copyFrozen(t, node, copied)
	if out, err := fastitest.Run(t, "check", "--data", copied); err != nil || strings.Contains(out, "not verified") {
		return "fasti check: " + out
	}
	return ""
}

// copyFrozen copies the directory of a node as a crash would leave it.
func copyFrozen(t *testing.T, node *fastitest.ClusterNode, to string) {
	require.NoError(t, node.Signal(syscall.SIGSTOP))
	defer func() { require.NoError(t, node.Signal(syscall.SIGCONT)) }()
	var status syscall.WaitStatus
	_, err := syscall.Wait4(node.PID(), &status, syscall.WUNTRACED, nil) // it returns when all threads have stopped
	require.NoError(t, err)
	require.NoError(t, fs.WalkDir(os.DirFS(node.Dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == "BALLAST" || strings.HasSuffix(name, ".tmp"): // these only reserve space
			return err
		case entry.IsDir():
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		}
		data, err := os.ReadFile(filepath.Join(node.Dir, name))
		return errors.Join(err, os.WriteFile(filepath.Join(to, name), data, 0o600))
	}))
}

// checkAnnounced listens in a new session until a table's channel has carried all the wanted payloads. It
// returns a problem if one is missing, or if another one comes.
func checkAnnounced(t *testing.T, dsn, database, table string, wanted []string) (problem string) {
	config, err := pgx.ParseConfig(dsn)
	require.NoError(t, err)
	config.Database = database
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	conn, err := pgx.ConnectConfig(ctx, config)
	require.NoError(t, err)
	defer func() { _ = conn.Close(t.Context()) }()
	_, err = conn.Exec(ctx, "LISTEN "+pgx.Identifier{table + "_due"}.Sanitize())
	require.NoError(t, err)
	for missing := slices.Clone(wanted); len(missing) > 0; {
		n, err := conn.WaitForNotification(ctx)
		if err != nil || !slices.Contains(wanted, n.Payload) {
			return fmt.Sprintf("LISTEN on %s lacks %q, and got %v (%v)", table, missing, n, err)
		}
		missing = slices.DeleteFunc(missing, func(payload string) bool { return payload == n.Payload })
	}
	return ""
}

// checkAfterDDL requires that each queue with due rows in PostgreSQL is announced.
func (h *history) checkAfterDDL() {
	superuser := connect(h.t, h.nodes[0], h.database)
	defer func() { _ = superuser.Close(h.ctx) }()
	queues := superuser.ExecParams(h.ctx, `SELECT table_name, format('SELECT FROM %I.%I WHERE %I <= now() LIMIT 1', table_schema, table_name, due_column)
		FROM fasti.tables WHERE due_column IS NOT NULL AND starts_with(table_schema, $1)`, [][]byte{[]byte(h.prefix)}, nil, nil, nil).Read()
	require.NoError(h.t, queues.Err)
	for _, queue := range queues.Rows {
		oracle := connect(h.t, h.oracle, h.database)
		due := ask(h.ctx, oracle, string(queue[1]))
		require.NoError(h.t, oracle.Close(h.ctx))
		require.Empty(h.t, due.message)
		if slices.Contains(due.lines, "SELECT 1") {
			h.failure += checkAnnounced(h.t, h.nodes[0], h.database, string(queue[0]), []string{""})
		}
	}
	if *checksEach && h.alone != nil {
		h.failure += checkStored(h.t, h.alone)
	}
}
