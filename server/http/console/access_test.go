package console_test

import (
	"net/http"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLogin(t *testing.T) {
	root := start(t)
	root.run("", `CREATE TABLE secrets (s text); CREATE ROLE reader LOGIN PASSWORD 'pw' CONNECTION LIMIT 1;
		CREATE ROLE team NOLOGIN; CREATE ROLE late LOGIN PASSWORD 'pw' VALID UNTIL '2001-01-01'`)
	for _, c := range [][2]string{{"reader", ""}, {"reader", "wrong"}, {"nobody", "pw"}, {"", ""}, {"team", ""}, {"late", "pw"}} {
		r := root.call("login", object{"user": c[0], "password": c[1]})
		require.Equal(t, http.StatusUnauthorized, r.Status, c)
		require.Empty(t, r.Token)
	}

	reader := root.as("reader", "pw")
	require.Equal(t, reply{Status: http.StatusOK, User: "reader", Node: 1}, reader.call("whoami", object{}))
	require.True(t, root.call("whoami", object{}).Superuser)
	for _, sql := range []string{"TABLE secrets", "SET ROLE fasti", "SET SESSION AUTHORIZATION fasti"} {
		require.Equal(t, "42501", reader.try("", sql).Error.Code, sql)
	}
	reader.open()
	require.Equal(t, http.StatusTooManyRequests, reader.try("", "SELECT 1").Status)

	reader.call("logout", object{})
	for _, token := range []string{"", "wrong", reader.token} {
		for _, name := range []string{"whoami", "logout", "open", "close", "query", "cancel"} {
			require.Equal(t, http.StatusUnauthorized, root.call(name, object{}, "Authorization", "Bearer "+token).Status, name)
		}
	}

	// A role that logs in again and again loses its own oldest login.
	first := root.as("postgres", "")
	for range 64 {
		root.as("postgres", "")
	}
	require.Equal(t, http.StatusUnauthorized, first.try("", "SELECT 1").Status)
	root.run("", "SELECT 1")
}

func TestChangedRoleEndsLogin(t *testing.T) {
	root := start(t)
	for _, c := range []struct{ password, change string }{
		{"pw", "DROP ROLE r"},
		{"pw", "ALTER ROLE r PASSWORD 'other'"},
		{"pw", "ALTER ROLE r NOLOGIN"},
		{"pw", "ALTER ROLE r VALID UNTIL '2001-01-01'"},
		{"", "ALTER ROLE r PASSWORD 'first'"},
		{"", "DROP ROLE r; CREATE ROLE r LOGIN SUPERUSER"},
	} {
		root.run("", "DROP ROLE IF EXISTS r; CREATE ROLE r LOGIN")
		if c.password != "" {
			root.run("", "ALTER ROLE r PASSWORD '"+c.password+"'")
		}
		p := root.as("r", c.password)
		session := p.open()
		root.run("", c.change)
		require.Equal(t, http.StatusUnauthorized, p.try(session, "SELECT 1").Status, c.change)
		root.awaitSessions("0", "application_name = 'fasti console'")
	}
}

func TestOtherPagesAreRefused(t *testing.T) {
	p := start(t)
	body := object{"user": "fasti", "sql": "SELECT 1"}
	for _, c := range []struct {
		status  int
		headers []string
	}{
		{http.StatusOK, []string{"Origin", p.url}},
		{http.StatusOK, []string{"Origin", p.url, "Sec-Fetch-Site", "same-origin"}},
		{http.StatusOK, []string{"Host", "localhost:8080", "Origin", "http://localhost:8080"}},
		{http.StatusForbidden, []string{"Origin", "http://other.example"}},
		{http.StatusForbidden, []string{"Origin", "http://127.0.0.1:1"}},
		{http.StatusForbidden, []string{"Origin", "null"}},
		{http.StatusForbidden, []string{"Sec-Fetch-Site", "cross-site"}},
		{http.StatusForbidden, []string{"Sec-Fetch-Site", "same-site"}},
		{http.StatusForbidden, []string{"Host", "other.example", "Origin", "http://other.example", "Sec-Fetch-Site", "same-origin"}},
		{http.StatusForbidden, []string{"Host", "localhost.other.example"}},
		{http.StatusUnsupportedMediaType, []string{"Content-Type", "text/plain"}},
		{http.StatusUnsupportedMediaType, []string{"Content-Type", ""}},
	} {
		for _, name := range []string{"login", "query"} {
			require.Equal(t, c.status, p.call(name, body, c.headers...).Status, "%s %q", name, c.headers)
		}
	}

	// A password allows any name, such as that of a proxy.
	p.run("", "CREATE ROLE r LOGIN PASSWORD 'pw'")
	require.Equal(t, http.StatusOK, p.call("login", object{"user": "r", "password": "pw"}, "Host", "db.example").Status)

	status, header, _ := p.fetch(http.MethodOptions, "/console/api/login")
	require.Equal(t, http.StatusMethodNotAllowed, status)
	require.Empty(t, header.Get("Access-Control-Allow-Origin"))
}

func TestRoutesAndHeaders(t *testing.T) {
	p := start(t)
	status, header, body := p.fetch(http.MethodGet, "/")
	require.Equal(t, http.StatusOK, status)
	policy := header.Get("Content-Security-Policy")
	require.NotContains(t, policy, "unsafe")
	require.Contains(t, body, regexp.MustCompile(`'nonce-(\w+)'`).FindStringSubmatch(policy)[1])
	_, header, _ = p.fetch(http.MethodGet, "/")
	require.NotEqual(t, policy, header.Get("Content-Security-Policy"))

	for path, method := range map[string]string{"/": http.MethodGet, "/console/missing.js": http.MethodGet, "/console/api/query": http.MethodPost} {
		_, header, _ = p.fetch(method, path)
		require.Contains(t, header.Get("Content-Security-Policy"), "frame-ancestors 'none'", path)
		require.Equal(t, "nosniff", header.Get("X-Content-Type-Options"), path)
	}
	for path, want := range map[string]int{
		"/healthz": 200, "/readyz": 200, "/metrics": 200, "/ping": 204, "/write": 405,
		"/missing": 404, "/console/api/query": 404, "/console/..%2Fdoc.go": 404,
	} {
		status, _, _ = p.fetch(http.MethodGet, path)
		require.Equal(t, want, status, path)
	}
}
