package databases

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

func TestIsolation(t *testing.T) {
	fastitest.Parallel(t)
	s := fastitest.Start(t, "--in-memory")
	a := connect(t, s, "fasti", "fasti")
	a.run("CREATE DATABASE other")
	b := connect(t, s, "fasti", "other")
	for name, c := range map[string]client{"a": a, "b": b} {
		c.run("CREATE SCHEMA s", "CREATE TYPE s.e AS ENUM ('"+name+"')", "CREATE TABLE p (id serial PRIMARY KEY, e s.e)",
			"CREATE TABLE c (p int REFERENCES p ON DELETE CASCADE)", "CREATE INDEX i ON p ((e = '"+name+"'))", "CREATE VIEW v AS TABLE p",
			"CREATE TEMP TABLE tmp (a int)", "INSERT INTO p (e) VALUES ('"+name+"')", "INSERT INTO c VALUES (1)")
	}
	require.Equal(t, "1 a", a.run("TABLE v"))
	require.Equal(t, "1 b other", b.run("SELECT *, current_database() FROM other.public.v"))
	require.Equal(t, "0", b.run("DELETE FROM p", "SELECT count(*) FROM c"))
	require.Equal(t, "1", a.run("SELECT count(*) FROM c"))
	b.fails("0A000", "TABLE fasti.public.p")
	require.Equal(t, "c p tmp", b.run("SELECT table_name FROM fasti.tables ORDER BY 1"))

	// Not even an OID leads into another database.
	sequence := a.run("SELECT 'p_id_seq'::regclass::oid")
	require.Equal(t, "0", b.run("SELECT count(*) FROM pg_class WHERE oid = "+sequence))
	_, err := b.Exec(t.Context(), "SELECT nextval("+sequence+")")
	require.Error(t, err)

	require.Equal(t, "t", a.run("SELECT pg_try_advisory_lock(1)"))
	require.Equal(t, "t", b.run("SELECT pg_try_advisory_lock(1)"))
	b2 := connect(t, s, "fasti", "other")
	require.Equal(t, "f", b2.run("SELECT pg_try_advisory_lock(1)"))
	require.Equal(t, "fasti other", a.run("SELECT datname FROM pg_locks JOIN pg_database d ON d.oid = database WHERE locktype = 'advisory' ORDER BY 1"))
	require.Equal(t, "fasti 1 0 other 2 2", a.run("SELECT datname, numbackends, tup_deleted FROM pg_stat_database WHERE sessions > 0 ORDER BY 1"))
	require.Equal(t, "other", a.run("SELECT datname FROM pg_stat_statements JOIN pg_database d ON d.oid = dbid WHERE query = 'DELETE FROM p'"))

	require.Equal(t, "news", b.run("LISTEN news", "SELECT pg_listening_channels()"))
	a.run("NOTIFY news, 'wrong'")
	b2.run("NOTIFY news, 'right'")
	n, err := b.WaitForNotification(t.Context())
	require.NoError(t, err)
	require.Equal(t, "news right", n.Channel+" "+n.Payload)
}

func TestBackgroundWork(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	s := fastitest.Start(t, "--in-memory")
	c := connect(t, s, "postgres", "postgres")
	c.run("CREATE TYPE e AS ENUM ('x')", "CREATE TABLE q (id int PRIMARY KEY, e e, at timestamptz) WITH (due_column = 'at')",
		"LISTEN q_due", "INSERT INTO q VALUES (1, 'x', now())")
	n, err := c.WaitForNotification(t.Context())
	require.NoError(t, err)
	require.Equal(t, "q_due", n.Channel)

	c.run("CREATE TABLE cache (id int PRIMARY KEY, e e, until timestamptz) WITH (ttl_column = 'until')", "CREATE INDEX ON cache ((e = 'x'))",
		"INSERT INTO cache VALUES (1, 'x', now()), (2, 'x', 'infinity')")
	fastitest.AwaitValue(t, dsn(s, "postgres", "postgres"), "SELECT rows::text FROM fasti.tables WHERE table_name = 'cache'", "1")
}

func TestPrivileges(t *testing.T) {
	fastitest.Parallel(t)
	s := fastitest.Start(t, "--in-memory")
	admin := connect(t, s, "fasti", "fasti")
	admin.run("CREATE USER ada CREATEDB", "CREATE USER bob")
	// As in PostgreSQL, a client that names no database asks for that of its role's name.
	for _, name := range []string{"bob", ""} {
		_, err := pgx.Connect(t.Context(), dsn(s, "bob", name))
		require.ErrorContains(t, err, `database "bob" does not exist (SQLSTATE 3D000)`)
	}
	ada, bob := connect(t, s, "ada", "fasti"), connect(t, s, "bob", "fasti")
	bob.fails("42501", "CREATE DATABASE shop")
	ada.fails("42501", "CREATE DATABASE shop OWNER bob")
	ada.fails("42501", "CREATE DATABASE shop TEMPLATE postgres")
	ada.run("CREATE DATABASE shop CONNECTION LIMIT 2", "ALTER DATABASE shop SET work_mem = '7MB'")
	bob.fails("42501", "DROP DATABASE shop")
	bob.fails("42501", "ALTER DATABASE shop CONNECTION LIMIT 5")

	owner, guest := connect(t, s, "ada", "shop"), connect(t, s, "bob", "shop")
	require.Equal(t, "7MB", owner.run("CREATE TABLE t (a int)", "CREATE SCHEMA s", "GRANT SELECT ON t TO bob", "SHOW work_mem"))
	ada.fails("42501", "CREATE TABLE t (a int)")
	guest.fails("42501", "CREATE TABLE u (a int)")
	guest.fails("42501", "CREATE SCHEMA u")
	refused(t, s, "bob", "shop", "53300")
	owner.run("REVOKE ALL ON DATABASE shop FROM PUBLIC")
	guest.fails("42501", "CREATE TEMP TABLE u (a int)")
	bob.run("CREATE TEMP TABLE u (a int)", "DISCARD TEMP")
	refused(t, s, "bob", "shop", "42501")
	refused(t, s, "fasti", "template0", "55000")
	refused(t, s, "fasti", "nothing", "3D000")
	require.Equal(t, "1 object in database shop", admin.fails("2BP01", "DROP ROLE bob"))

	// FORCE ends only the sessions that pg_terminate_backend could end.
	ada.fails("42501", "DROP DATABASE shop (FORCE)")
	guest.close()
	admin.run("DROP DATABASE shop WITH (FORCE)", "DROP ROLE bob")
	require.Error(t, owner.Ping(t.Context()))
}

func TestTemplatesAndRenaming(t *testing.T) {
	fastitest.Parallel(t)
	s := fastitest.Start(t, "--in-memory")
	admin, template := connect(t, s, "fasti", "postgres"), connect(t, s, "fasti", "template1")
	template.run("CREATE SCHEMA s")
	admin.run("CREATE USER IF NOT EXISTS fasti", "CREATE DATABASE IF NOT EXISTS a", "CREATE DATABASE IF NOT EXISTS a", "ALTER DATABASE a RENAME TO b")
	connect(t, s, "fasti", "b").run("CREATE TABLE s.t (a int)")
	admin.fails("0A000", "CREATE DATABASE c TEMPLATE b")
	admin.run("CREATE FUNCTION f() RETURNS void LANGUAGE sql AS 'DROP DATABASE b'")
	admin.fails("25001", "SELECT f()")
	admin.fails("0A000", "CREATE DATABASE c ENCODING 'LATIN1'")

	// The built-in databases can be dropped and created again.
	connect(t, s, "fasti", "fasti").run("CREATE TABLE t (a int)", "COMMENT ON SCHEMA public IS 'changed'")
	admin.run("DROP DATABASE fasti (FORCE)", "CREATE DATABASE fasti TEMPLATE template0")
	require.Equal(t, "t", connect(t, s, "fasti", "fasti").run("CREATE TABLE t (b int)", "SELECT table_name FROM fasti.tables"))
}

func TestDropOnCluster(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	nodes := fastitest.StartCluster(t).Nodes
	admin := connect(t, nodes[0].Server, "fasti", "fasti")
	admin.run("CREATE DATABASE big")
	user := connect(t, nodes[1].Server, "fasti", "big")
	user.run("CREATE TABLE t (a int)", "INSERT INTO t VALUES (1)")
	// These tables and their indexes have more keys than one etcd transaction can delete.
	for batch := range 3 {
		var script strings.Builder
		for i := range 40 {
			fmt.Fprintf(&script, "CREATE TABLE t%d_%d (", batch, i)
			for column := range 35 {
				fmt.Fprintf(&script, "c%d int UNIQUE, ", column)
			}
			script.WriteString("id serial);")
		}
		user.run(script.String())
	}
	const shards = "SELECT sum(shards)::text FROM fasti.groups"
	require.NotEqual(t, "0", admin.run(shards))
	require.Equal(t, "There is 1 other session using the database.", admin.fails("55006", "DROP DATABASE big"))
	require.Equal(t, "1", user.run("TABLE t"))

	admin.run("DROP DATABASE big (FORCE)")
	require.Error(t, user.Ping(t.Context()))
	refused(t, nodes[2].Server, "fasti", "big", "3D000")
	fastitest.AwaitValue(t, nodes[0].DSN(), shards, "0")
	admin.run("CREATE DATABASE big")
	connect(t, nodes[2].Server, "fasti", "big").fails("42P01", "TABLE t")
}

func TestIngest(t *testing.T) {
	fastitest.Parallel(t)
	s := fastitest.Start(t, "--in-memory")
	admin := connect(t, s, "fasti", "fasti")
	admin.run("CREATE DATABASE metrics", "CREATE DATABASE both_kinds", "CREATE SCHEMA both_kinds")
	for i, query := range []string{"db=metrics", "db=both_kinds", "db=neither", "u=postgres"} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+s.HTTP+"/write?"+query, strings.NewReader(fmt.Sprintf("cpu v=%d", i)))
		require.NoError(t, err)
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, http.StatusNoContent, response.StatusCode)
	}
	require.Equal(t, "0", connect(t, s, "fasti", "metrics").run("SELECT v FROM cpu"))
	require.Equal(t, "1", admin.run("SELECT v FROM both_kinds.cpu"))
	require.Equal(t, "2 3", admin.run("SELECT v FROM cpu ORDER BY v"))
}
