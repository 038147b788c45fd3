package node

import (
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/config"
)

// Values that an earlier release has stored, and that SET now refuses, keep their meaning and lock nobody out.
func TestStoredSettingsKeepTheirMeaning(t *testing.T) {
	c := config.Default()
	c.Data, c.SQL, c.HTTP, c.RPC, c.Cache = t.TempDir(), "127.0.0.1:0", "", "127.0.0.1:0", 32<<20
	n, err := Start(t.Context(), Options{Config: c})
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Close(t.Context())) }()
	var warnings []string
	run := func(user, sql string) error {
		login, err := pgconn.ParseConfig(n.DSN())
		require.NoError(t, err)
		login.User, login.OnNotice = user, func(_ *pgconn.PgConn, w *pgconn.Notice) { warnings = append(warnings, w.Message) }
		conn, err := pgconn.ConnectConfig(t.Context(), login)
		if err != nil {
			return err
		}
		defer func() { require.NoError(t, conn.Close(t.Context())) }()
		return conn.Exec(t.Context(), sql).Close()
	}
	require.NoError(t, run("fasti", `CREATE USER ada; CREATE USER root SUPERUSER;
		CREATE FUNCTION history() RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN current_setting('fasti.default_gc_ttl'); END $$`))
	change, stored := n.catalog.Begin(), &schema.Change{At: schema.ByVersions}
	for _, name := range []string{"ada", "root"} {
		role := change.View().Object(schema.RoleObject, "", name).Clone()
		role.Role.Settings, stored.Objects = []string{"array_nulls=off", "fasti.keep_dropped=30m", "deadlock_timeout=0"}, append(stored.Objects, role)
	}
	function := change.View().Objects(schema.FunctionObject)[0].Clone()
	function.Function.Settings, stored.Objects = []string{"transform_null_equals=on", "fasti.default_gc_ttl=600"}, append(stored.Objects, function)
	_, err = change.Apply(t.Context(), stored)
	require.NoError(t, err)
	_, err = change.Commit(t.Context(), catalog.Rows{})
	require.NoError(t, err)

	for _, user := range []string{"ada", "root"} {
		warnings = nil
		require.NoError(t, run(user, `DO $$ BEGIN
			ASSERT current_setting('fasti.keep_dropped') = '30min';
			ASSERT history() = '10min';
			ASSERT (SELECT 'fasti.keep_dropped=30min' = ANY (rolconfig) FROM pg_roles WHERE rolname = current_user);
			ASSERT (SELECT 'fasti.default_gc_ttl=10min' = ANY (proconfig) FROM pg_proc WHERE proname = 'history');
		END $$`))
		require.Len(t, warnings, 3)
		require.Equal(t, "array_nulls can only be on", warnings[0])
	}
	require.ErrorContains(t, run("root", "ALTER ROLE ada SET fasti.keep_dropped = '30m'"), "invalid value")
}
