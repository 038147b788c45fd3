package logictest

import (
	"context"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var recordFlag = flag.Bool("record", false, "write the results of PostgreSQL 18 into the files")

var filesFlag = flag.String("files", "*", "pattern of the names of the files to run or to record, without .slt")

func files(t *testing.T) []string {
	list, err := filepath.Glob("testdata/" + *filesFlag + ".slt")
	require.NoError(t, err)
	require.NotEmpty(t, list)
	return list
}

// TestFiles runs every file and compares each outcome with the recorded one.
func TestFiles(t *testing.T) { runFiles(t, nil) }

// The outcomes stay the same when every operator meets the borders of batches.
func TestFilesInSmallBatches(t *testing.T) {
	gotest.Slow(t)
	runFiles(t, map[string]string{"fasti.batch_rows": "3"})
}

// The outcomes stay the same when nothing stays in memory that need not.
func TestFilesSpilling(t *testing.T) {
	gotest.Slow(t)
	runFiles(t, map[string]string{"fasti.spill": "on"})
}

// runFiles runs every file on a connection with the given start-up parameters.
// The files share servers, because starting one takes longer than most files do.
func runFiles(t *testing.T, parameters map[string]string) {
	total := 0
	shared := sharedServers{owner: t}
	for _, file := range files(t) {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		records, err := parse(string(text))
		require.NoError(t, err, file)
		name := strings.TrimSuffix(filepath.Base(file), ".slt")
		t.Run(name, func(t *testing.T) {
			var dsn string
			if needsNewServer.Match(text) {
				dsn = fastitest.StartSuite(t, "--in-memory").DSN()
			} else {
				dsn = shared.take(t)
			}
			total += runRecords(t, dsn, file, records, parameters)
		})
	}
	t.Logf("%d records", total)
}

// runRecords runs the records of a file in one session, and returns how many it ran.
func runRecords(t *testing.T, dsn, file string, records []record, parameters map[string]string) (total int) {
	c := connect(t, dsn, parameters)
	for i := range records {
		r := &records[i]
		if r.line == 0 || r.single && fastitest.SuiteNodes() > 0 || r.unspilled && parameters["fasti.spill"] == "on" {
			continue
		}
		total++
		got, err := run(t.Context(), c, r)
		require.NoError(t, err, "%s:%d: %s", file, r.line, r.sql)
		if !r.expect.same(got) {
			t.Errorf("%s:%d: %s\nwant %s\ngot  %s", file, r.line, r.sql, r.expect, got)
		}
	}
	return total
}

const dropRoles = `DO $$ DECLARE r regrole; BEGIN
	FOR r IN SELECT oid FROM pg_roles WHERE oid >= 16384 ORDER BY oid DESC LOOP EXECUTE format('DROP OWNED BY %s CASCADE; DROP ROLE %1$s', r); END LOOP;
END $$`

// TestRecord writes what PostgreSQL 18 answers into the files; with -record only.
// -run TestRecord/NAME records one file.
func TestRecord(t *testing.T) {
	if !*recordFlag {
		t.Skip("writes files; run by make slt-record")
	}
	dsn := fastitest.StartPostgres(t, "-c", "fsync=off")
	for _, file := range files(t) {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".slt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			records, err := parse(string(text))
			require.NoError(t, err, file)
			// A file must not see the schemas, default privileges and roles of earlier ones.
			admin := connect(t, dsn+" dbname=template1", nil)
			for _, sql := range []string{"DROP DATABASE postgres (FORCE)", "CREATE DATABASE postgres", dropRoles} {
				_, err = admin.Exec(t.Context(), sql).ReadAll()
				require.NoError(t, err, sql)
			}
			require.NoError(t, admin.Close(t.Context())) // CREATE DATABASE needs template1 unused
			c := connect(t, dsn, nil)
			_, err = c.Exec(t.Context(), "DROP SCHEMA public CASCADE; CREATE SCHEMA public").ReadAll()
			require.NoError(t, err)
			for i := range records {
				r := &records[i]
				if r.line == 0 || r.fastiOnly {
					continue
				}
				r.expect, err = run(t.Context(), c, r)
				require.NoError(t, err, "%s:%d", file, r.line)
			}
			require.NoError(t, os.WriteFile(file, []byte(format(records)), 0o644))
		})
	}
}

// TestFormat: format and parse are inverse on the files there are.
func TestFormat(t *testing.T) {
	for _, file := range files(t) {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		records, err := parse(string(text))
		require.NoError(t, err)
		require.Equal(t, string(text), format(records), file)
	}
}

func connect(t *testing.T, dsn string, parameters map[string]string) *pgconn.PgConn {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	config, err := pgconn.ParseConfig(dsn)
	require.NoError(t, err)
	config.RuntimeParams["timezone"] = "UTC"
	maps.Copy(config.RuntimeParams, parameters)
	c, err := pgconn.ConnectConfig(ctx, config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

// Recorded floats accept another last digit and nothing else.
func TestSame(t *testing.T) {
	o := outcome{types: []string{"float8", "text"}, rows: []string{"1.8547236990991407\t1"}}
	for row, want := range map[string]bool{
		"1.8547236990991405\t1": true, "1.85472369\t1": false, "1.8547236990991407\t1.0": false, "NULL\t1": false,
	} {
		require.Equal(t, want, o.same(outcome{types: o.types, rows: []string{row}}), row)
	}
	require.False(t, near("Infinity", "-Infinity"))
}

// Rows are compared of every statement that returns some: one that is not said to
// return them is another outcome.
func TestRowsOfStatement(t *testing.T) {
	records, err := parse("statement ok\nSELECT 1 AS a\n\nstatement ok\nCREATE TABLE t (a int)\n")
	require.NoError(t, err)
	c := connect(t, fastitest.Start(t, "--in-memory").DSN(), nil)
	for i, want := range []string{"int4\n----\n1", "ok"} {
		got, err := run(t.Context(), c, &records[i])
		require.NoError(t, err)
		require.Equal(t, want, got.String())
		require.Equal(t, want == "ok", records[i].expect.same(got))
	}
}
