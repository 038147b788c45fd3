package node

import (
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/config"
)

// A setting that an earlier release has stored and ignored keeps its role out, until a superuser removes it.
func TestRefusedStoredSetting(t *testing.T) {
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
	require.NoError(t, run("fasti", "CREATE USER ada; CREATE USER root SUPERUSER"))
	change, stored := n.catalog.Begin(), &schema.Change{At: schema.ByVersions}
	for _, name := range []string{"ada", "root"} {
		role := change.View().Object(schema.RoleObject, "", name).Clone()
		role.Role.Settings, stored.Objects = []string{"array_nulls=off"}, append(stored.Objects, role)
	}
	_, err = change.Apply(t.Context(), stored)
	require.NoError(t, err)
	_, err = change.Commit(t.Context(), catalog.Rows{})
	require.NoError(t, err)

	require.ErrorContains(t, run("ada", "SELECT 1"), "array_nulls can only be on")
	require.NoError(t, run("root", "ALTER ROLE ada RESET array_nulls"))
	require.Equal(t, []string{"array_nulls can only be on"}, warnings)
	require.NoError(t, run("ada", "SELECT 1"))
}
