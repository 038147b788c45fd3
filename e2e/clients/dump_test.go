package clients

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// options are Fasti's of a table, which PostgreSQL does not know.
const options = `
CREATE TABLE sliced (at timestamptz NOT NULL, host text NOT NULL, v int, PRIMARY KEY (at, host))
WITH (slice = '2 hours', partitions = 4, partition_by = 'host', retention = '90 days');
CREATE TABLE ordered (at int8 NOT NULL, host text) WITH (time_column = at, time_unit = s, order_by = 'host, at');
CREATE TABLE monthly (at timestamptz NOT NULL) WITH (retention = '1 year 1 month 2 days');
CREATE TABLE keyed (id int8 PRIMARY KEY, at timestamptz) WITH (partitions = 64);
INSERT INTO keyed VALUES (1, now());
`

// TestDump has pg_dump dump a node, and psql restore it in another one, in PostgreSQL, and
// what PostgreSQL then dumps again in Fasti.
func TestDump(t *testing.T) {
	start := func() string {
		dsn := fastitest.Start(t, "--memory").DSN()
		restore(t, dsn, "CREATE ROLE reader")
		return dsn
	}
	first := start()
	printed(t, "", "psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", "-f", "testdata/dump.sql", first)
	plain := dump(t, first)
	restore(t, first, options)
	whole := dump(t, first)

	second := start()
	restore(t, second, whole)
	require.Equal(t, lines(whole), lines(dump(t, second)))

	postgres := fastitest.StartPostgres(t)
	restore(t, postgres, "CREATE ROLE reader; CREATE ROLE fasti SUPERUSER;"+plain)
	third := start()
	restore(t, third, dump(t, postgres))
	for _, query := range []string{
		"people ORDER BY id", "pets ORDER BY id", "app.metrics ORDER BY ts", "app.v2", "app.v4 ORDER BY one", "app.c",
		"app.z_hosts ORDER BY host", "app.a_total", "(SELECT matviewname, hasindexes, ispopulated FROM pg_matviews) m ORDER BY 1",
	} {
		require.Equal(t, printed(t, "", "psql", "-X", "-c", "SELECT * FROM "+query, first), printed(t, "", "psql", "-X", "-c", "SELECT * FROM "+query, third), query)
	}
}

func dump(t *testing.T, dsn string) string { return printed(t, "", "pg_dump", dsn) }

func restore(t *testing.T, dsn, script string) {
	printed(t, script, "psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", dsn)
}

// printed returns what a program prints, which must end well.
func printed(t *testing.T, input, name string, args ...string) string {
	cmd := exec.Command(name, args...)
	var stdout, stderr strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &stdout, &stderr
	require.NoError(t, cmd.Run(), "%s: %s", name, &stderr)
	return stdout.String()
}

// lines returns those of a dump in a fixed order: rows have none. Newer versions of pg_dump
// put a random word around a dump.
func lines(dump string) []string {
	all := strings.Split(regexp.MustCompile(`(?m)^\\(un)?restrict .*$`).ReplaceAllString(dump, ""), "\n")
	slices.Sort(all)
	return all
}
