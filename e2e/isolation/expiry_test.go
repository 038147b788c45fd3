package isolation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// expiryClient is a connection of the tests of ttl_column. PostgreSQL has no such option, so the
// expected results are written out.
type expiryClient struct {
	t *testing.T
	*pgx.Conn
}

func newExpiryClient(t *testing.T, dsn func() string) expiryClient {
	c, err := pgx.Connect(t.Context(), dsn())
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return expiryClient{t, c}
}

// answer returns the SQLSTATE of a failure, or else the rows or the command tag of the last
// statement. The words PAST and FUTURE stand for times.
func (c expiryClient) answer(sql string) string {
	sql = strings.NewReplacer("PAST", "timestamptz '2001-01-01Z'", "FUTURE", "timestamptz '2201-01-01Z'").Replace(sql)
	results, err := c.PgConn().Exec(c.t.Context(), sql).ReadAll()
	var pg *pgconn.PgError
	if errors.As(err, &pg) {
		c.t.Log(sql, err)
		return pg.Code
	} else if err != nil {
		return err.Error()
	}
	last := results[len(results)-1]
	if len(last.Rows) == 0 {
		return last.CommandTag.String()
	}
	var rows []string
	for _, row := range last.Rows {
		rows = append(rows, string(bytes.Join(row, []byte("|"))))
	}
	return strings.Join(rows, " ")
}

func (c expiryClient) expect(sql, want string) {
	c.t.Helper()
	require.Equal(c.t, want, c.answer(sql), sql)
}

func (c expiryClient) await(sql, want string) {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline) && c.answer(sql) != want; {
		time.Sleep(20 * time.Millisecond)
	}
	c.expect(sql, want)
}

// awaitStored waits until a table stores n rows, expired or not.
func (c expiryClient) awaitStored(table string, n int) {
	c.t.Helper()
	c.await("SELECT rows FROM fasti.tables WHERE table_name = '"+table+"'", fmt.Sprint(n))
}

func TestExpiry(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	if *postgresFlag {
		t.Skip("PostgreSQL has no ttl_column")
	}
	dsn := server(t)
	for name, test := range map[string]func(*testing.T, func() string){
		"statements": testExpiryStatements, "column types": testExpiryTypes, "DDL": testExpiryDDL,
		"foreign keys": testExpiryForeignKeys, "instant": testExpiryInstant, "extension": testExpiryExtension,
		"one winner": testExpiryWinner, "removal": testExpiryRemoval,
	} {
		t.Run(name, func(t *testing.T) {
			fastitest.Parallel(t) // most of them wait for the remover
			test(t, dsn)
		})
	}
}

// Each statement runs in a transaction that has just inserted the expired rows 1 and 2, which the
// remover therefore cannot take away first.
func testExpiryStatements(t *testing.T, dsn func() string) {
	c := newExpiryClient(t, dsn)
	const all = "; SELECT id, u FROM msg ORDER BY id"
	for _, layout := range []string{"", ", time_column = 'id', time_unit = 's', slice = '1 hour'"} {
		c.expect("CREATE TABLE msg (id int PRIMARY KEY, u text UNIQUE, n int, at timestamptz) WITH (ttl_column = 'at'"+layout+`);
			CREATE INDEX ON msg (n); CREATE UNIQUE INDEX ON msg (lower(u)) WHERE n > 0; CREATE VIEW msg_view AS SELECT id, n FROM msg;
			INSERT INTO msg VALUES (3, 'c', 3, FUTURE), (4, 'd', 4, NULL)`, "INSERT 0 2")
		for _, x := range [][2]string{
			{"SELECT count(*), min(id), min(n) FROM msg", "2|3|3"},
			{"SELECT min(n) FROM msg", "3"},
			{"SELECT id FROM msg WHERE id = 1", "SELECT 0"},
			{"SELECT id FROM msg WHERE id IN (1, 3) OR u = 'b'", "3"},
			{"SELECT n FROM msg WHERE n = 2", "SELECT 0"},
			{"SELECT n FROM msg ORDER BY n LIMIT 1", "3"},
			{"SELECT DISTINCT n FROM msg ORDER BY n", "3 4"},
			{"SELECT id FROM msg WHERE 12 / (n - 1) = 6", "3"},
			{"SELECT id FROM msg_view ORDER BY id", "3 4"},
			{"SELECT count(*) FROM msg TABLESAMPLE BERNOULLI (100)", "2"},
			{"SELECT k, m.id FROM (VALUES (1), (3)) v (k) LEFT JOIN msg m ON m.id = k ORDER BY k", "1| 3|3"},
			{"SELECT k, (SELECT n FROM msg WHERE id = k LIMIT 1) FROM (VALUES (1), (3)) v (k) ORDER BY k", "1| 3|3"},
			{"WITH m AS MATERIALIZED (SELECT id FROM msg) SELECT count(*) FROM m, m o", "4"},
			{"WITH RECURSIVE r (k) AS (SELECT 4 UNION ALL SELECT id FROM msg, r WHERE id = k - 1) SELECT min(k) FROM r", "3"},
			{"SELECT id FROM msg ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED", "3"},
			{"COPY msg TO STDOUT", "COPY 2"},
			{"UPDATE msg SET at = FUTURE", "UPDATE 2"},
			{"UPDATE msg SET at = now() WHERE id = 3" + all, "4|d"},
			{"DELETE FROM msg_view WHERE id < 4", "DELETE 1"},

			{"INSERT INTO msg VALUES (1, 'x')" + all, "1|x 3|c 4|d"},
			{"INSERT INTO msg VALUES (5, 'a')" + all, "3|c 4|d 5|a"},
			{"INSERT INTO msg VALUES (5, 'A', 5)" + all, "3|c 4|d 5|A"},
			{"INSERT INTO msg VALUES (1, 'a', 1)" + all, "1|a 3|c 4|d"},
			{"INSERT INTO msg VALUES (1, 'b', 1), (2, 'a', 2); SELECT id FROM msg WHERE u = 'a'", "2"},
			{"SET LOCAL fasti.batch_rows = 1; INSERT INTO msg VALUES (1, 'x'), (5, 'a')" + all, "1|x 3|c 4|d 5|a"},
			{"WITH i AS (INSERT INTO msg VALUES (1, 'x')) INSERT INTO msg VALUES (5, 'a')" + all, "1|x 3|c 4|d 5|a"},
			{"WITH i AS (INSERT INTO msg VALUES (5, 'a')) INSERT INTO msg VALUES (1, 'x')" + all, "1|x 3|c 4|d 5|a"},
			{"INSERT INTO msg VALUES (1, 'x'), (1, 'y')", "23505"},
			{"INSERT INTO msg VALUES (1, 'c')", "23505"},
			{"INSERT INTO msg VALUES (4, 'a')", "23505"},
			{"INSERT INTO msg VALUES (1, 'x'), (1, 'y'), (3, 'z'), (5, 'b') ON CONFLICT DO NOTHING RETURNING id, u", "1|x 5|b"},
			{"INSERT INTO msg VALUES (1, 'b') ON CONFLICT (id) DO NOTHING" + all, "1|b 3|c 4|d"},
			{"INSERT INTO msg VALUES (1, 'x', 7), (3, 'b', 7) ON CONFLICT (id) DO UPDATE SET n = msg.n + 1, u = excluded.u RETURNING n", "7 4"},
			{"UPSERT INTO msg (id, u) VALUES (1, 'x'); SELECT u, n FROM msg WHERE id = 1", "x|"},
			{"UPDATE msg SET id = id - 2" + all, "1|c 2|d"},
			{"UPDATE msg SET u = 'a' WHERE id = 4" + all, "3|c 4|a"},
			{`MERGE INTO msg USING (VALUES (1), (3)) v (k) ON id = k
				WHEN MATCHED THEN UPDATE SET u = 'b' WHEN NOT MATCHED THEN INSERT VALUES (k, 'x')` + all, "1|x 3|b 4|d"},
			{"SAVEPOINT s; INSERT INTO msg VALUES (1, 'x'); ROLLBACK TO s; INSERT INTO msg VALUES (1, 'y')" + all, "1|y 3|c 4|d"},
		} {
			c.expect("BEGIN; INSERT INTO msg VALUES (1, 'a', 1, PAST), (2, 'b', 2, '-infinity')", "INSERT 0 2")
			if got := c.answer(x[0]); got != x[1] {
				t.Errorf("%s%s: got %q, want %q", x[0], layout, got, x[1])
			}
			c.expect("ROLLBACK", "ROLLBACK")
		}
		c.expect("BEGIN; INSERT INTO msg VALUES (1, 'a', 1, PAST), (2, 'b', 2, PAST)", "INSERT 0 2")
		_, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader("1,x\n5,b\n"), "COPY msg (id, u) FROM STDIN (FORMAT csv)")
		require.NoError(t, err)
		c.expect("COMMIT"+all, "1|x 3|c 4|d 5|b")

		// A prepared statement reuses its operators, which must forget the rows that they deleted.
		for range 5 {
			_, err := c.Exec(t.Context(), "INSERT INTO msg VALUES ($1, 'again', 1, '2001-01-01Z')", 9)
			require.NoError(t, err)
		}
		c.expect("DROP TABLE msg CASCADE", "DROP TABLE")
	}
}

func testExpiryTypes(t *testing.T, dsn func() string) {
	c := newExpiryClient(t, dsn)
	c.expect("SET TimeZone = 'Asia/Tokyo'", "SET")
	for i, x := range []struct{ column, options, value string }{
		{"timestamp", ", ttl_zone = 'UTC'", "(now() AT TIME ZONE 'UTC') + k * interval '1 hour'"},
		{"int", ", ttl_unit = 's'", "extract(epoch FROM now()) + k * 3600"},
		{"bigint", ", ttl_unit = 'ms'", "(extract(epoch FROM now()) + k * 3600) * 1e3"},
		{"bigint", ", ttl_unit = 'ns'", "(extract(epoch FROM now()) + k * 3600) * 1e9"},
	} {
		c.expect(fmt.Sprintf(`CREATE TABLE typed%d (k int PRIMARY KEY, at %s) WITH (ttl_column = 'at'%s);
			INSERT INTO typed%[1]d SELECT k, %[4]s FROM unnest('{-2,-1,1}'::int[]) k;
			INSERT INTO typed%[1]d VALUES (-1), (1) ON CONFLICT DO NOTHING;
			SELECT k, at IS NULL FROM typed%[1]d ORDER BY k`, i, x.column, x.options, x.value), "-1|t 1|f")
	}
	for i := range 4 {
		c.awaitStored(fmt.Sprint("typed", i), 2)
	}
}

// DDL neither stumbles over expired rows nor brings them back.
func testExpiryDDL(t *testing.T, dsn func() string) {
	c := newExpiryClient(t, dsn)
	c.expect("CREATE TABLE known (v text PRIMARY KEY); INSERT INTO known VALUES ('1')", "INSERT 0 1")
	for _, ddl := range []string{
		"CREATE UNIQUE INDEX ON altered (k)",
		"CREATE UNIQUE INDEX CONCURRENTLY ON altered (k)",
		"CREATE INDEX ON altered ((v::int))",
		"ALTER TABLE altered ADD UNIQUE (k)",
		"ALTER TABLE altered ADD PRIMARY KEY (k)",
		"ALTER TABLE altered ALTER v SET NOT NULL",
		"ALTER TABLE altered ADD CHECK (v <> 'x')",
		"ALTER TABLE altered ALTER v TYPE int USING v::int",
		"ALTER TABLE altered ADD FOREIGN KEY (v) REFERENCES known",
		"ALTER TABLE altered RESET (ttl_column)",
		"ALTER TABLE altered SET (ttl_column = 'other')",
		"ALTER TABLE altered DROP at CASCADE",
	} {
		c.expect(`CREATE TABLE altered (k int, v text, at timestamptz, other timestamptz) WITH (ttl_column = 'at', time_column = '');
			INSERT INTO altered VALUES (1, '1', FUTURE), (1, 'x', PAST), (1, NULL, PAST)`, "INSERT 0 3")
		c.expect(ddl, map[byte]string{'C': "CREATE INDEX", 'A': "ALTER TABLE"}[ddl[0]])
		c.expect("SELECT k, v FROM altered", "1|1")
		c.expect("DROP TABLE altered", "DROP TABLE")
	}
}

func testExpiryForeignKeys(t *testing.T, dsn func() string) {
	c := newExpiryClient(t, dsn)
	c.expect(`CREATE TABLE topic (id int PRIMARY KEY, at timestamptz); INSERT INTO topic VALUES (1), (2);
		CREATE TABLE post (id int PRIMARY KEY, topic int REFERENCES topic, at timestamptz) WITH (ttl_column = 'at')`, "CREATE TABLE")
	c.expect("ALTER TABLE topic SET (ttl_column = 'at')", "0A000")
	c.expect("CREATE TABLE reply (post int REFERENCES post)", "0A000")
	c.expect("CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree, at timestamptz) WITH (ttl_column = 'at')", "0A000")
	c.expect("INSERT INTO post VALUES (1, 1, PAST), (2, 2, FUTURE); DELETE FROM topic WHERE id = 1", "DELETE 1")
	c.expect("DELETE FROM topic WHERE id = 2", "23503")

	// The action would give the expired row the key of the live one.
	c.expect(`INSERT INTO topic VALUES (0), (3);
		CREATE TABLE pin (topic int DEFAULT 0 UNIQUE REFERENCES topic ON DELETE SET DEFAULT, at timestamptz) WITH (ttl_column = 'at')`, "CREATE TABLE")
	c.expect("INSERT INTO pin VALUES (0, FUTURE), (3, PAST); DELETE FROM topic WHERE id = 3", "DELETE 1")
	c.expect("SELECT topic FROM pin", "0")
}

// soon is when a row expires that a test still needs for a moment. On a slow machine the moment may
// pass too early, so untilInTime repeats the setup.
const soon = "clock_timestamp() + interval '300 ms'"

func untilInTime(t *testing.T, setUp func() bool) {
	for range 100 {
		if setUp() {
			return
		}
	}
	t.Fatal("the row always expired during the setup")
}

// A row expires between the statements of READ COMMITTED, and never within a snapshot.
func testExpiryInstant(t *testing.T, dsn func() string) {
	committed, repeatable := newExpiryClient(t, dsn), newExpiryClient(t, dsn)
	committed.expect("CREATE TABLE brief (id int PRIMARY KEY, at timestamptz) WITH (ttl_column = 'at', gc_ttl = '1 hour')", "CREATE TABLE")
	const count = "SELECT count(*) FROM brief"
	var then string
	untilInTime(t, func() bool {
		committed.expect("ROLLBACK; UPSERT INTO brief VALUES (1, "+soon+")", "INSERT 0 1")
		then = committed.answer("SELECT pg_sleep(0.01); SELECT clock_timestamp()")
		return repeatable.answer("ROLLBACK; BEGIN ISOLATION LEVEL REPEATABLE READ; "+count) == "1" && committed.answer("BEGIN; "+count) == "1"
	})
	committed.await(count, "0")
	committed.expect("COMMIT", "COMMIT")
	repeatable.expect(count, "1")
	committed.awaitStored("brief", 0)
	repeatable.expect(count, "1")
	repeatable.expect("UPDATE brief SET at = FUTURE", "40001")
	committed.expect(count+" AS OF SYSTEM TIME '"+then+"'", "1")
}

// A row whose extension commits after its old expiry stays, and keeps its key and its parent.
func testExpiryExtension(t *testing.T, dsn func() string) {
	extender, producer, deleter := newExpiryClient(t, dsn), newExpiryClient(t, dsn), newExpiryClient(t, dsn)
	extender.expect(`CREATE TABLE owner (id int PRIMARY KEY); INSERT INTO owner VALUES (1);
		CREATE TABLE lease (id int PRIMARY KEY, owner int REFERENCES owner, at timestamptz) WITH (ttl_column = 'at')`, "CREATE TABLE")
	untilInTime(t, func() bool {
		extender.expect("ROLLBACK; UPSERT INTO lease SELECT id, 1, "+soon+" FROM generate_series(1, 2) id", "INSERT 0 2")
		return extender.answer("BEGIN; UPDATE lease SET at = FUTURE WHERE id = 1") == "UPDATE 1"
	})
	producer.awaitStored("lease", 1) // the remover has taken row 2, which expired after row 1
	produced, deleted := make(chan string, 1), make(chan string, 1)
	go func() { produced <- producer.answer("INSERT INTO lease VALUES (1) ON CONFLICT DO NOTHING") }()
	go func() { deleted <- deleter.answer("DELETE FROM owner") }()
	for _, c := range []expiryClient{producer, deleter} {
		extender.await(fmt.Sprintf("SELECT cardinality(pg_blocking_pids(%d)) > 0", c.PgConn().PID()), "t")
	}
	extender.expect("COMMIT", "COMMIT")
	require.Equal(t, "INSERT 0 0", <-produced)
	require.Equal(t, "23503", <-deleted)
	producer.expect("SELECT id, owner FROM lease", "1|1")
}

// Producers race each other and the remover for expired keys. Each key has exactly one winner.
func testExpiryWinner(t *testing.T, dsn func() string) {
	const clients, keys = 8, 40
	c := newExpiryClient(t, dsn)
	for _, key := range []string{"PRIMARY KEY", "UNIQUE"} {
		c.expect(fmt.Sprintf(`DROP TABLE IF EXISTS seen; CREATE TABLE seen (id int %s, client int, at timestamptz) WITH (ttl_column = 'at', time_column = '');
			INSERT INTO seen SELECT id, -1, PAST FROM generate_series(0, %d) id`, key, keys-1), fmt.Sprint("INSERT 0 ", keys))
		var wins, winner [keys]atomic.Int64
		workers(t, dsn, clients, func(_ context.Context, client int, conn *pgx.Conn) error {
			for id := range keys {
				sql, lost := fmt.Sprintf("INSERT INTO seen VALUES (%d, %d, FUTURE)", id, client), "23505"
				if client%2 == 0 {
					sql, lost = sql+" ON CONFLICT DO NOTHING", "INSERT 0 0"
				}
				if client%4 < 2 {
					sql = "SELECT 1; " + sql // with two statements the transaction locks as it writes
				}
				switch got := (expiryClient{t, conn}).answer(sql); got {
				case "INSERT 0 1":
					wins[id].Add(1)
					winner[id].Store(int64(client))
				case lost:
				default:
					return fmt.Errorf("%s: %s", sql, got)
				}
			}
			return nil
		})
		var want []string
		for id := range keys {
			require.EqualValues(t, 1, wins[id].Load(), "key %d", id)
			want = append(want, fmt.Sprint(id, "|", winner[id].Load()))
		}
		c.expect("SELECT id, client FROM seen ORDER BY id", strings.Join(want, " "))
	}
}

// The remover works through several batches, in every kind of table, and removes index entries too.
func testExpiryRemoval(t *testing.T, dsn func() string) {
	c := newExpiryClient(t, dsn)
	tables := []struct{ name, definition string }{
		{"regular", "TABLE regular (id int PRIMARY KEY, at timestamptz) WITH (ttl_column = 'at'); CREATE UNIQUE INDEX ON regular ((id + 1))"},
		{"sliced", "TABLE sliced (id int NOT NULL, at timestamptz) WITH (ttl_column = 'at', time_column = 'id', time_unit = 's')"},
		{"passing", "TEMPORARY TABLE passing (id int, at timestamptz) WITH (ttl_column = 'at', time_column = '')"},
	}
	for _, x := range tables {
		c.expect("CREATE "+x.definition+"; INSERT INTO "+x.name+
			" SELECT id, CASE id WHEN 1 THEN NULL WHEN 2 THEN FUTURE ELSE PAST END FROM generate_series(1, 2500) id", "INSERT 0 2500")
	}
	for _, x := range tables {
		c.awaitStored(x.name, 2)
		c.expect("INSERT INTO "+x.name+" VALUES (3); SELECT id FROM "+x.name+" ORDER BY id", "1 2 3")
	}
}
