package console_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

// Logins, sessions and queries reach the database that they name, if the role may connect to it.
func TestDatabases(t *testing.T) {
	root := start(t)
	root.run("", "CREATE DATABASE shop")
	root.run("", "CREATE ROLE clerk LOGIN; REVOKE CONNECT ON DATABASE fasti FROM PUBLIC")
	const current = "SELECT current_database()"
	require.Equal(t, [][]any{{"fasti"}}, root.run("", current))

	clerk := root
	clerk.token = root.call("login", object{"user": "clerk", "database": "shop"}).Token
	session := clerk.call("open", object{"database": "shop"}).Session
	require.Equal(t, [][]any{{"shop"}}, clerk.run(session, current))
	require.Equal(t, [][]any{{"shop"}}, clerk.call("query", object{"sql": current, "database": "shop"}).Results[0].Rows)
	require.Equal(t, http.StatusBadRequest, clerk.call("query", object{"sql": current, "session": session, "database": "postgres"}).Status)

	for database, want := range map[string]int{"": http.StatusForbidden, "missing": http.StatusNotFound, "shop\x00TimeZone\x00UTC": http.StatusBadRequest} {
		for _, name := range []string{"login", "open", "query"} {
			require.Equal(t, want, clerk.call(name, object{"user": "clerk", "sql": current, "database": database}).Status, "%s %q", name, database)
		}
	}

	// Opening a session needs no body.
	request := root.request("open", nil)
	request.Body, request.ContentLength = http.NoBody, 0
	opened, err := send(request)
	require.NoError(t, err)
	require.NotEmpty(t, opened.Session)
}

// With catalogPath, a function of the database does not stand in for a built-in one.
func TestCatalogPath(t *testing.T) {
	p := start(t)
	p.run("", `CREATE FUNCTION public.pg_get_userbyid(oid) RETURNS name LANGUAGE sql AS $$ SELECT 'other'::name $$;
		ALTER DATABASE fasti SET search_path = public, pg_catalog`)
	for catalogPath, want := range map[bool]string{false: "other", true: "fasti"} {
		r := p.call("query", object{"sql": "SELECT pg_get_userbyid('fasti'::regrole::oid)", "catalogPath": catalogPath})
		require.Equal(t, [][]any{{want}}, r.Results[0].Rows)
	}
}
