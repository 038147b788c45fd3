package access

import (
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

func writeRules(t *testing.T, text string) (path string) {
	path = filepath.Join(t.TempDir(), "pg_hba.conf")
	replace(t, path, text)
	return path
}

func replace(t *testing.T, path, text string) {
	require.NoError(t, os.WriteFile(path+".new", []byte(text), 0o600))
	require.NoError(t, os.Rename(path+".new", path))
}

// TestRules tries each combination of address, role and database on the SQL port and on each kind of HTTP route.
func TestRules(t *testing.T) {
	sockets, err := os.MkdirTemp("", "fasti") //nolint:usetesting // the path of a socket must be short
	require.NoError(t, err)
	defer os.RemoveAll(sockets)
	c := start(t, "--socket", sockets, "--hba-file", writeRules(t, `
		local all ann trust
		host all postgres 127.0.0.1/32 trust
		host fasti bob all reject
		host all +staff 127.0.0.2/32 md5
		host d all 127.0.0.2 255.255.255.254 trust
		hostssl all all 127.0.0.4/32 trust
		host all all 127.0.0.5/32 password`))
	c.connect("").run("CREATE DATABASE d", "CREATE ROLE staff", "CREATE ROLE team IN ROLE staff",
		"CREATE USER ann SUPERUSER PASSWORD 'pw' IN ROLE team", "CREATE USER bob SUPERUSER PASSWORD 'pw'")
	for _, x := range []struct{ from, user, database, password, want string }{
		{"1", "postgres", "fasti", "", ""},
		{"1", "fasti", "fasti", "", `no pg_hba.conf entry for host "127.0.0.1", user "fasti", database "fasti", no encryption (SQLSTATE 28000)`},
		{"2", "ann", "d", "pw", ""},
		{"2", "ann", "d", "wrong", "28P01"},
		{"2", "bob", "d", "wrong", ""},
		{"2", "bob", "fasti", "pw", `pg_hba.conf rejects connection for host "127.0.0.2", user "bob", database "fasti", no encryption (SQLSTATE 28000)`},
		{"3", "ann", "d", "", ""},
		{"3", "ann", "fasti", "pw", "28000"},
		{"3", "nobody", "d", "", `role "nobody" does not exist (SQLSTATE 28000)`},
		{"4", "ann", "fasti", "pw", "28000"},
		{"5", "ann", "fasti", "pw", ""},
		{"5", "postgres", "fasti", "", "28P01"},
	} {
		c := c.at("127.0.0." + x.from)
		_, err := c.try("user=" + x.user + " dbname=" + x.database + " password='" + x.password + "'")
		if x.want == "" {
			require.NoError(t, err, x)
		} else {
			require.ErrorContains(t, err, x.want, x)
		}
		login := "?u=" + x.user + "&p=" + x.password
		for i, status := range []int{
			c.status("/write"+login+"&db="+x.database, "m v=1"),
			c.status("/prometheus/api/v1/otlp/v1/metrics"+login+"&db="+x.database, "{}", "Content-Type", "application/json"),
			c.status("/prometheus/api/v1/query"+login, "query=up&db="+x.database, "Content-Type", "application/x-www-form-urlencoded"),
			c.console("login", "", `{"user": "`+x.user+`", "password": "`+x.password+`", "database": "`+x.database+`"}`).Status,
		} {
			if x.want == "" {
				require.Contains(t, []int{http.StatusOK, http.StatusNoContent}, status, "%v %d", x, i)
			} else {
				require.Equal(t, http.StatusUnauthorized, status, "%v %d", x, i)
			}
		}
	}

	// No other name opens the database fasti, which is closed to bob.
	require.Equal(t, "3D000", c.at("127.0.0.5").login("user=bob dbname=bob password=pw"))
	require.Equal(t, http.StatusUnauthorized, c.at("127.0.0.5").status("/write?db=public&u=bob&p=pw", "m v=1"))

	for path, want := range map[string]int{"/healthz": 200, "/readyz": 200, "/ping": 204, "/metrics": 200, "/debug/pprof/": 401} {
		require.Equal(t, want, c.at("127.0.0.9").status(path, ""), path)
	}

	_, port, _ := net.SplitHostPort(c.server.SQL)
	conn, err := pgx.Connect(t.Context(), "dbname=fasti user=ann host="+sockets+" port="+port)
	require.NoError(t, err)
	require.NoError(t, conn.Close(t.Context()))
	_, err = pgx.Connect(t.Context(), "dbname=fasti user=postgres host="+sockets+" port="+port)
	require.ErrorContains(t, err, `no pg_hba.conf entry for host "[local]"`)

	// A login to the console that was trusted for one database does not open the others.
	c = c.at("127.0.0.3")
	token := c.console("login", "", `{"user": "ann", "database": "d"}`).Token
	require.Equal(t, http.StatusForbidden, c.console("query", token, `{"sql": "SELECT 1"}`).Status)
	require.Equal(t, http.StatusForbidden, c.console("open", token, `{"database": "postgres"}`).Status)
	require.Equal(t, http.StatusOK, c.console("query", token, `{"sql": "SELECT 1", "database": "d"}`).Status)
	require.Equal(t, http.StatusUnauthorized, c.at("127.0.0.2").console("whoami", token, "{}").Status)
}

// TestReload changes the file of a running node in good and bad ways.
func TestReload(t *testing.T) {
	const open, closed = "host all all all trust\n", "host d all all reject\nhost all all all trust\n"
	path := writeRules(t, open+"host all all 10.0.0.0/33 trust\n")
	out, err := fastitest.Run(t, "start", "--in-memory", "--sql", "", "--http", "", "--rpc", "", "--hba-file", path)
	exit := &exec.ExitError{}
	require.ErrorAs(t, err, &exit)
	require.Equal(t, 2, exit.ExitCode())
	require.Contains(t, out, `line 2: invalid CIDR mask in address "10.0.0.0/33"`)

	replace(t, path, open)
	c := start(t, "--hba-file", path)
	root := c.connect("")
	root.run("CREATE DATABASE d", "CREATE USER ann", "CREATE USER reader IN ROLE pg_read_all_data")
	for _, user := range []string{"ann", "reader"} {
		require.Equal(t, "42501", c.connect("user="+user).code("TABLE pg_hba_file_rules"))
	}
	require.Equal(t, path, root.value("SHOW hba_file"))
	earlier, token := c.connect("dbname=d"), c.console("login", "", `{"user": "ann"}`).Token
	query := `{"sql": "SELECT 1", "session": "` + c.console("open", token, `{"database": "d"}`).Session + `"}`
	require.Equal(t, http.StatusOK, c.console("query", token, query).Status)

	replace(t, path, closed)
	c.awaitLog("reloaded the rules")
	require.Equal(t, "28000", c.login("dbname=d"))
	earlier.run("SELECT 1")
	// The console may have closed the session by itself already.
	require.Contains(t, []int{http.StatusForbidden, http.StatusGone}, c.console("query", token, query).Status)

	replace(t, path, open+"host all all all ident\n")
	require.NoError(t, c.server.Signal(syscall.SIGHUP))
	c.awaitLog(`line 2: authentication method \"ident\" is not supported`)
	require.Equal(t, "28000", c.login("dbname=d"))
	_, health := c.request("/healthz", "")
	require.Contains(t, health, "--hba-file is invalid")
	require.Equal(t, "2", root.value("SELECT string_agg(line_number::text, ',') FROM pg_hba_file_rules WHERE error IS NOT NULL"))

	replace(t, path, "")
	root.run("SELECT pg_reload_conf()")
	require.Empty(t, c.login(""))
	replace(t, path, "local all all peer\nhost all ann all reject\n"+open) // the node has no socket
	root.run("SELECT pg_reload_conf()")
	require.Empty(t, c.login("dbname=d"))
	require.Equal(t, http.StatusUnauthorized, c.console("whoami", token, "{}").Status)
	_, health = c.request("/healthz", "")
	require.Equal(t, "ok\n", health)
}

// TestViewOfPostgreSQL gives both servers a file with valid and invalid lines, and compares pg_hba_file_rules.
func TestViewOfPostgreSQL(t *testing.T) {
	gotest.Slow(t)
	dsn := fastitest.StartPostgres(t)
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	defer conn.Close(t.Context())
	authority := issue(t, nil, "authority", time.Hour)
	sessions := []session{{t, conn}, start(t, "--tls-client-ca", authority.certFile, "--hba-file", writeRules(t, "host all all all trust")).connect("")}
	var views []string
	for _, s := range sessions {
		path := s.value("SHOW hba_file")
		require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(path), "team"), []byte("ann, bob\n\"c d\" # three"), 0o644))
		require.NoError(t, os.WriteFile(path, []byte(`# a comment \
			that goes on
			local all,"sameuser" +staff,@team, eve trust # more
			host replication "a""b,c" 10.1.2.3/12 md5
			hostnossl samerole all \
				10.0.0.0 255.0.255.0 password
			host all all ::ffff:10.0.0.0/104 reject
			host all all 0/0 reject
			host all all 10.1/16 reject
			host all all 012.0x1.258 0xffff0000 reject
			hostgssenc all all all trust
			hostnogssenc all all FD00:0::1/64 scram-sha-256
			"host" a"b c"d "" samenet trust
			hostssl all all samehost cert
			hostssl all all all trust clientcert=verify-ca clientname=CN
			host all all localhost trust
			hots all all all trust
			host,local all all all trust
			host
			host all
			host all all
			host all all ::1/128,::2/128 trust
			host all all 10.0.0.0/x trust
			host all all ::1/129 trust
			host all all db/8 trust
			host all all 10.0.0.1
			host all all 10.0.0.1 trust
			host all all 10.0.0.1 ffff:: trust
			host all all 10.0.0.1 255.0.0.0,255.0.0.0 trust
			host all all all
			host all all all trust,md5
			host all all all TRUST
			local all all 10.0.0.0/8 trust
			local all "all trust
			host all all all cert
			host all all all trust more
			host all all all trust a=b
			host all all all trust clientcert=verify-ca
			hostssl all all all trust clientcert=1
			hostssl all all all trust clientname=x
		`), 0o600))
		// This PostgreSQL has no certificate, and says so for each hostssl line.
		views = append(views, s.value(`SELECT string_agg((line_number, type, database, user_name, address, netmask, auth_method, options,
			CASE WHEN type IS NOT NULL THEN NULL WHEN line_number > 34 THEN (error IS NOT NULL)::text ELSE error END)::text, E'\n' ORDER BY line_number) FROM pg_hba_file_rules`))
	}
	require.Equal(t, strings.Split(views[0], "\n"), strings.Split(views[1], "\n"))
}

// TestGuessing tries passwords in parallel on both ports. Only a few are checked, and others still get in.
func TestGuessing(t *testing.T) {
	c := start(t)
	c.connect("").run("CREATE USER ann SUPERUSER PASSWORD 'pw'", "CREATE USER bob PASSWORD 'pw'")
	guesser := c.at("127.0.0.2")
	var guesses sync.WaitGroup
	var sqlRefused, httpRefused atomic.Int64
	for range 40 {
		guesses.Go(func() {
			if guesser.login("user=ann password=wrong") == "53300" {
				sqlRefused.Add(1)
			}
		})
		guesses.Go(func() {
			if status, text := guesser.request("/write?u=ann&p=wrong", "m v=1"); status == http.StatusServiceUnavailable && strings.Contains(text, "too many failed logins") {
				httpRefused.Add(1)
			}
		})
	}
	require.Eventually(t, func() bool { return sqlRefused.Load() >= 10 && httpRefused.Load() >= 10 }, patience, 5*time.Millisecond)
	require.Empty(t, c.at("127.0.0.3").login("user=ann password=pw"))
	require.Equal(t, http.StatusNoContent, c.at("127.0.0.3").status("/write?u=ann&p=pw", "m v=1"))
	require.Empty(t, guesser.login("user=bob password=pw"))
	require.Empty(t, guesser.login(""))
	c.server.Stop(t)
	guesses.Wait()
	require.Contains(t, c.server.Log(), `"user":"ann","client":"127.0.0.2:`)
}
