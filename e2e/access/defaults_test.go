package access

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// Clearing a password locks a role, and a password for fasti locks the other superuser.
func TestClearedPasswordLocks(t *testing.T) {
	c := start(t)
	root := c.connect("user=fasti")
	root.run("CREATE ROLE ann LOGIN PASSWORD 'a'", "ALTER ROLE ann PASSWORD NULL", "CREATE ROLE bob LOGIN", "ALTER ROLE bob PASSWORD ''")
	require.Equal(t, "0", root.value("SELECT count(rolpassword)::text FROM pg_authid"))
	for _, login := range []string{"user=ann", "user=ann password=a", "user=bob password=!"} {
		require.Equal(t, "28P01", c.login(login), login)
	}
	require.Equal(t, http.StatusUnauthorized, c.status("/write?u=ann", "m v=1"))
	require.Empty(t, c.login("user=postgres"))
	root.run("ALTER ROLE postgres SET timezone = 'Europe/Berlin'", "ALTER ROLE postgres CONNECTION LIMIT 5") // neither says who may log in
	root.run("ALTER ROLE ann PASSWORD 'b'", "ALTER ROLE fasti PASSWORD 'c'")
	require.Empty(t, c.login("user=ann password=b"))
	require.Equal(t, "28P01", c.login("user=postgres"))
}

// A request through a local proxy needs a password on every route, and sees no names of tables without one.
func TestForwardedRequests(t *testing.T) {
	rules := filepath.Join(t.TempDir(), "pg_hba.conf")
	require.NoError(t, os.WriteFile(rules, []byte("host all all 127.0.0.1/32 trust\n"), 0o600))
	for _, flags := range [][]string{nil, {"--hba-file", rules}} {
		c := start(t, flags...)
		c.connect("").run("CREATE ROLE agent LOGIN SUPERUSER PASSWORD 'a'", "CREATE TABLE payroll (at timestamptz) WITH (due_column = 'at')",
			"INSERT INTO payroll VALUES (now())")
		token := c.console("login", "", `{"user": "fasti"}`).Token
		c.server.AwaitScrape(t, "the queue", func(m map[string]float64) bool {
			_, ok := m[`fasti_queue_lateness_seconds{database="fasti",schema="public",table="payroll"}`]
			return ok
		})
		for _, header := range []string{"X-Forwarded-For", "Forwarded", "X-Real-IP"} {
			for path, body := range map[string]string{"/write": "m v=1", "/prometheus/api/v1/labels": "", "/debug/pprof/cmdline": ""} {
				require.Equal(t, http.StatusUnauthorized, c.status(path, body, header, "x"), path)
			}
			for call, body := range map[string]string{"login": `{"user": "fasti"}`, "query": `{"sql": "SELECT 1"}`} {
				require.Equal(t, http.StatusUnauthorized,
					c.status("/console/api/"+call, body, header, "x", "Content-Type", "application/json", "Authorization", "Bearer "+token), call)
			}
			require.Equal(t, http.StatusNoContent, c.status("/write?u=agent&p=a", "m v=1", header, "x"))
		}
		_, metrics := c.request("/metrics", "", "X-Forwarded-For", "x")
		require.NotContains(t, metrics, "payroll")
		require.Contains(t, metrics, "\nfasti_queue_lateness_seconds ")
		_, metrics = c.request("/metrics", "", "X-Forwarded-For", "x", "Authorization", "Basic YWdlbnQ6YQ==")
		require.Contains(t, metrics, "payroll")
	}
}

// A due notification has its payload only while the role may select all values of the column.
func TestDuePayloadNeedsSelect(t *testing.T) {
	c := start(t)
	root := c.connect("")
	root.run("CREATE ROLE ann LOGIN", "CREATE TABLE q (at timestamptz, who text) WITH (due_column = 'at', due_by = 'who')", "INSERT INTO q VALUES (now(), 'x')")
	ann := c.connect("user=ann")
	for _, step := range [][2]string{
		{"GRANT SELECT (at) ON q TO ann", ""},
		{"GRANT SELECT (who) ON q TO ann", "x"},
		{"ALTER TABLE q ENABLE ROW LEVEL SECURITY", ""},
		{"ALTER TABLE q DISABLE ROW LEVEL SECURITY", "x"},
		{"REVOKE USAGE ON SCHEMA public FROM PUBLIC", ""},
	} {
		root.run(step[0])
		// A reminder from before the change may still be waiting, so the marker comes first.
		ann.run("LISTEN marker", "NOTIFY marker")
		for channel := ""; channel != "marker"; {
			n, err := ann.WaitForNotification(t.Context())
			require.NoError(t, err)
			channel = n.Channel
		}
		ann.run("LISTEN q_due")
		n, err := ann.WaitForNotification(t.Context())
		require.NoError(t, err)
		require.Equal(t, step[1], n.Payload, step[0])
	}
}

// The clients of a database that does not exist yet, or has gone, do not land in fasti.
func TestMissingDatabase(t *testing.T) {
	c := start(t)
	root := c.connect("")
	root.run("CREATE ROLE ada LOGIN", "CREATE ROLE bea LOGIN")
	require.Equal(t, "3D000", c.login("user=ada dbname=ada"))
	root.run("CREATE DATABASE ada", "DROP DATABASE ada", "CREATE DATABASE bea", "ALTER DATABASE bea RENAME TO old")
	require.Equal(t, "3D000", c.login("user=ada dbname=ada"))
	require.Equal(t, "3D000", c.login("user=bea dbname=bea"))
	root.run("CREATE DATABASE ada")
	require.Empty(t, c.login("user=ada dbname=ada"))
}

// Other users cannot reach the stores of a directory that is open to them.
func TestStoresAreClosed(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Chmod(dir, 0o755))
	fastitest.Start(t, "--data", dir)
	for _, name := range []string{"data", "raft", "etcd", "NODE"} {
		info, err := os.Stat(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, fs.FileMode(0), info.Mode().Perm()&0o077, name)
	}
}

// A setting that changes results or guards a session takes effect, or is refused.
func TestStrictSettings(t *testing.T) {
	c := start(t)
	s := c.connect("")
	for _, sql := range []string{"SET array_nulls = off", "SET transform_null_equals = on", "ALTER ROLE postgres SET timezone_abbreviations = 'India'"} {
		require.Equal(t, "0A000", s.code(sql), sql)
	}
	s.run("SET array_nulls = true", "SET timezone_abbreviations = 'default'", "CREATE TABLE t (n int)", "CREATE VIEW v AS TABLE t",
		"SET restrict_nonsystem_relation_kind = 'view, foreign-table'", "TABLE t", "TABLE pg_roles", "SELECT pg_get_viewdef('v')")
	require.Equal(t, "55000", s.code("TABLE v"))
	require.Equal(t, "55000", s.code("INSERT INTO v VALUES (1)"))
	require.Equal(t, "22023", s.code("SET restrict_nonsystem_relation_kind = 'views'"))
	s.run("SET restrict_nonsystem_relation_kind = ''", "TABLE v")

	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeSimpleProtocol, pgx.QueryExecModeExec} {
		exiting := c.connect("exit_on_error=on")
		exiting.run("BEGIN", "INSERT INTO t VALUES (1)")
		_, err := exiting.Exec(t.Context(), "SELECT 1 / $1::int", mode, 0)
		require.Equal(t, "22012", codeOf(err))
		require.True(t, exiting.IsClosed())
	}
	require.Equal(t, "0", s.value("SELECT count(*)::text FROM t"))
}

// The console needs TLS and a password from another address, and its token is good only as it was issued.
func TestConsoleOverTLS(t *testing.T) {
	server := issue(t, nil, "server", time.Hour)
	rules := writeRules(t, `
		host all postgres 127.0.0.1/32 trust
		hostssl all all 127.0.0.2/32 scram-sha-256`)
	plain := start(t, "--hba-file", rules, "--tls-cert", server.certFile, "--tls-key", server.keyFile)
	plain.connect("").run("CREATE ROLE ann LOGIN PASSWORD 'pw'")
	plain = plain.at("127.0.0.2")
	c := plain
	c.tls = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	c.tls.RootCAs.AddCert(server.Leaf)

	const ann, query = `{"user": "ann", "password": "pw"}`, `{"sql": "SELECT current_user"}`
	for _, login := range []string{`{"user": "fasti"}`, `{"user": "ann"}`, `{"user": "ann", "password": "other"}`} {
		require.Equal(t, http.StatusUnauthorized, c.console("login", "", login).Status, login)
	}
	require.Empty(t, plain.console("login", "", ann).Token)
	require.Empty(t, c.at("127.0.0.3").console("login", "", ann).Token)
	token := c.console("login", "", ann).Token
	_, rows := c.request("/console/api/query", query, "Content-Type", "application/json", "Authorization", "Bearer "+token)
	require.Contains(t, rows, `[["ann"]]`)
	require.Equal(t, http.StatusUnauthorized, plain.console("query", token, query).Status)
	require.Equal(t, http.StatusUnauthorized, c.at("127.0.0.3").console("query", token, query).Status)
	require.Equal(t, http.StatusOK, c.console("logout", token, "{}").Status)
	require.Equal(t, http.StatusUnauthorized, c.console("query", token, query).Status)
}

// The console works through a reverse proxy that ends TLS, whether that passes the Host on or not. A login needs a
// password there, and other web pages stay locked out.
func TestConsoleThroughProxy(t *testing.T) {
	c := start(t)
	c.connect("").run("CREATE ROLE ann LOGIN PASSWORD 'pw'")
	for _, keepsHost := range []bool{true, false} {
		proxy := httptest.NewTLSServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: c.server.HTTP})
			if r.SetXForwarded(); keepsHost {
				r.Out.Host = "fasti.example"
			}
		}})
		t.Cleanup(proxy.Close)
		// call sends what a browser would, from a page of the given site.
		call := func(site, name, token, body string) (reply consoleReply, text string) {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, proxy.URL+"/console/api/"+name, strings.NewReader(body))
			require.NoError(t, err)
			r.Header = http.Header{
				"Content-Type": {"application/json"}, "Authorization": {"Bearer " + token}, "Origin": {"https://fasti.example"}, "Sec-Fetch-Site": {site},
			}
			answer, err := proxy.Client().Do(r)
			require.NoError(t, err)
			defer answer.Body.Close()
			content, err := io.ReadAll(answer.Body)
			require.NoError(t, err)
			require.NoError(t, json.Unmarshal(content, &reply))
			reply.Status = answer.StatusCode
			return reply, string(content)
		}
		const own, ann = "same-origin", `{"user": "ann", "password": "pw"}`
		for _, login := range []string{`{"user": "fasti"}`, `{"user": "ann", "password": "other"}`} {
			refused, _ := call(own, "login", "", login)
			require.Equal(t, http.StatusUnauthorized, refused.Status, login)
		}
		foreign, _ := call("cross-site", "login", "", ann)
		require.Equal(t, http.StatusForbidden, foreign.Status)

		login, _ := call(own, "login", "", ann)
		editor, _ := call(own, "open", login.Token, "{}")
		query := `{"sql": "SELECT current_user", "session": "` + editor.Session + `"}`
		_, rows := call(own, "query", login.Token, query)
		require.Contains(t, rows, `[["ann"]]`)
		call(own, "logout", login.Token, "{}")
		ended, _ := call(own, "query", login.Token, query)
		require.Equal(t, http.StatusUnauthorized, ended.Status)
	}
}
