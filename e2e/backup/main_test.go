package backup

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

func TestMain(m *testing.M) { fastitest.Main(m) }

func startNode(t *testing.T, args ...string) (dsn string) {
	return fastitest.Start(t, append(args, "--in-memory")...).DSN()
}

// psql runs statements, and returns their rows as psql -At prints them. Only backslash commands need
// the real psql, so that most tests run without it.
func psql(t *testing.T, dsn string, statements ...string) string {
	t.Helper()
	if !slices.ContainsFunc(statements, func(s string) bool { return strings.HasPrefix(s, `\`) }) {
		return runStatements(t, dsn, statements)
	}
	args := []string{"-XqAt", "-v", "ON_ERROR_STOP=1", dsn}
	for _, s := range statements {
		args = append(args, "-c", s)
	}
	var stderr strings.Builder
	cmd := fastitest.Command(t, "psql", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, stderr.String())
	return strings.TrimSpace(string(out))
}

func runStatements(t *testing.T, dsn string, statements []string) string {
	t.Helper()
	conn, err := pgconn.Connect(t.Context(), dsn)
	require.NoError(t, err)
	defer func() { _ = conn.Close(t.Context()) }()
	var lines []string
	for _, sql := range statements {
		results, err := conn.Exec(t.Context(), sql).ReadAll()
		require.NoError(t, err, "%.200s", sql)
		for _, result := range results {
			for _, row := range result.Rows {
				lines = append(lines, string(bytes.Join(row, []byte("|"))))
			}
		}
	}
	return strings.TrimSpace(strings.Join(lines, "\n"))
}

// succeeds runs a command of fasti, and returns its output.
func succeeds(t *testing.T, args ...string) string {
	t.Helper()
	out, err := fastitest.Run(t, args...)
	require.NoError(t, err, out)
	return out
}

// fails runs a command of fasti that must fail with a message.
func fails(t *testing.T, message string, args ...string) {
	t.Helper()
	out, err := fastitest.Run(t, args...)
	require.Error(t, err, out)
	require.Contains(t, out, message)
}

var wrote = regexp.MustCompile(`wrote backup (\S+): .*; read (\d+) row`)

// backUp returns the ID of a new backup, and how many rows it has read from the server.
func backUp(t *testing.T, dsn, place string, args ...string) (id, read string) {
	t.Helper()
	out := succeeds(t, append([]string{"backup", "--dsn", dsn, "--to", place}, args...)...)
	m := wrote.FindStringSubmatch(out)
	require.NotNil(t, m, out)
	return m[1], m[2]
}

func restoreArgs(dsn, place string, args ...string) []string {
	return append([]string{"restore", "--dsn", dsn, "--from", place}, args...)
}

// contents returns the sorted lines of pg_dump, and of queries for what a dump of everything.sql
// leaves out.
func contents(t *testing.T, dsn string) []string {
	t.Helper()
	dump, err := fastitest.Command(t, "pg_dump", dsn).CombinedOutput()
	require.NoError(t, err, "%s", dump)
	more := psql(t, dsn, "TABLE spending", "TABLE peak", "TABLE hourly", "TABLE daily", "TABLE shop.customers", "SHOW timezone",
		"SELECT rolname, rolsuper, rolcanlogin, rolconnlimit, rolconfig FROM pg_roles",
		"SELECT roleid::regrole, member::regrole FROM pg_auth_members",
		"SELECT proc_name, schedule_interval, max_retries, config - 'hypertable_id' - 'mat_hypertable_id' FROM timescaledb_information.jobs",
		"SELECT matviewname, ispopulated FROM pg_matviews")
	lines := slices.DeleteFunc(strings.Split(string(dump)+more, "\n"), func(line string) bool {
		return strings.HasPrefix(line, "--") || strings.Contains(line, "restrict ") // a random key
	})
	slices.Sort(lines)
	return lines
}

const countTables = "SELECT count(*) FROM fasti.tables"
