package statement_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/node"
)

// entryPoints are the ways in which a statement reaches Run. Each has the statement in place of %s. It
// must be a query, and may write in its WITH clause.
var entryPoints = map[string]string{
	"client":          "%s",
	"block":           "BEGIN; %s; COMMIT",
	"EXECUTE":         "PREPARE p AS %s; EXECUTE p",
	"EXPLAIN ANALYZE": "EXPLAIN ANALYZE %s",
	"COPY TO":         "COPY (%s) TO STDOUT",
	"cursor":          "DECLARE c CURSOR WITH HOLD FOR %s",
	"function":        "DO $$ DECLARE r record; BEGIN %s INTO r; END $$",
	"loop":            "DO $$ DECLARE r record; BEGIN FOR r IN %s LOOP END LOOP; END $$",
}

// client is a connection that keeps its notices and notifications.
type client struct {
	*pgconn.PgConn
	t     *testing.T
	heard []string
}

// startNode starts a node in memory, and returns a function that connects to it.
func startNode(t *testing.T) (connect func(*testing.T) *client) {
	c := config.Default()
	c.Memory, c.SQL, c.HTTP, c.RPC, c.Cache = true, "127.0.0.1:0", "", "", 64<<20
	n, err := node.Start(t.Context(), node.Options{Config: c})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, n.Close(context.Background())) })
	return func(t *testing.T) *client {
		c := &client{t: t}
		options, err := pgx.ParseConfig(n.DSN())
		require.NoError(t, err)
		options.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { c.heard = append(c.heard, n.Message) }
		options.OnNotification = func(_ *pgconn.PgConn, n *pgconn.Notification) { c.heard = append(c.heard, n.Payload) }
		c.PgConn, err = pgconn.ConnectConfig(t.Context(), &options.Config)
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close(context.Background()) })
		return c
	}
}

// value runs some statements, and returns the first value of the last one, if it has any.
func (c *client) value(sql string) string {
	c.t.Helper()
	results, err := c.Exec(c.t.Context(), sql).ReadAll()
	require.NoError(c.t, err, sql)
	if rows := results[len(results)-1].Rows; len(rows) > 0 {
		return string(rows[0][0])
	}
	return ""
}

// withConflict runs sql, which must want a row that change updates. A rival makes that change first, and
// commits it when sql has begun to wait for the row.
func (c *client) withConflict(rival *client, change, sql string) error {
	rival.value("BEGIN; " + change)
	ended := make(chan error, 1)
	go func() { ended <- c.Exec(c.t.Context(), sql).Close() }()
	for rival.value(fmt.Sprintf("SELECT cardinality(pg_blocking_pids(%d))", c.PID())) == "0" {
		select {
		case err := <-ended:
			require.FailNow(c.t, "the statement has not waited", "%v", err)
		case <-time.After(time.Millisecond):
		}
	}
	rival.value("COMMIT")
	return <-ended
}

func codeOf(t *testing.T, err error) string {
	t.Helper()
	var e *pgconn.PgError
	require.ErrorAs(t, err, &e)
	return e.Code
}

// Every entry point makes every check. The test sends each a statement that fails one.
func TestChecks(t *testing.T) {
	connect := startNode(t)
	connect(t).value("CREATE TABLE t (id int PRIMARY KEY); CREATE MATERIALIZED VIEW empty AS SELECT 1 AS id WITH NO DATA; CREATE ROLE nobody")
	for _, check := range []struct{ name, setup, query, code string }{
		{"privileges", "SET ROLE nobody", "SELECT id FROM t", "42501"},
		{"locks in a read-only transaction", "SET default_transaction_read_only = on", "SELECT id FROM t FOR UPDATE", "25006"},
		{"writes in a read-only transaction", "SET default_transaction_read_only = on", "WITH d AS (DELETE FROM t RETURNING id) SELECT id FROM d", "25006"},
		{"populated views", "", "SELECT id FROM empty", "55000"},
	} {
		for name, form := range entryPoints {
			t.Run(check.name+"/"+name, func(t *testing.T) {
				c := connect(t)
				c.value(check.setup + "; SELECT 1")
				require.Equal(t, check.code, codeOf(t, c.Exec(t.Context(), fmt.Sprintf(form, check.query)).Close()))
			})
		}
	}
}

// effects has one effect of each kind that a restart must undo. Each shows the number of its attempt,
// which a sequence counts because no restart undoes that.
const effects = `pg_notify('c', 'notified ' || n), pg_advisory_lock(n),
	set_config('app.attempts', current_setting('app.attempts') || n, false)`

// A statement that meets a changed row runs again, and only the effects of its last attempt remain. The
// test injects one conflict at each entry point, with the effects in the statement or in a function.
func TestRestartUndoesEffects(t *testing.T) {
	connect := startNode(t)
	connect(t).value(`CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0);
		CREATE TABLE log (attempt int8); CREATE SEQUENCE attempts;
		CREATE FUNCTION act(n int8) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
			PERFORM ` + effects + `; INSERT INTO log VALUES (n); RAISE NOTICE 'raised %', n; RETURN 1; END $$`)
	for _, source := range []struct {
		name, list, log string
		heard           []string
	}{
		{"built-in functions", effects, "", []string{"notified 2"}},
		{"own function", "act(n)", "2", []string{"raised 2", "notified 2"}},
	} {
		query := "WITH e AS MATERIALIZED (SELECT " + source.list + " FROM nextval('attempts') n) " +
			"SELECT v FROM t WHERE id = (SELECT length(left(e::text, 1)) FROM e) FOR UPDATE OF t"
		for name, form := range entryPoints {
			t.Run(source.name+"/"+name, func(t *testing.T) {
				c := connect(t)
				c.value("DELETE FROM log; SELECT setval('attempts', 1, false); SET app.attempts = ''; LISTEN c")
				require.NoError(t, c.withConflict(connect(t), "UPDATE t SET v = v + 1", fmt.Sprintf(form, query)))
				require.Equal(t, "2", c.value("SELECT last_value FROM attempts"))
				require.Equal(t, "2", c.value("SHOW app.attempts"))
				require.Equal(t, source.log, c.value("SELECT string_agg(attempt::text, ',') FROM log"))
				require.Equal(t, "t", c.value("SELECT pg_advisory_unlock(2)"))
				// Notifications arrive in order, so one of the first attempt would come first.
				for len(c.heard) == 0 || !strings.HasPrefix(c.heard[len(c.heard)-1], "notified") {
					require.NoError(t, c.WaitForNotification(t.Context()))
				}
				require.Equal(t, source.heard, c.heard)
				require.Equal(t, "f", c.value("SELECT pg_advisory_unlock(1)"))
			})
		}
	}
}

// A conflict in a referential action repeats only the action, and its triggers fire once for each row.
func TestRestartOfReferentialAction(t *testing.T) {
	connect := startNode(t)
	c := connect(t)
	c.value(`CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1);
		CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON UPDATE CASCADE, v int);
		INSERT INTO child VALUES (1, 1, 0), (2, 1, 0); CREATE SEQUENCE attempts;
		CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '% %', NEW.id, NEW.v; RETURN NULL; END $$;
		CREATE TRIGGER tell AFTER UPDATE ON child FOR EACH ROW EXECUTE FUNCTION tell(); SET fasti.batch_rows = 1`)
	require.NoError(t, c.withConflict(connect(t), "UPDATE child SET v = 7 WHERE id = 2", "UPDATE parent SET id = 1 + nextval('attempts')"))
	require.ElementsMatch(t, []string{"1 0", "2 7"}, c.heard)
	require.Equal(t, "2,2", c.value("SELECT string_agg(parent::text, ',') FROM child"))
}

// Under REPEATABLE READ a conflict needs a new transaction. Only an autocommit statement gets one
// without the client, and not after a part of it has been committed.
func TestRestartOfTransaction(t *testing.T) {
	connect := startNode(t)
	connect(t).value("CREATE TABLE t (id int PRIMARY KEY, v int); CREATE TABLE log (n int)")
	const update = "UPDATE t SET v = v + 1"
	for _, c := range []struct{ name, sql, code, result string }{
		{"autocommit", update, "", "11 0"},
		{"DO", "DO $$ BEGIN INSERT INTO log VALUES (1); " + update + "; END $$", "", "11 1"},
		{"block", "BEGIN; " + update, "40001", "10 0"},
		{"after a commit", "DO $$ BEGIN INSERT INTO log VALUES (1); COMMIT; " + update + "; END $$", "40001", "10 1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			victim, rival := connect(t), connect(t)
			victim.value("DELETE FROM log; DELETE FROM t; INSERT INTO t VALUES (1, 0); SET default_transaction_isolation = 'repeatable read'")
			if err := victim.withConflict(rival, "UPDATE t SET v = 10", c.sql); c.code == "" {
				require.NoError(t, err)
			} else {
				require.Equal(t, c.code, codeOf(t, err))
			}
			require.Equal(t, c.result, rival.value("SELECT v || ' ' || (SELECT count(*) FROM log) FROM t"))
		})
	}
}
