package clients

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestLogin shows who may connect, and with which password, by logging in as roles of
// every kind with pgx and looking at the answer; and that what one session grants and
// revokes holds in another at once.
func TestLogin(t *testing.T) {
	s := fastitest.Start(t, "--in-memory")
	ctx := context.Background()
	admin := s.Connect(t)
	for _, text := range []string{
		"CREATE ROLE nologin",
		"CREATE USER trusted",
		"CREATE USER app PASSWORD 'sécret' CONNECTION LIMIT 1",
		"CREATE USER expired PASSWORD 'x' VALID UNTIL '2020-01-01'",
		"ALTER ROLE app SET statement_timeout = '5s'",
	} {
		_, err := admin.Exec(ctx, text)
		require.NoError(t, err, text)
	}
	login := func(user, password string) (*pgx.Conn, error) {
		config, err := pgx.ParseConfig(s.DSN())
		require.NoError(t, err)
		config.User, config.Password = user, password
		return pgx.ConnectConfig(ctx, config)
	}
	for _, x := range []struct{ user, password, code, message string }{
		{"nobody", "x", "28P01", `password authentication failed for user "nobody"`},
		{"nologin", "", "28000", `role "nologin" is not permitted to log in`},
		{"app", "wrong", "28P01", `password authentication failed for user "app"`},
		{"expired", "x", "28P01", `password authentication failed for user "expired"`},
	} {
		_, err := login(x.user, x.password)
		var e *pgconn.PgError
		require.ErrorAs(t, err, &e, x.user)
		require.Equal(t, [3]string{"FATAL", x.code, x.message}, [3]string{e.Severity, e.Code, e.Message})
	}
	for _, line := range []string{`user=nobody .*the role does not exist`, `user=app client=127.0.0.1:.*password authentication failed`, `user=expired .*has expired`} {
		logged := regexp.MustCompile(`login failed.* ` + line)
		require.Eventually(t, func() bool { return logged.MatchString(s.Log()) }, time.Minute, 10*time.Millisecond, line)
	}
	for _, user := range []string{"postgres", "fasti", "trusted"} {
		c, err := login(user, "")
		require.NoError(t, err, user)
		require.NoError(t, c.Close(ctx))
	}
	app, err := login("app", "sécret")
	require.NoError(t, err)
	var who, timeout string
	require.NoError(t, app.QueryRow(ctx, "SELECT current_user, current_setting('statement_timeout')").Scan(&who, &timeout))
	require.Equal(t, [2]string{"app", "5s"}, [2]string{who, timeout})
	require.Equal(t, "off", app.PgConn().ParameterStatus("is_superuser"))
	_, err = app.Exec(ctx, "CREATE ROLE other")
	require.ErrorContains(t, err, "permission denied to create role")
	for _, text := range []string{"CREATE TABLE t (a int, b text)", "INSERT INTO t VALUES (1, 'x')"} {
		_, err = admin.Exec(ctx, text)
		require.NoError(t, err)
	}
	const read = "SELECT a FROM t WHERE b = $1"
	_, err = app.Prepare(ctx, "read", read)
	require.NoError(t, err, "preparing needs no privilege")
	var a int
	require.ErrorContains(t, app.QueryRow(ctx, "read", "x").Scan(&a), "permission denied for table t (SQLSTATE 42501)")
	_, err = admin.Exec(ctx, "GRANT SELECT ON t TO app")
	require.NoError(t, err)
	require.NoError(t, app.QueryRow(ctx, "read", "x").Scan(&a), "a grant reaches a prepared statement of another session")
	_, err = admin.Exec(ctx, "REVOKE SELECT ON t FROM app")
	require.NoError(t, err)
	require.ErrorContains(t, app.QueryRow(ctx, "read", "x").Scan(&a), "permission denied for table t")
	_, err = app.CopyFrom(ctx, pgx.Identifier{"t"}, []string{"a"}, pgx.CopyFromRows([][]any{{2}}))
	require.ErrorContains(t, err, "permission denied for table t")
	_, err = login("app", "sécret")
	require.ErrorContains(t, err, `too many connections for role "app"`)
	require.NoError(t, app.Close(ctx))
	_, err = admin.Exec(ctx, "REVOKE CONNECT ON DATABASE fasti FROM public")
	require.NoError(t, err)
	_, err = login("trusted", "")
	require.ErrorContains(t, err, `permission denied for database "fasti"`)
}

// TestStartupRole shows that a role asked for at the start of a session is taken as SET ROLE
// takes it, by connecting with options for roles that the user is in, is not in, and that
// do not exist. The outcomes are PostgreSQL's.
func TestStartupRole(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	ctx := context.Background()
	_, err := s.Connect(t).Exec(ctx, "CREATE ROLE cat; CREATE ROLE dog; CREATE ROLE keeper LOGIN IN ROLE cat")
	require.NoError(t, err)
	for _, x := range []struct{ options, user, err string }{
		{"-c role=cat", "cat", ""},
		{"-c role=none", "keeper", ""},
		{"-c role=cat -c session_authorization=keeper", "cat", ""},
		{"-c role=dog", "", `FATAL: permission denied to set role "dog" (SQLSTATE 42501)`},
		{"-c role=nobody", "", `FATAL: role "nobody" does not exist (SQLSTATE 22023)`},
		{"-c session_authorization=cat", "", `FATAL: permission denied to set session authorization "cat" (SQLSTATE 42501)`},
	} {
		config, err := pgx.ParseConfig(s.DSN())
		require.NoError(t, err)
		config.User, config.RuntimeParams["options"] = "keeper", x.options
		c, err := pgx.ConnectConfig(ctx, config)
		if x.err != "" {
			require.ErrorContains(t, err, x.err, x.options)
			continue
		}
		require.NoError(t, err, x.options)
		_, err = c.Exec(ctx, "RESET role")
		require.NoError(t, err, x.options)
		var current, session string
		require.NoError(t, c.QueryRow(ctx, "SELECT current_user, session_user").Scan(&current, &session), x.options)
		require.Equal(t, [2]string{x.user, "keeper"}, [2]string{current, session}, x.options)
		require.NoError(t, c.Close(ctx))
	}
}

// TestRoleMadeAgain shows that a session whose role is dropped does not get the rights
// of another of the same name, by making a superuser of the name that an open session
// logged in with, and one that an open session has set.
func TestRoleMadeAgain(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	ctx := context.Background()
	admin := s.Connect(t)
	must := func(c *pgx.Conn, text string) {
		_, err := c.Exec(ctx, text)
		require.NoError(t, err, text)
	}
	must(admin, "CREATE TABLE secret (a int)")
	must(admin, "CREATE ROLE again LOGIN")
	must(admin, "CREATE ROLE worn")
	must(admin, "CREATE ROLE wearer LOGIN IN ROLE worn")
	open := func(user string) *pgx.Conn {
		config, err := pgx.ParseConfig(s.DSN())
		require.NoError(t, err)
		config.User = user
		c, err := pgx.ConnectConfig(ctx, config)
		require.NoError(t, err)
		return c
	}
	old, wearer := open("again"), open("wearer")
	must(wearer, "SET ROLE worn")
	must(admin, "DROP ROLE again, worn")
	must(admin, "CREATE ROLE again LOGIN SUPERUSER")
	must(admin, "CREATE ROLE worn SUPERUSER")
	for _, text := range []string{"SELECT * FROM secret", "SET ROLE again", "SET SESSION AUTHORIZATION again", "SET SESSION AUTHORIZATION wearer", "TABLE secret"} {
		_, err := old.Exec(ctx, text)
		require.Error(t, err, text)
	}
	for _, text := range []string{"SELECT * FROM secret", "SET ROLE worn", "TABLE secret"} {
		_, err := wearer.Exec(ctx, text)
		require.Error(t, err, text)
	}
	must(wearer, "RESET ROLE")
	_, err := wearer.Exec(ctx, "SELECT * FROM secret")
	require.ErrorContains(t, err, "permission denied for table secret")
	again := open("again")
	must(again, "SELECT * FROM secret")
	for _, c := range []*pgx.Conn{old, wearer, again} {
		require.NoError(t, c.Close(ctx))
	}
}

// TestUnusualPasswords sets passwords that SASLprep maps, normalizes or refuses, and logs in with
// each through libpq.
func TestUnusualPasswords(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	admin := s.Connect(t)
	for i, password := range []string{
		"a\u200bb", "a\u2150b", "a\u1806b", "a\u00adb", "\u00ad", "a\u00a0b", "\u2168", "e\u0301", "a\u0340", "\u0627\u00a01", "\u0627\u00a0\u0628", "\U0001f511\u00a0",
	} {
		user := fmt.Sprint("u", i)
		_, err := admin.Exec(t.Context(), fmt.Sprintf("CREATE USER %s PASSWORD '%s'", user, password))
		require.NoError(t, err)
		cmd := fastitest.Command(t, "psql", "-XAtw", "-c", "SELECT current_user", strings.Replace(s.DSN(), "postgres@", user+"@", 1))
		cmd.Env = append(os.Environ(), "PGPASSWORD="+password)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%+q: %s", password, out)
	}
}

// TestHiddenFromOthers: a role sees neither the shards nor the sequence values of relations that
// it may not read, and nobody sees the cluster's token in the command line.
func TestHiddenFromOthers(t *testing.T) {
	gotest.Slow(t)
	const token = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	s := fastitest.Start(t, "--in-memory", "--token", token)
	c := s.Connect(t)
	run := func(text string) {
		_, err := c.Exec(t.Context(), text)
		require.NoError(t, err, text)
	}
	shards := func() (n int) {
		require.NoError(t, c.QueryRow(t.Context(), "SELECT count(*) FROM fasti.shards WHERE table_name = 'm'").Scan(&n))
		return n
	}
	run("CREATE ROLE other; CREATE TABLE m (ts timestamptz NOT NULL, id serial); INSERT INTO m VALUES ('2020-01-01')")
	all := shards()
	require.Positive(t, all)
	run("SET ROLE other")
	require.Zero(t, shards())
	var last int
	const lastValue = "SELECT pg_sequence_last_value('m_id_seq')"
	require.ErrorContains(t, c.QueryRow(t.Context(), lastValue).Scan(&last), "permission denied for sequence m_id_seq (SQLSTATE 42501)")
	run("RESET ROLE; GRANT SELECT ON m, m_id_seq TO other; SET ROLE other")
	require.Equal(t, all, shards())
	require.NoError(t, c.QueryRow(t.Context(), lastValue).Scan(&last))
	require.Equal(t, 1, last)

	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.HTTP+"/debug/pprof/cmdline", nil)
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer func() { require.NoError(t, response.Body.Close()) }()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Contains(t, string(body), "--in-memory")
	require.NotContains(t, string(body), token)
}
