package logictest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// storedKinds are the kinds of stored SQL. create stores the text expression <x> in objects whose names
// begin with <n>, and use evaluates it. Where no subquery may stand, <call> calls a function with <x>.
// A condition shows its operand through note, and a write goes through run.
var storedKinds = []struct{ name, create, use string }{
	{"view", "CREATE VIEW <n> AS SELECT <x> AS v", "(SELECT v FROM <n>)"},
	{"invoker", "CREATE VIEW <n> WITH (security_invoker) AS SELECT <x> AS v", "(SELECT v FROM <n>)"},
	{"matview", "CREATE MATERIALIZED VIEW <n> AS SELECT <x> AS v", "(SELECT v FROM <n>)"},
	{"quoted", "CREATE FUNCTION <n>() RETURNS text LANGUAGE sql AS $b$ SELECT <call> $b$", "<n>()"},
	{"atomic", "CREATE FUNCTION <n>() RETURNS text RETURN <call>", "<n>()"},
	{"setof", "CREATE FUNCTION <n>(value text) RETURNS SETOF text STABLE LANGUAGE sql AS $b$ SELECT <x> $b$", "(SELECT v FROM <n>('') v)"},
	{"definer", "CREATE FUNCTION <n>() RETURNS text SECURITY DEFINER SET search_path FROM CURRENT LANGUAGE sql AS $b$ SELECT <x> $b$", "<n>()"},
	{"plpgsql", "CREATE FUNCTION <n>() RETURNS text LANGUAGE plpgsql AS $b$ DECLARE value text; BEGIN RETURN <x>; END $b$", "<n>()"},
	{"parameter", "CREATE FUNCTION <n>(p text DEFAULT <call>) RETURNS text RETURN p", "<n>()"},
	{"policy", `CREATE TABLE <n> AS SELECT '' AS v; ALTER TABLE <n> ENABLE ROW LEVEL SECURITY;
		CREATE POLICY p ON <n> USING (note(v || <x>))`, "(SELECT noted(v) FROM <n>)"},
	{"domain", "CREATE DOMAIN <n> AS text CHECK (note(VALUE || <call>))", "noted(''::text::<n>)"},
	{"typedefault", "CREATE DOMAIN <n>_d AS text DEFAULT <call>; CREATE TABLE <n> (v <n>_d)", "run('INSERT INTO <n> DEFAULT VALUES RETURNING v')"},
	{"default", "CREATE TABLE <n> (v text DEFAULT <call>)", "run('INSERT INTO <n> DEFAULT VALUES RETURNING v')"},
	{"check", "CREATE TABLE <n> (v text CHECK (note(<call>)))", "noted(run('INSERT INTO <n> DEFAULT VALUES RETURNING v'))"},
	{
		"trigger", "CREATE TABLE <n> (v text); CREATE TRIGGER g BEFORE INSERT ON <n> FOR EACH ROW WHEN (note(<call>)) EXECUTE FUNCTION pass()",
		"noted(run('INSERT INTO <n> DEFAULT VALUES RETURNING v'))",
	},
	// These must be immutable, so they can only be the inner kind.
	{"generated", "CREATE TABLE <n> (k int, v text GENERATED ALWAYS AS (home()) STORED)", "run('INSERT INTO <n> VALUES (1) RETURNING v')"},
	{"index", "CREATE TABLE <n> (v text); CREATE INDEX ON <n> ((1 / (v = home())::int))", "run('INSERT INTO <n> VALUES (''inside'') RETURNING v')"},
}

// TestNestedStoredSQL nests each kind of stored SQL in each kind, with different owners and search paths.
// Each text reports what its names mean and whose policies apply, before and after the text within it.
// The answers must be PostgreSQL's, also when one of the roles lacks a privilege. The oracle is version 15,
// because later ones restrict the search path while they fill a materialized view or an index, and Fasti does not.
func TestNestedStoredSQL(t *testing.T) {
	gotest.Slow(t)
	var servers []*pgx.Conn
	for _, dsn := range []string{fastitest.StartPostgres15(t), fastitest.Start(t, "--in-memory").DSN()} {
		conn, err := pgx.Connect(t.Context(), dsn)
		require.NoError(t, err)
		defer conn.Close(t.Context())
		servers = append(servers, conn)
	}
	both := func(sql string, replacements ...string) {
		sql = strings.NewReplacer(replacements...).Replace(sql)
		for _, conn := range servers {
			_, err := conn.Exec(t.Context(), sql)
			require.NoError(t, err, sql)
		}
	}
	become := func(role string) { both("SET ROLE <r>; SET search_path = <r>, public", "<r>", role) }
	both(`CREATE FUNCTION note(text) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RETURN set_config('my.note', $1, true) IS NOT NULL; END $$;
		CREATE FUNCTION noted(text) RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN current_setting('my.note'); END $$;
		CREATE FUNCTION run(q text, OUT v text) LANGUAGE plpgsql AS $$ BEGIN EXECUTE q INTO v; END $$;
		CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NEW; END $$;
		CREATE ROLE inside; CREATE ROLE outside; CREATE ROLE caller`)
	roles := []string{"inside", "outside", "caller"}
	for _, s := range roles {
		both(`CREATE SCHEMA <s> AUTHORIZATION <s>; GRANT USAGE ON SCHEMA <s> TO public; ALTER DEFAULT PRIVILEGES FOR ROLE <s> GRANT ALL ON TABLES TO public;
			CREATE FUNCTION <s>.home() RETURNS text IMMUTABLE RETURN '<s>';
			CREATE TABLE <s>.secret (who text); ALTER TABLE <s>.secret ENABLE ROW LEVEL SECURITY`, "<s>", s)
		for _, r := range roles {
			both(`INSERT INTO <s>.secret VALUES ('<s> as <r>'); GRANT SELECT ON <s>.secret TO <r>;
				CREATE POLICY <r> ON <s>.secret TO <r> USING (who LIKE '% <r>')`, "<s>", s, "<r>", r)
		}
	}
	define := func(name, create, within string) {
		const probe = "home() || '/' || current_user || '/' || (SELECT who FROM secret)"
		x, call := fmt.Sprintf("%s || ' [' || %s || '] ' || %[1]s", probe, within), "home() || "+name+"_f()"
		if !strings.Contains(within, "SELECT") {
			call = within + " || " + call
		}
		both("CREATE FUNCTION <n>_f() RETURNS text RETURN <x>; "+create, "<n>", name, "<x>", x, "<call>", call)
	}
	var queries []string
	for _, inner := range storedKinds {
		become("inside")
		define("inside.a_"+inner.name, inner.create, "''")
		become("outside")
		for _, outer := range storedKinds[:len(storedKinds)-2] {
			name := "outside." + inner.name + "_in_" + outer.name
			define(name, outer.create, strings.ReplaceAll(inner.use, "<n>", "inside.a_"+inner.name))
			queries = append(queries, "SELECT "+strings.ReplaceAll(outer.use, "<n>", name)+" || home()")
		}
	}
	for _, denied := range append([]string{"CURRENT_USER"}, roles...) { // a superuser loses nothing
		both("RESET ROLE; GRANT SELECT ON <all> TO inside, outside, caller; REVOKE SELECT ON <all> FROM "+denied, "<all>", "inside.secret, outside.secret, caller.secret")
		become("caller")
		for _, query := range queries {
			var answers [2]string
			for i, conn := range servers {
				if err := conn.QueryRow(t.Context(), query).Scan(&answers[i]); err != nil {
					require.Contains(t, roles, denied, "%s: %v", query, err)
					answers[i] = err.Error()
				}
			}
			if answers[0] != answers[1] {
				t.Errorf("%s without the privileges of %s:\nwant %s\ngot  %s", query, denied, answers[0], answers[1])
			}
		}
	}
}
