package logictest

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// needsNewServer matches the files that cannot use the shared servers: those that say so, and those that
// expect the IDs of a database's first tables.
var needsNewServer = regexp.MustCompile(`(?m)^# needs a new server\b|^\(?16[34]\d\d\b`)

// sharedServers are the servers on which one file runs after another.
type sharedServers struct {
	// owner is the test at whose end the servers stop.
	owner *testing.T
	suite *fastitest.Suite
	// initial is the result of leftovers when the servers were new.
	initial []string
}

// take returns the connection string of a database that holds nothing of earlier files. It replaces the
// servers if a file has left something that reuse cannot remove.
func (s *sharedServers) take(t *testing.T) string {
	if s.suite != nil {
		dsn := s.suite.DSN()
		err := s.reuse(t.Context(), connect(t, dsn, nil))
		if err == nil {
			return dsn
		}
		t.Logf("replacing the shared servers: %v", err)
		s.suite.Kill()
	}
	s.suite = fastitest.StartSuite(outliving{t, s.owner}, "--in-memory")
	dsn := s.suite.DSN()
	var err error
	s.initial, err = column(t.Context(), connect(t, dsn, nil), leftovers)
	require.NoError(t, err)
	return dsn
}

// outliving is a subtest whose servers and files last until its parent ends.
type outliving struct {
	testing.TB
	parent testing.TB
}

func (o outliving) Cleanup(f func()) { o.parent.Cleanup(f) }
func (o outliving) TempDir() string  { return o.parent.TempDir() }
func (o outliving) Failed() bool     { return o.parent.Failed() }

// leftovers lists what a file can create or change outside its schemas.
const leftovers = `SELECT concat_ws(' ', 'database', datname, datdba, datacl, datconnlimit, datallowconn, shobj_description(oid, 'pg_database')) FROM pg_database
	UNION ALL SELECT concat_ws(' ', 'role', r) FROM pg_roles r
	UNION ALL SELECT concat_ws(' ', 'member', roleid, member) FROM pg_auth_members
	UNION ALL SELECT concat_ws(' ', 'setting', setconfig) FROM pg_db_role_setting
	UNION ALL SELECT concat_ws(' ', 'default', defaclacl) FROM pg_default_acl
	UNION ALL SELECT concat_ws(' ', 'extension', extname) FROM pg_extension
	UNION ALL SELECT concat_ws(' ', 'function', proname, proacl) FROM pg_proc WHERE proacl IS NOT NULL
	UNION ALL SELECT concat_ws(' ', 'relation', relname) FROM pg_class WHERE relpersistence = 't'
	UNION ALL SELECT concat_ws(' ', 'schema', nspname, nspowner, nspacl) FROM pg_namespace
	ORDER BY 1`

// cleaning has the queries that return the statements which remove what a file has left. One statement
// drops all schemas, because dropping one alone could cascade to a key column of a table in another,
// which Fasti does not support.
var cleaning = []string{
	`SELECT 'SET fasti.keep_dropped = 0'`,
	`SELECT 'DROP TABLE ' || string_agg(name, ', ') FROM fasti.kept_tables HAVING count(*) > 0`,
	`SELECT 'DROP SCHEMA ' || string_agg(quote_ident(nspname), ', ') || ' CASCADE' FROM pg_namespace
		WHERE nspname !~ '^(pg_|fasti$|information_schema$|_?timescaledb)' HAVING count(*) > 0`,
	`SELECT format('DROP OWNED BY %1$I; DROP ROLE %1$I', rolname) FROM pg_roles WHERE rolname !~ '^(pg_|fasti$|postgres$)'`,
	`SELECT $$CREATE SCHEMA public AUTHORIZATION pg_database_owner; GRANT USAGE ON SCHEMA public TO PUBLIC;
		COMMENT ON SCHEMA public IS 'standard public schema'$$`,
}

// reuse removes the schemas and roles of earlier files, and fails unless the database is then like a new one.
func (s *sharedServers) reuse(ctx context.Context, c *pgconn.PgConn) error {
	if err := awaitAlone(ctx, c); err != nil {
		return err
	}
	for _, query := range cleaning {
		statements, err := column(ctx, c, query)
		if err != nil {
			return err
		}
		for _, sql := range statements {
			if err := c.Exec(ctx, sql).Close(); err != nil {
				return fmt.Errorf("%s: %w", sql, err)
			}
		}
	}
	left, err := column(ctx, c, leftovers)
	if err == nil && !slices.Equal(left, s.initial) {
		added := slices.DeleteFunc(left, func(item string) bool { return slices.Contains(s.initial, item) })
		err = fmt.Errorf("an earlier file has removed something, or left %q", added)
	}
	return err
}

// awaitAlone waits until the sessions of earlier files have ended. The server releases their locks and
// temporary tables only after their clients have gone.
func awaitAlone(ctx context.Context, c *pgconn.PgConn) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for ; ; time.Sleep(time.Millisecond) {
		others, err := column(ctx, c, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()")
		if err != nil || len(others) == 0 {
			return err
		}
	}
}

// column returns the first column of a query's result.
func column(ctx context.Context, c *pgconn.PgConn, query string) (values []string, err error) {
	result := c.ExecParams(ctx, query, nil, nil, nil, nil).Read()
	for _, row := range result.Rows {
		values = append(values, string(row[0]))
	}
	return values, result.Err
}
