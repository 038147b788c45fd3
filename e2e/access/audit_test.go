package access

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// classes has statements that run in this order, each after the lowest log_statement that logs it.
var classes = [][2]string{
	{"ddl", "CREATE TABLE t (a int)"},
	{"ddl", "COMMENT ON TABLE t IS 'a comment'"},
	{"ddl", "GRANT SELECT ON t TO public"},
	{"ddl", "SELECT 1 AS a INTO u UNION SELECT 2"},
	{"ddl", "EXPLAIN ANALYZE CREATE TABLE v AS SELECT 1"},
	{"ddl", "ALTER SYSTEM RESET work_mem"},
	{"mod", "/* app */ INSERT INTO t VALUES (1);"},
	{"mod", "UPDATE t SET a = 2"},
	{"mod", "MERGE INTO t USING u ON t.a = u.a WHEN MATCHED THEN DELETE"},
	{"mod", "EXPLAIN ANALYZE DELETE FROM t"},
	{"mod", "PREPARE w AS INSERT INTO t VALUES ($1)"},
	{"mod", "EXECUTE w(3)"},
	{"mod", "EXPLAIN ANALYZE EXECUTE w(4)"},
	{"mod", "TRUNCATE t"},
	{"all", "SELECT 'text' FROM t FOR UPDATE"},
	{"all", "EXPLAIN DELETE FROM t"},
	{"all", "PREPARE r AS SELECT 1"},
	{"all", "EXECUTE r"},
	{"all", "DEALLOCATE ALL"},
	{"all", "COPY t TO STDOUT"},
	{"all", "DO $$ BEGIN INSERT INTO t VALUES (5); END $$"},
	{"all", "SET work_mem = '8MB'"},
	{"all", "VACUUM t"},
	{"all", "REINDEX TABLE t"},
	{"ddl", "DROP TABLE t, u, v"},
}

// loggedAt returns the statements of classes that a level logs.
func loggedAt(level string) (statements []string) {
	levels := []string{"none", "ddl", "mod", "all"}
	for _, c := range classes {
		if slices.Index(levels, c[0]) <= slices.Index(levels, level) {
			statements = append(statements, c[1])
		}
	}
	return statements
}

// TestClassesOfPostgreSQL checks the table of classes. PostgreSQL sends its log to a client that asks for it.
func TestClassesOfPostgreSQL(t *testing.T) {
	gotest.Slow(t)
	config, err := pgx.ParseConfig(fastitest.StartPostgres(t))
	require.NoError(t, err)
	var logged []string
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if sql, ok := strings.CutPrefix(n.Message, "statement: "); ok {
			logged = append(logged, sql)
		}
	}
	conn, err := pgx.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	defer conn.Close(t.Context())
	s := session{t, conn}
	for _, level := range []string{"ddl", "mod"} {
		s.run("SET client_min_messages = log", "SET log_statement = "+level)
		logged = nil
		for _, c := range classes {
			s.run(c[1])
		}
		// PostgreSQL overlooks an INTO in a set operation.
		overlooked := func(sql string) bool { return strings.Contains(sql, "UNION") }
		require.Equal(t, slices.DeleteFunc(loggedAt(level), overlooked), logged)
	}
}

// TestStatements runs statements by each protocol, and compares the lines that they cause.
func TestStatements(t *testing.T) {
	c := start(t)
	c.connect("").run("CREATE TABLE q (a int PRIMARY KEY); CREATE ROLE ann; GRANT SELECT ON q TO ann; CREATE TABLE late (a int REFERENCES q INITIALLY DEFERRED)")

	t.Run("classes", func(t *testing.T) {
		c := c.in(t)
		for _, level := range []string{"none", "ddl", "mod", "all"} {
			s := c.connect("options=--log_statement=" + level)
			require.Equal(t, loggedAt(level), c.logged("statement", func() {
				for _, class := range classes {
					s.run(class[1])
				}
			}))
			require.Equal(t, loggedAt(level), c.logged("statement", func() {
				for _, class := range classes {
					require.NoError(t, s.PgConn().ExecParams(t.Context(), class[1], nil, nil, nil, nil).Read().Err, class[1])
				}
			}))
		}
	})

	t.Run("outcomes", func(t *testing.T) {
		c := c.in(t).at("127.0.0.7")
		s := c.connect("options=--log_statement=mod")
		require.Equal(t, []string{"postgres 127.0.0.7 fasti ok 2"}, c.logged("user client database outcome rows", func() {
			_, err := s.PgConn().CopyFrom(t.Context(), strings.NewReader("1\n2\n"), "COPY q FROM STDIN")
			require.NoError(t, err)
		}))
		require.Equal(t, []string{
			"ok WITH d AS (DELETE FROM q WHERE a = 2 RETURNING a) SELECT * FROM d",
			"error 0A000 COPY (DELETE FROM q WHERE a = 2 RETURNING a) TO STDOUT",
			"ok INSERT INTO q VALUES (3)", "error 23505 INSERT INTO q VALUES (1)", "rollback",
			"ann error 42501 DELETE FROM q", "error 25P02 TRUNCATE q",
			"error 42P01 DELETE FROM missing WHERE a = $1", "error 22P02 DELETE FROM q WHERE a = $1",
			"ok INSERT INTO late VALUES ($1)", "rollback",
		}, c.logged("role outcome sqlstate statement", func() {
			s.run("WITH d AS (DELETE FROM q WHERE a = 2 RETURNING a) SELECT * FROM d")
			s.code("COPY (DELETE FROM q WHERE a = 2 RETURNING a) TO STDOUT")
			s.code("SELECT 1; INSERT INTO q VALUES (3); INSERT INTO q VALUES (1); DELETE FROM q")
			s.code("BEGIN; SET LOCAL ROLE ann; DELETE FROM q")
			s.code("TRUNCATE q")
			s.run("ROLLBACK")
			for _, sql := range []string{"DELETE FROM missing WHERE a = $1", "DELETE FROM q WHERE a = $1"} {
				require.Error(t, s.PgConn().ExecParams(t.Context(), sql, [][]byte{[]byte("x")}, nil, nil, nil).Read().Err)
			}
			// The commit of a pipeline fails after its last statement has succeeded.
			var batch pgx.Batch
			batch.Queue("INSERT INTO late VALUES ($1)", 9)
			batch.Queue("SELECT 1")
			require.Equal(t, "23503", codeOf(s.SendBatch(t.Context(), &batch).Close()))
		}))
	})

	t.Run("settings apply from the next statement", func(t *testing.T) {
		c := c.in(t)
		s := c.connect("")
		require.Equal(t, []string{"statement SELECT 1", "slow statement SET log_min_duration_statement = 0", "slow statement RESET log_statement"}, c.logged("msg statement", func() {
			s.run("SET log_statement = 'all'", "SELECT 1", "SET log_min_duration_statement = 0", "RESET log_statement", "RESET ALL", "SELECT 2")
		}))
	})

	t.Run("long statements and suspended portals", func(t *testing.T) {
		c := c.in(t)
		s := c.connect("options=--log_statement=all")
		long := "/*" + strings.Repeat(" ", 100_000) + "*/ DELETE FROM late"
		require.Equal(t, []string{long, "BEGIN", "SELECT generate_series(1, 9)"}, c.logged("statement", func() {
			s.run(long, "BEGIN")
			frontend := s.PgConn().Frontend()
			for _, m := range []pgproto3.FrontendMessage{
				&pgproto3.Parse{Query: "SELECT generate_series(1, 9)"}, &pgproto3.Bind{}, &pgproto3.Execute{MaxRows: 1}, &pgproto3.Execute{MaxRows: 1}, &pgproto3.Sync{},
			} {
				frontend.Send(m)
			}
			require.NoError(t, frontend.Flush())
			for isReady := false; !isReady; {
				m, err := frontend.Receive()
				require.NoError(t, err)
				_, isReady = m.(*pgproto3.ReadyForQuery)
			}
		}))
	})
}

// TestOnlySuperusersChangeIt tries every way in which a role could turn its logging off.
func TestOnlySuperusersChangeIt(t *testing.T) {
	c := start(t)
	root := c.connect("")
	root.run("CREATE ROLE eve LOGIN CREATEROLE", "CREATE ROLE other", "CREATE DATABASE own OWNER eve",
		"ALTER DATABASE own SET log_statement = 'ddl'", "ALTER ROLE eve SET log_connections = true", "ALTER ROLE eve IN DATABASE own SET log_statement = 'MOD'",
		"CREATE FUNCTION quiet() RETURNS int LANGUAGE sql SET log_statement = 'none' AS 'SELECT 1'",
		"CREATE FUNCTION watch() RETURNS text LANGUAGE sql SECURITY DEFINER AS $$ SELECT set_config('log_statement', 'all', false) $$")
	eve := c.connect("user=eve dbname=own")
	for name, off := range map[string]string{"log_statement": "none", "log_min_duration_statement": "-1", "log_connections": "off", "log_disconnections": "off"} {
		inSession := "42501"
		if strings.HasSuffix(name, "connections") {
			inSession = "55P02"
			require.Equal(t, inSession, root.code("SET "+name+" = on"))
		}
		assignment := name + " = " + off
		for _, sql := range []string{"SET " + assignment, "BEGIN; SET LOCAL " + assignment, "SELECT set_config('" + strings.ToUpper(name) + "', '" + off + "', false)"} {
			require.Equal(t, inSession, eve.code(sql), sql)
			eve.run("ROLLBACK")
		}
		for _, target := range []string{"SYSTEM", "ROLE eve", "ROLE other", "ROLE eve IN DATABASE own", "ROLE ALL IN DATABASE own", "DATABASE own"} {
			require.Equal(t, "42501", eve.code("ALTER "+target+" SET "+assignment), target)
			require.Equal(t, "42501", eve.code("ALTER "+target+" RESET "+name), target)
		}
		require.Equal(t, "42501", eve.code("CREATE FUNCTION f() RETURNS int LANGUAGE sql SET "+assignment+" AS 'SELECT 1'"))
		require.Equal(t, "42501", c.login("user=eve dbname=own "+name+"="+off))
		require.Equal(t, "42501", c.login("user=eve dbname=own options=--"+name+"="+off))
	}
	require.Equal(t, "42501", eve.code("ALTER SYSTEM RESET ALL"))
	require.Equal(t, "42501", eve.code("SELECT pg_reload_conf()"))
	eve.run("ALTER ROLE eve RESET ALL", "ALTER ROLE eve IN DATABASE own RESET ALL", "ALTER DATABASE own RESET ALL")
	const both = "SELECT current_setting('log_statement') || ' ' || current_setting('log_connections')"
	require.Equal(t, "mod on", c.connect("user=eve dbname=own").value(both))
	require.Equal(t, "ddl off", c.connect("dbname=own").value(both))

	eve = c.connect("user=eve")
	require.Equal(t, "42501", eve.code("SET log_statement = 'none'"), "not even the value that it has")
	root.run("ALTER SYSTEM SET log_statement = 'ddl'")
	require.Equal(t, "ddl", eve.value("SHOW log_statement"))
	require.Equal(t, "42501", eve.code("SELECT quiet()"))

	eve.run("SELECT watch()", "RESET ALL", "DISCARD ALL")
	require.Equal(t, "42501", eve.code("RESET log_statement"))
	require.Equal(t, []string{"SELECT 1"}, c.logged("statement", func() { eve.run("SELECT 1") }))
	root.run("SET log_statement = 'all'", "SET ROLE eve", "DISCARD ALL")
	require.Equal(t, "ddl", root.value("SHOW log_statement"))
}

// TestAlterSystem changes the defaults of a node and its gateway, in open sessions and across a restart.
func TestAlterSystem(t *testing.T) {
	fastitest.NeedLinux(t)
	flags := []string{"--log-format", "json", "--log-level", "error", "--log-statement", "ddl"}
	cluster := fastitest.StartNodes(t, fastitest.NodeSpec{Args: flags}, fastitest.NodeSpec{Roles: "gateway", Args: flags})
	first, gateway := client{t: t, server: cluster.Nodes[0].Server, from: "127.0.0.1"}, client{t: t, server: cluster.Nodes[1].Server, from: "127.0.0.9"}
	root, open := first.connect(""), gateway.connect("")
	for sql, want := range map[string]string{
		"ALTER SYSTEM SET log_statement = 'some'": "22023", "ALTER SYSTEM SET missing = 1": "42704", "ALTER SYSTEM RESET missing": "42704",
		"ALTER SYSTEM SET max_connections = 9": "0A000", "ALTER SYSTEM SET role = postgres": "0A000", "ALTER SYSTEM SET LOCAL a = 1": "42601",
		"SELECT 1; ALTER SYSTEM RESET ALL": "25001", "DO $$ BEGIN ALTER SYSTEM RESET ALL; END $$": "25001",
	} {
		require.Equal(t, want, root.code(sql), sql)
	}
	const shown = "SELECT concat_ws(' ', current_setting('log_statement'), current_setting('log_connections'), current_setting('lock_timeout'))"
	root.run("CREATE TABLE t (a int PRIMARY KEY)")
	open.run("SET lock_timeout = 1; RESET lock_timeout", "BEGIN")
	root.run("ALTER SYSTEM SET log_statement TO 'mod'", "ALTER SYSTEM SET log_connections = on", "ALTER SYSTEM SET lock_timeout = 60000")
	require.Equal(t, "mod off 1min", open.value(shown))
	open.run("ROLLBACK")
	require.Equal(t, "mod off 1min", open.value(shown))
	require.Equal(t, "true", root.value("SELECT pg_reload_conf()::text"))

	// These statements run on the leader of their rows, and are logged once, where their client is.
	const insert = "INSERT INTO t VALUES ($1)"
	require.Empty(t, first.logged("msg", func() {
		require.Equal(t, slices.Repeat([]string{"127.0.0.9 ok " + insert}, 3), gateway.logged("client outcome statement", func() {
			for i := range 3 {
				_, err := open.Exec(t.Context(), insert, i)
				require.NoError(t, err)
			}
		}))
	}))

	cluster.Nodes[1].Kill()
	cluster.Nodes[0].Kill()
	cluster.Nodes[0].Restart(t)
	root = first.connect("")
	require.Equal(t, "mod on 1min", root.value(shown))
	root.run("ALTER SYSTEM SET log_statement TO DEFAULT")
	require.Equal(t, "ddl on 1min", root.value(shown))
	root.run("ALTER SYSTEM RESET ALL")
	require.Equal(t, "ddl off 0", first.connect("").value(shown))
}

// TestConnections compares the lines of logins, HTTP requests, the console and jobs.
func TestConnections(t *testing.T) {
	c := start(t)
	root := c.connect("")
	root.run("CREATE ROLE ann LOGIN SUPERUSER PASSWORD 'pw'", "CREATE ROLE idle", "CREATE DATABASE d",
		"ALTER ROLE ann SET log_connections = on", "ALTER ROLE ann SET log_disconnections = on", "ALTER DATABASE d SET log_statement = 'all'")
	c = c.at("127.0.0.5")
	const keys = "msg user client database outcome sqlstate status"
	require.Equal(t, []string{
		"connection authorized ann 127.0.0.5 fasti ok", "disconnection ann 127.0.0.5 fasti error 57P01",
		"login failed ann 127.0.0.5 d error 28P01", "login failed idle 127.0.0.5 fasti error 28000", "login failed postgres 127.0.0.5 missing error 3D000",
		"login failed ann 127.0.0.5 d error 28P01", "http request ann 127.0.0.5 d error 401", "login failed idle 127.0.0.5 fasti error 28000",
	}, c.logged(keys, func() {
		c.connect("user=ann password=pw")
		root.run("SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'ann'")
		c.awaitLog("disconnection")
		for _, options := range []string{"", "user=ann password=wrong dbname=d", "user=idle", "dbname=missing"} {
			c.login(options)
		}
		c.status("/write?db=d&u=ann&p=wrong", "m v=1")
		c.status("/write?u=idle", "m v=1")
	}))

	for path, body := range map[string]string{"/write?db=d&u=ann&p=pw": "m v=1", "/api/v2/write?bucket=d&u=ann&p=pw": "m v=2", "/prometheus/api/v1/query?db=d&u=ann&p=pw&query=up": ""} {
		lines := c.logged("user client database outcome msg path query", func() { require.Less(t, c.status(path, body), 300) })
		want, _, _ := strings.Cut(path, "?")
		if body == "" {
			want += " up"
		} else {
			require.Contains(t, lines, "ann 127.0.0.5 d ok statement")
		}
		require.Equal(t, []string{"ann 127.0.0.5 d ok connection authorized", "ann 127.0.0.5 d ok disconnection", "ann 127.0.0.5 d ok http request " + want},
			slices.DeleteFunc(lines, func(l string) bool { return l == "ann 127.0.0.5 d ok statement" }))
	}

	token := c.console("login", "", `{"user": "postgres"}`).Token
	require.Equal(t, []string{"statement postgres 127.0.0.5 d error 22012 fasti console", "http request postgres 127.0.0.5 d ok 200"}, c.logged(keys+" application", func() {
		c.console("query", token, `{"database": "d", "sql": "SELECT 1/0"}`)
	}))

	root.run("ALTER SYSTEM SET log_connections = on")
	require.Equal(t, []string{"127.0.0.5 200 /metrics", "127.0.0.5 200 /debug/pprof/", "127.0.0.5 401 /console/api/whoami"}, c.logged("client status path", func() {
		for _, path := range []string{"/healthz", "/readyz", "/ping", "/metrics", "/debug/pprof/"} {
			c.status(path, "")
		}
		require.Equal(t, http.StatusUnauthorized, c.console("whoami", "wrong", "{}").Status)
	}))

	c.connect("dbname=d").run("CREATE PROCEDURE work(id int, config jsonb) LANGUAGE sql AS 'SELECT 1'", "SELECT add_job('work', '1h', initial_start => now())")
	require.Eventually(t, func() bool {
		return slices.ContainsFunc(strings.Split(c.server.Log(), "\n"), func(l string) bool {
			return strings.Contains(l, `"user":"postgres","client":"background","database":"d"`) && strings.Contains(l, `"statement":"DO `)
		})
	}, patience, 10*time.Millisecond)
}

// TestSecretsAndForgery sends secrets and line breaks by every way, and searches the whole log in both formats.
func TestSecretsAndForgery(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		c := start(t, "--log-format", format, "--log-level", "debug", "--log-statement", "all", "--log-connections", "--log-disconnections", "--log-min-duration-statement", "0")
		s := c.connect("")
		s.run("CREATE ROLE ann LOGIN PASSWORD 'sesame'", "CREATE TABLE t (a text)",
			"CREATE PROCEDURE worse(id int, config jsonb) LANGUAGE plpgsql AS $$ BEGIN EXECUTE 'ALTER ROLE ann ''sesame'''; END $$",
			"SELECT add_job('worse', '1h', initial_start => now())")
		for _, sql := range []string{
			"alter user ann with encrypted password E'ses\\x61me'; ALTER ROLE ann PASSWORD $x$sesame$x$ -- sesame",
			"ALTER ROLE ann PASSWORD sesame", `ALTER ROLE ann PASSWORD "sesame"`, "ALTER ROLE ann PASSWROD 'sesame'", "ALTER ROLE ann PASSWORD 'it's sesame'", "sesame",
			"CREATE ROLE b UNENCRYPTED PASSWORD 'sesame'", "CREATE ROLE ann PASSWORD 'sesame'",
			"CREATE USER MAPPING FOR ann SERVER s OPTIONS (password sesame)", "CREATE SUBSCRIPTION s CONNECTION 'password=sesame' PUBLICATION p",
			"DO $$ BEGIN ALTER ROLE ann PASSWORD 'sesame'; END $$", "DO $$ BEGIN ALTER ROLE ann PASSWORD sesame; END $$",
			"DO $$ DECLARE p text = 'sesame'; BEGIN EXECUTE format('ALTER ROLE ann PASSWORD %L', p); END $$",
			"SELECT fasti.schedule_backups('s3://key:sesame@bucket/x', '1h', '1d')", "COPY t TO 's3://bucket/x?key=sesame'",
			"PREPARE p AS SELECT format('ALTER ROLE ann PASSWORD %L', $1::text)", "EXECUTE p('sesame')", "EXPLAIN ANALYZE EXECUTE p('sesame')", "EXECUTE missing('sesame')",
			"BEGIN; SELECT 1/0", "ALTER ROLE ann PASSWORD 'sesame'", "ROLLBACK",
		} {
			s.code(sql)
			s.PgConn().ExecParams(t.Context(), sql, nil, nil, nil, nil).Read()
		}
		for _, sql := range []string{"INSERT INTO t VALUES ($1)", "SELECT $1::int", "SELECT $1::text::int"} {
			s.PgConn().ExecParams(t.Context(), sql, [][]byte{[]byte("sesame")}, nil, nil, nil).Read()
		}
		c.status("/write?u=ann&p=sesame", "m v=1")
		c.status("/write", "m v=1", "Authorization", "Token sesame")
		c.status("/write", "m v=1", "Authorization", "Token ann:sesame2")
		c.console("query", c.console("login", "", `{"user": "ann", "password": "sesame"}`).Token, `{"sql": "ALTER ROLE ann PASSWORD 'sesame'"}`)

		const forged = "\nforged\r"
		s.run(`CREATE ROLE "`+forged+`" LOGIN`, `CREATE DATABASE "`+forged+`"`, "SET application_name = '"+forged+"'", `SET ROLE "`+forged+`"`, "SELECT '"+forged+"'")
		require.Empty(t, c.login("user='"+forged+"' dbname='"+forged+"'"))
		require.NotEmpty(t, c.login("user='"+forged+"2' password=sesame"))
		c.status("/"+url.PathEscape(forged), "")
		c.status("/prometheus/api/v1/query?query="+url.QueryEscape(forged), "")
		c.awaitLog("failed to run a job")
		c.server.Stop(t)

		log := c.server.Log()
		require.NotContains(t, log, "sesame")
		require.NotContains(t, log, "\r")
		require.Contains(t, log, "DO $$ BEGIN ALTER ROLE ann PASSWORD $1; END $$")
		require.Contains(t, log, `\nforged\r`)
		for text := range strings.Lines(log) {
			require.Regexp(t, `^(time=|\{"time":)`, text)
		}
	}
}

// TestEffectsOfDDL checks that log_statement = ddl records what changes tables without a statement of DDL.
func TestEffectsOfDDL(t *testing.T) {
	c, place := start(t, "--log-statement", "ddl"), t.TempDir()
	s := c.connect("")
	s.run("CREATE TABLE t (ts timestamptz NOT NULL) WITH (time_column = 'ts'); INSERT INTO t VALUES ('2020-01-01')", "DROP TABLE t")
	changes := []string{
		"SELECT fasti.undrop('t')", "SELECT * FROM drop_chunks('t', now())", "DO $$ BEGIN PERFORM add_retention_policy('t', interval '1 day'); END $$",
		"SELECT fasti.balance_shards(false)",
	}
	require.Equal(t, changes, c.logged("statement", func() {
		s.run(changes...)
		s.run("SELECT show_chunks('t')", "SELECT fasti.balance_shards()")
	}))
	require.Equal(t, []string{`restore drop database "fasti": table public.t`, `restore store database "fasti": table public.t`}, c.logged("msg action object", func() {
		for _, args := range [][]string{{"backup", "--to", place}, {"restore", "--overwrite", "--from", place}} {
			out, err := fastitest.Run(t, append(args, "--dsn", c.server.DSN())...)
			require.NoError(t, err, out)
		}
	}))
}

// TestFailedJobKeepsItsValues lets a job fail with a message that quotes a secret, and has no word that says so.
func TestFailedJobKeepsItsValues(t *testing.T) {
	c := start(t)
	c.connect("").run("CREATE PROCEDURE p(id int, config jsonb) LANGUAGE plpgsql AS $$ BEGIN EXECUTE 'SELECT ' || (config->>'k'); END $$",
		`SELECT add_job('p', '1h', '{"k": "sesame"}', initial_start => now())`)
	c.awaitLog("failed to run a job")
	require.NotContains(t, c.server.Log(), "sesame")
}
