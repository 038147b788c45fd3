package recovery

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// loadRows rows of loadData are about three times the limit of a transaction in these tests.
const loadRows, loadLimit = 30_000, "2MiB"

func loadData() string {
	var data strings.Builder
	for i := range loadRows {
		fmt.Fprintf(&data, "%d\t2026-01-01 %02d:00\t%s\n", i, i/2000, strings.Repeat(fmt.Sprintf("%016x", uint64(i)*0x9e3779b97f4a7c15), 12))
	}
	return data.String()
}

// loader runs the statements of a test about the table m.
type loader struct {
	t *testing.T
	c *pgx.Conn
}

func (l loader) exec(sql string) {
	l.t.Helper()
	_, err := l.c.Exec(l.t.Context(), sql)
	require.NoError(l.t, err, sql)
}

func (l loader) load(data string) error {
	_, err := l.c.PgConn().CopyFrom(l.t.Context(), strings.NewReader(data), "COPY m (id, ts, body) FROM STDIN")
	return err
}

func (l loader) requireRows(n int) {
	l.t.Helper()
	require.EqualValues(l.t, n, count(l.t, l.c, "SELECT count(*) FROM m"))
	require.EqualValues(l.t, n, count(l.t, l.c, "SELECT count(DISTINCT body) FROM m"))
}

// A COPY into an empty table may exceed --max-txn-bytes, and is still atomic.
func TestLoadOfEmptyTable(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	flags := []string{"--max-txn-bytes", loadLimit}
	t.Run("one node", func(t *testing.T) {
		s := fastitest.Start(t, append(flags, "--in-memory")...)
		testLoads(t, loader{t, s.Connect(t)}, loader{t, s.Connect(t)})
	})
	t.Run("three nodes", func(t *testing.T) {
		node := fastitest.NodeSpec{Args: flags}
		c := fastitest.StartNodes(t, node, node, node)
		fastitest.AwaitLeaders(t, c.DSN(), len(c.Nodes)) // a change of leader may end a transaction with 40001
		testLoads(t, loader{t, c.Nodes[1].Connect(t)}, loader{t, c.Nodes[2].Connect(t)})
	})
}

func testLoads(t *testing.T, l, other loader) {
	const columns = "(id int, ts timestamptz NOT NULL, body text)"
	data := loadData()

	// A role that may only insert loads a table with a key, an expression index and an added column.
	l.exec("CREATE TABLE m " + columns + " WITH (time_column = 'ts'); ALTER TABLE m ADD PRIMARY KEY (id); CREATE INDEX ON m ((-id))")
	l.exec("ALTER TABLE m ADD extra int DEFAULT 3; CREATE ROLE writer; GRANT INSERT ON m TO writer; SET ROLE writer")
	require.Equal(t, "23505", sqlstate(l.load(data+"7\t2026-01-01\tagain\n")))
	other.requireRows(0)
	require.NoError(t, l.load(data))
	other.requireRows(loadRows)
	require.EqualValues(t, 6, count(t, other.c, "SELECT sum(extra) FROM m WHERE -id IN (-1, -29999)"))
	l.exec("RESET ROLE; DROP TABLE m")

	// The transaction creates the table, a partition, and keeps its earlier row through a savepoint.
	l.exec("BEGIN; CREATE TABLE whole " + columns + " PARTITION BY RANGE (id); CREATE TABLE m PARTITION OF whole FOR VALUES FROM (-1) TO (99999)")
	l.exec("INSERT INTO m VALUES (-1, now(), 'first'); SAVEPOINT s")
	require.NoError(t, l.load(data))
	l.exec("ROLLBACK TO s")
	l.requireRows(1)
	require.NoError(t, l.load(data))
	l.exec("DELETE FROM whole WHERE id < 10 AND id > 0; COMMIT")
	other.requireRows(loadRows - 8)
	l.exec("DROP TABLE whole")

	// Another writer keeps the limit in force, and loses nothing.
	l.exec("CREATE TABLE m " + columns + " WITH (time_column = 'ts')")
	l.exec("CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts), count(*) FROM m GROUP BY 1")
	other.exec("BEGIN; INSERT INTO m VALUES (-1, now(), 'other')")
	require.Equal(t, "54000", sqlstate(l.load(data)))
	other.exec("COMMIT")
	l.requireRows(1)
	l.exec("DELETE FROM m")
	require.NoError(t, l.load(data))
	require.EqualValues(t, loadRows, count(t, other.c, "SELECT sum(count)::int8 FROM daily"))

	// One batch of these rows exceeds the limit. The load leaves room for the transaction's later writes.
	var wide strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&wide, "%d\t2026-01-01\t%02000[1]d\n", i)
	}
	l.exec("BEGIN; CREATE TEMPORARY TABLE m (gone text, id int, ts text, body text); ALTER TABLE m DROP gone")
	require.NoError(t, l.load(wide.String()))
	l.exec("INSERT INTO m VALUES (0, now(), repeat('x', 1500000)); COMMIT")
	l.requireRows(3001)
}

// Readers see none of the rows of an unfinished load, and neither does a restart.
func TestKillDuringLoad(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	flags := []string{"--data", t.TempDir(), "--max-txn-bytes", loadLimit}
	s := fastitest.Start(t, flags...)
	l, reader := loader{t, s.Connect(t)}, loader{t, s.Connect(t)}
	l.exec("CREATE TABLE m (id int PRIMARY KEY, ts timestamptz, body text)")
	rows, w := io.Pipe()
	ended := make(chan error)
	go func() {
		_, err := l.c.PgConn().CopyFrom(t.Context(), rows, "COPY m FROM STDIN")
		_ = rows.Close()
		ended <- err
	}()
	_, err := io.WriteString(w, loadData())
	require.NoError(t, err)
	fastitest.AwaitValue(t, s.DSN(), "SELECT count(*)::text FROM pg_locks WHERE relation = 'm'::regclass AND mode = 'ExclusiveLock'", "1")
	reader.requireRows(0)
	s.Kill()
	require.NoError(t, w.Close())
	require.Error(t, <-ended)

	s = fastitest.Start(t, flags...)
	l.c = s.Connect(t)
	l.requireRows(0)
	require.NoError(t, l.load(loadData()))
	s.Kill()
	loader{t, fastitest.Start(t, flags...).Connect(t)}.requireRows(loadRows)
}
