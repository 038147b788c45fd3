package undo

import (
	"bytes"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestDroppedTogether brings back tables that were tied to other tables or objects.
func TestDroppedTogether(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	server := fastitest.Start(t, "--in-memory")
	for name, test := range map[string]func(client){
		"losses of others": testLossesOfOthers, "shared sequence": testSharedSequence, "cycle of policies": testPolicyCycle, "reassigned": testReassigned,
	} {
		t.Run(name, func(t *testing.T) { test(inNewDatabase(t, server)) })
	}
}

func testLossesOfOthers(c client) {
	c.run(`CREATE TABLE banned (id serial); INSERT INTO banned DEFAULT VALUES; CREATE VIEW bans AS TABLE banned;
		CREATE TABLE posts (id int DEFAULT nextval('banned_id_seq'), n int DEFAULT 1); CREATE POLICY stays ON posts USING (true);
		CREATE POLICY hide ON posts AS RESTRICTIVE USING (id NOT IN (TABLE bans))`, "TRUNCATE banned; DROP TABLE banned CASCADE")
	require.Contains(c.t, c.noticesOf("SELECT fasti.undrop('banned')"),
		`not brought back: policy "hide" of table public.posts, the default of column "id" of table public.posts, view public.bans`+"\n")
}

func testSharedSequence(c client) {
	for _, column := range []string{"serial", "int GENERATED ALWAYS AS IDENTITY"} {
		for _, order := range [][2]string{{"a", "b"}, {"b", "a"}} {
			c.run("CREATE TABLE a (id "+column+"); CREATE TABLE b (id int DEFAULT nextval('a_id_seq')); INSERT INTO a DEFAULT VALUES", "DROP TABLE a, b")
			for _, name := range order {
				c.run("SELECT fasti.undrop('"+name+"')", "INSERT INTO "+name+" DEFAULT VALUES")
			}
			c.expect("1 2 3", "TABLE a UNION ALL TABLE b ORDER BY 1")
			c.expect("public.a_id_seq|1", "SELECT pg_get_serial_sequence('a', 'id'), count(*) FROM pg_sequences")
			c.run("DROP TABLE a, b")
		}
	}
}

func testPolicyCycle(c client) {
	c.run(`CREATE SCHEMA s; CREATE TABLE s.a (n int PRIMARY KEY); INSERT INTO s.a VALUES (1); CREATE TABLE s.b (n int REFERENCES s.a);
		CREATE TABLE s.c (n int) PARTITION BY LIST (n); CREATE TABLE s.c1 PARTITION OF s.c DEFAULT;
		CREATE POLICY p ON s.a USING (n IN (TABLE s.b)); CREATE POLICY p ON s.b USING (n IN (TABLE s.c));
		CREATE POLICY p ON s.c FOR DELETE USING (n IN (TABLE s.a))`)
	const state = "SELECT tablename, qual FROM pg_policies UNION ALL SELECT conname, '' FROM pg_constraint WHERE contype = 'f' ORDER BY 1"
	want := c.run(state)
	for _, undrop := range []string{"SELECT fasti.undrop('s.b')", "SELECT fasti.undrop(name) FROM fasti.kept_tables WHERE partition_of IS NULL"} {
		c.expect(want, "DROP SCHEMA s CASCADE", undrop, state)
		c.expect("", listKept)
	}
}

func testReassigned(c client) {
	c.run(`CREATE ROLE leaver; CREATE ROLE heir; GRANT CREATE ON SCHEMA public TO heir; CREATE TABLE t (id serial PRIMARY KEY, n int UNIQUE);
		INSERT INTO t DEFAULT VALUES; ALTER TABLE t OWNER TO leaver; GRANT SELECT ON t TO PUBLIC`, "DROP TABLE t", "REASSIGN OWNED BY leaver TO heir", "SET ROLE leaver")
	c.fails("42501", "SELECT fasti.undrop('t')")
	c.expect("heir", "RESET ROLE", "DROP ROLE leaver", "SET ROLE heir", "SELECT former_owner FROM fasti.kept_tables")
	require.Empty(c.t, c.noticesOf("SELECT fasti.undrop('t')"))
	c.expect("1 2", "INSERT INTO t DEFAULT VALUES", "SELECT id FROM t ORDER BY 1")
	c.expect("{heir=arwdDxtm/heir,=r/heir}", "SELECT relacl FROM pg_class WHERE relname = 't'")
}

// TestPrometheusSchema drops the endpoint's schema, which has an empty table and a trigger, and writes to it again.
func TestPrometheusSchema(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	server := fastitest.Start(t, "--in-memory")
	c := connect(t, server.DSN())
	send := func(millisecond byte) {
		// A request of remote write with one sample of up, as a Snappy literal.
		body := append([]byte("\x1f\x78\x0a\x1d\x0a\x0e\x0a\x08__name__\x12\x02up\x12\x0b\x09\x00\x00\x00\x00\x00\x00\xf0\x3f\x10"), millisecond)
		answer, err := http.Post("http://"+server.HTTP+"/prometheus/api/v1/write", "application/x-protobuf", bytes.NewReader(body))
		require.NoError(t, err)
		require.NoError(t, answer.Body.Close())
		require.Equal(t, http.StatusNoContent, answer.StatusCode)
		fastitest.AwaitValue(t, c.dsn, "SELECT count(*)::text FROM pg_views WHERE viewname = 'up'", "1")
	}
	send(1)
	c.run("DROP SCHEMA prometheus CASCADE", "SELECT fasti.undrop(name) FROM fasti.kept_tables")
	send(2)
	c.expect("2", "SELECT count(*) FROM metrics.up")
	c.expect("0", "DELETE FROM prometheus.series", "SELECT series FROM prometheus.totals")
}
