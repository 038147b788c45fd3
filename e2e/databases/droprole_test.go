package databases

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// DROP ROLE looks at every kind of object in other databases, also outside the schema public.
func TestDropRoleBesideSchemasOfOtherDatabases(t *testing.T) {
	fastitest.Parallel(t)
	s, admin, _, _ := startWithUsers(t)
	admin.run("CREATE ROLE unused", "CREATE DATABASE depot")
	connect(t, s, "fasti", "depot").run("CREATE SCHEMA stock", "CREATE TYPE stock.size AS ENUM ('s')",
		"CREATE TABLE stock.items (id serial, size stock.size)", "CREATE VIEW stock.v AS TABLE stock.items",
		"CREATE FUNCTION stock.f(stock.size, stock.items) RETURNS int RETURN 1", "CREATE TEMP TABLE scratch (a int)",
		"CREATE POLICY p ON stock.items TO ada USING (true)", "ALTER DEFAULT PRIVILEGES IN SCHEMA stock GRANT SELECT ON TABLES TO ada")
	require.Equal(t, "0", admin.run("DROP ROLE unused", "SELECT count(*) FROM pg_roles WHERE rolname = 'unused'"))
}
