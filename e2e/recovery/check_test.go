package recovery

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// runCheck runs fasti check on a data directory and returns what it printed.
func runCheck(t *testing.T, dir string) (string, error) {
	bin, err := fastitest.Binary()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, bin, "check", "--data", dir).CombinedOutput()
	return string(out), err
}

// contents hashes the files of a directory.
func contents(t *testing.T, dir string) map[string][32]byte {
	all := map[string][32]byte{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		all[path] = sha256.Sum256(b)
		return err
	}))
	return all
}

// TestCheck verifies a directory as kill -9 leaves it, which stays as it is, and finds a
// damaged file in it. A query that needs a damaged block gets XX001, others go on.
func TestCheck(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := filepath.Join(t.TempDir(), "data")
	s := fastitest.Start(t, "--data", dir)
	c := s.Connect(t)
	for _, sql := range []string{
		`CREATE TABLE cpu (ts timestamptz NOT NULL, host text, usage float8, PRIMARY KEY (ts, host)) WITH (partitions = 3)`,
		`CREATE INDEX ON cpu (lower(host), ts) WHERE usage > 50`,
		`INSERT INTO cpu SELECT '2026-01-01'::timestamptz + g * interval '1 minute', 'H' || g % 10, g % 100 FROM generate_series(1, 20000) g`,
		`CREATE TABLE jobs (id int PRIMARY KEY, due timestamptz, state text UNIQUE, note jsonb)`,
		`INSERT INTO jobs SELECT g, now(), 's' || g, '{"a": [1, 2]}' FROM generate_series(1, 3000) g`,
		`CREATE INDEX ON jobs (due DESC)`,
		`UPDATE jobs SET due = NULL WHERE id % 3 = 0`,
		`DELETE FROM jobs WHERE id % 5 = 0`,
		`DELETE FROM cpu WHERE host = 'H3'`,
		`VACUUM`,
		`UPDATE cpu SET usage = usage + 1 WHERE host = 'H4'`,
	} {
		_, err := c.Exec(t.Context(), sql)
		require.NoError(t, err, sql)
	}
	out, err := runCheck(t, dir)
	require.Error(t, err)
	require.Contains(t, out, "in use by another process")
	s.Kill()

	before := contents(t, dir)
	out, err = runCheck(t, dir)
	require.NoError(t, err, out)
	require.Contains(t, out, "table public.cpu: 18000 rows, 1 indexes")
	require.Contains(t, out, "nothing is damaged")
	require.Equal(t, before, contents(t, dir))

	s = fastitest.Start(t, "--data", dir)
	c = s.Connect(t)
	bodies := make([]byte, 128)
	_, _ = rand.NewChaCha8([32]byte{}).Read(bodies)
	// A node cannot start if a block with a group's own state is corrupt, and that state can share
	// the first or last block of a table. So each row that will be damaged is written in the middle
	// of many blocks of its own table.
	for _, sql := range []string{
		`CREATE TABLE sealed (ts timestamp, body bytea)`,
		fmt.Sprintf(`INSERT INTO sealed SELECT '2026-01-01', CASE g WHEN 25000 THEN '\x%x' ELSE md5(g::text)::bytea END FROM generate_series(1, 50000) g`, bodies[64:]),
		`VACUUM FULL sealed`,
		`CREATE TABLE notes (id int PRIMARY KEY, body bytea, pad text)`,
		`INSERT INTO notes SELECT g, '', repeat(md5(g::text), 4) FROM generate_series(1, 5000) g`,
		fmt.Sprintf(`UPDATE notes SET body = CASE id WHEN 2500 THEN '\x%x' ELSE body END`, bodies[:64]), // the old versions are yet to be removed
	} {
		_, err := c.Exec(t.Context(), sql)
		require.NoError(t, err, sql)
	}
	s.Stop(t) // brings all into tables
	name := damage(t, filepath.Join(dir, "data"), bodies[:64], 1)
	out, err = runCheck(t, dir)
	require.Error(t, err)
	require.Regexp(t, "DAMAGED: "+name+` is damaged in the block of \d+ bytes at \d+: .*checksum`, out)

	s = fastitest.Start(t, "--data", dir)
	c = s.Connect(t)
	fails := func(sql, table, file string) {
		_, err := c.Exec(t.Context(), sql)
		var e *pgconn.PgError
		require.ErrorAs(t, err, &e, sql)
		require.Equal(t, "XX001", e.Code, e.Message)
		require.Equal(t, fmt.Sprintf("data of table %q is damaged", table), e.Message)
		require.Regexp(t, `^shard[-\d:. ]*, partition \d, sequence 0: `+file+` is damaged in the block of \d+ bytes at \d+: `, e.Detail)
	}
	for _, sql := range []string{`SELECT sum(length(body)) FROM notes`, `SELECT * FROM notes WHERE id = 2500`, `UPDATE notes SET id = id + 10000`} {
		fails(sql, "notes", name)
	}
	require.Contains(t, health(t, s), name+" is damaged")
	require.EqualValues(t, 18000, count(t, c, `SELECT count(usage) FROM cpu`))
	for _, sql := range []string{`INSERT INTO notes VALUES (0, '')`, `VACUUM jobs`} {
		_, err = c.Exec(t.Context(), sql)
		require.NoError(t, err, sql)
	}

	s.Stop(t)
	// If the row's part has not been released yet, the file has the row twice.
	name = damage(t, filepath.Join(dir, "data"), bodies[64:], -1)
	c = fastitest.Start(t, "--data", dir).Connect(t)
	fails(`SELECT sum(length(body)) FROM sealed`, "sealed", name)
}

// damage changes two bits in the first n places where a table file in dir has content, or in all of them if n is -1.
// It returns the name of the last such file.
func damage(t *testing.T, dir string, content []byte, n int) (name string) {
	damaged := bytes.Clone(content)
	damaged[0] ^= 3 // a read would correct a single bit
	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	require.NoError(t, err)
	for _, path := range tables {
		b, err := os.ReadFile(path)
		require.NoError(t, err)
		if bytes.Contains(b, content) {
			name = path
			require.NoError(t, os.WriteFile(path, bytes.Replace(b, content, damaged, n), 0o600))
		}
	}
	require.NotEmpty(t, name)
	return name
}

// The storage that a rewrite has replaced stays for the table's history. fasti check must not take it for damage.
func TestCheckAfterRewrite(t *testing.T) {
	gotest.Slow(t)
	dir := t.TempDir()
	s := fastitest.Start(t, "--data", dir)
	c := s.Connect(t)
	for _, sql := range []string{
		"CREATE TABLE t (id int PRIMARY KEY) WITH (gc_ttl = '1 hour')", "INSERT INTO t VALUES (1), (2)", "ALTER TABLE t SET (partitions = 2)",
	} {
		_, err := c.Exec(t.Context(), sql)
		require.NoError(t, err, sql)
	}
	s.Stop(t)
	out, err := fastitest.Run(t, "check", "--data", dir)
	require.NoError(t, err, out)
}
