package logictest

import (
	"context"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

var recordFlag = flag.Bool("record", false, "write the results of PostgreSQL 15 into the files")

var filesFlag = flag.String("files", "*", "pattern of the names of the files to run or to record, without .slt")

func files(t *testing.T) []string {
	list, err := filepath.Glob("testdata/" + *filesFlag + ".slt")
	require.NoError(t, err)
	require.NotEmpty(t, list)
	return list
}

// configurations are the ways in which every file is run, by name: start-up
// parameters of the connection.
var configurations = map[string]map[string]string{
	"default": {},
	"batch=3": {"fasti.batch_rows": "3"}, // every operator meets the borders of batches
	"spill":   {"fasti.spill": "on"},     // nothing stays in memory that need not
}

// TestFiles runs every file on a fresh Fasti in every configuration and compares
// each outcome with the recorded one.
func TestFiles(t *testing.T) {
	total := 0
	var shared *fastitest.Suite
	if fastitest.SuiteNodes() > 0 {
		// A cluster takes too long to start for each file, so the files share one, as in TestRecord.
		shared = fastitest.StartSuite(t)
	}
	for _, file := range files(t) {
		name := strings.TrimSuffix(filepath.Base(file), ".slt")
		for configuration, parameters := range configurations {
			if testing.Short() && configuration != "default" {
				continue // they would triple the time of make test-short
			}
			t.Run(name+"/"+configuration, func(t *testing.T) { total += runFile(t, shared, file, parameters) })
		}
	}
	t.Logf("%d records", total)
}

// clean removes the schemas and roles that an earlier file has left.
func clean(t *testing.T, c *pgconn.PgConn) {
	exec := func(sql string) []*pgconn.Result {
		results, err := c.Exec(t.Context(), sql).ReadAll()
		require.NoError(t, err, sql)
		return results
	}
	// One statement drops all schemas. Dropping one alone could cascade to a key column of a table in
	// another, which Fasti does not support.
	for _, row := range exec(`SELECT 'DROP SCHEMA ' || string_agg(quote_ident(nspname), ', ') || ' CASCADE' FROM pg_namespace
		WHERE nspname !~ '^(pg_|fasti$|information_schema$|_?timescaledb)' HAVING count(*) > 0`)[0].Rows {
		exec(string(row[0]))
	}
	for _, row := range exec(`SELECT format('DROP OWNED BY %1$I; DROP ROLE %1$I', rolname) FROM pg_roles WHERE rolname !~ '^(pg_|fasti$|postgres$)'`)[0].Rows {
		exec(string(row[0]))
	}
	exec("CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO PUBLIC")
}

// firstIDs matches the ids that the first tables of a database get.
var firstIDs = regexp.MustCompile(`(?m)^\(?16[34]\d\d\b`)

// globalDefaults matches changes of default privileges, which may apply to all schemas and so outlast clean.
var globalDefaults = regexp.MustCompile(`(?m)^ALTER DEFAULT PRIVILEGES\b`)

// runFile returns how many records it ran. It uses the running servers, unless they are nil or the file
// expects the ids of a new database or would change the privileges of later files.
func runFile(t *testing.T, servers *fastitest.Suite, file string, parameters map[string]string) (total int) {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	records, err := parse(string(text))
	require.NoError(t, err)
	fresh := servers == nil || firstIDs.Match(text) || globalDefaults.Match(text)
	if fresh {
		servers = fastitest.StartSuite(t, "--memory")
	}
	dsn := servers.DSN()
	if !fresh {
		clean(t, connect(t, dsn, nil))
	}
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

// TestRecord writes what PostgreSQL 15 answers into the files; with -record only.
// -run TestRecord/NAME records one file.
func TestRecord(t *testing.T) {
	if !*recordFlag {
		t.Skip("writes files; run by make slt-record")
	}
	dsn := fastitest.StartPostgres(t)
	for _, file := range files(t) {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".slt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			records, err := parse(string(text))
			require.NoError(t, err, file)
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
}

// Rows are compared of every statement that returns some: one that is not said to
// return them is another outcome.
func TestRowsOfStatement(t *testing.T) {
	records, err := parse("statement ok\nSELECT 1 AS a\n\nstatement ok\nCREATE TABLE t (a int)\n")
	require.NoError(t, err)
	c := connect(t, fastitest.Start(t, "--memory").DSN(), nil)
	for i, want := range []string{"int4\n----\n1", "ok"} {
		got, err := run(t.Context(), c, &records[i])
		require.NoError(t, err)
		require.Equal(t, want, got.String())
		require.Equal(t, want == "ok", records[i].expect.same(got))
	}
}
