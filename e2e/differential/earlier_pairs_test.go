package differential

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/previous"
	"github.com/dejaq/fasti/internal/gotest"
)

// pairTables are the tables t of TestEarlierPairs. Each has the columns id, owner, at and n.
var pairTables = []struct{ name, create string }{
	{"regular", "CREATE TABLE t (id int PRIMARY KEY, owner int NOT NULL, at timestamptz, n int); CREATE INDEX ON t (owner)"},
	{"sliced", "CREATE TABLE t (id int, owner int NOT NULL, at timestamptz NOT NULL, n int) WITH (slice = '7 days'); CREATE INDEX ON t (owner)"},
	{"queue", `CREATE TABLE t (id int PRIMARY KEY, owner int NOT NULL, at timestamptz, n int) WITH (due_column = 'at', due_by = 'owner');
		CREATE INDEX ON t (owner, at)`},
}

const pairRows = `INSERT INTO t SELECT i, i % 1000, now() + i * interval '1 ms', 1 FROM generate_series(1, 20000) i;
	ALTER TABLE t ADD CONSTRAINT positive CHECK (n > 0) NOT VALID; CREATE TABLE notes (n bigint)`

// transactionPair has a transaction in two halves, and another one that runs between them.
type transactionPair struct{ name, begin, other, end string }

var transactionPairs = []transactionPair{
	{
		"serializable on different keys", "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT sum(n) FROM t WHERE owner = 1",
		"BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT sum(n) FROM t WHERE owner = 800; INSERT INTO t VALUES (-1, 800, now(), 1); COMMIT",
		"INSERT INTO t VALUES (-2, 1, now(), 1); COMMIT",
	},
	{"serializable beside a reader", "BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO notes SELECT count(*) FROM t WHERE n = 1", "SELECT count(*) FROM t", "COMMIT"},
	{
		"repeatable read on different rows", "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM t WHERE owner = 1",
		"DELETE FROM t WHERE owner = 2", "UPDATE t SET n = 2 WHERE owner = 1; COMMIT",
	},
	{
		"cursor with lookups", `BEGIN; SET LOCAL fasti.batch_rows = 16;
		DECLARE c NO SCROLL CURSOR FOR SELECT (SELECT count(*) FROM t WHERE owner = g AND id > -g) FROM generate_series(1, 200) g; FETCH 1 FROM c`,
		"UPDATE t SET n = 2 WHERE owner = 2", "FETCH ALL FROM c; COMMIT",
	},
	{"writer that takes a stronger lock", "BEGIN; INSERT INTO t VALUES (-1, 1, now(), 1)", "SELECT count(*) FROM notes", "TRUNCATE t; COMMIT"},
}

// pairChores change no row. Each is a list of statements.
var pairChores = [][]string{
	{"VACUUM t"},
	{"REINDEX TABLE t"},
	{"REINDEX TABLE CONCURRENTLY t"},
	{"BEGIN; ALTER TABLE t VALIDATE CONSTRAINT positive; COMMIT"},
	{"SELECT fasti.run_work(name) FROM unnest('{packing,garbage,compactions}'::text[]) name"},
	// These searches make the node build the due index of a queue.
	append(slices.Repeat([]string{"SELECT min(at) FROM t"}, 4), "SELECT fasti.await_idle('1 minute')"),
}

// TestEarlierPairs interleaves pairs of transactions with maintenance and background jobs, on an earlier release and on this
// one. The chore comes before the first transaction or in its middle. No schedule may have more errors than it had.
func TestEarlierPairs(t *testing.T) {
	gotest.Slow(t)
	program := previous.Binary(t)
	for _, table := range pairTables {
		t.Run(table.name, func(t *testing.T) {
			earlier, today := startSessions(t, program), startSessions(t, "")
			for _, pair := range transactionPairs {
				for _, chore := range pairChores {
					for _, isFirst := range []bool{true, false} {
						s := schedule{table.create, pair, chore, isFirst}
						now := today.errorsOf(s)
						if len(now) == 0 || previous.IsCorrected(s.String()) {
							continue
						}
						if was := earlier.errorsOf(s); len(now) > len(was) {
							t.Errorf("%s\nhad the errors %q\nnow has %q", s, was, now)
						}
					}
				}
			}
		})
	}
}

// schedule is one way to interleave a pair with a chore.
type schedule struct {
	create       string
	pair         transactionPair
	chore        []string
	isChoreFirst bool
}

func (s schedule) String() string {
	if s.isChoreFirst {
		return fmt.Sprintf("%s, after %s", s.pair.name, s.chore[0])
	}
	return fmt.Sprintf("%s, during %s", s.pair.name, s.chore[0])
}

// sessions has a session for each part of a schedule, on one node.
type sessions struct {
	t                     *testing.T
	first, other, janitor *pgconn.PgConn
}

func startSessions(t *testing.T, program string) sessions {
	dsn := (&fastitest.Cluster{Program: program}).Add(t, fastitest.NodeSpec{}).DSN()
	c := sessions{t, connect(t, dsn), connect(t, dsn), connect(t, dsn)}
	mustRun(t, "SET statement_timeout = '3min'", c.first, c.other, c.janitor) // only a statement that hangs takes this long
	return c
}

// errorsOf runs a schedule on new tables. It leaves out the error of a chore that the release does not know.
func (c sessions) errorsOf(s schedule) (messages []string) {
	for _, sql := range []string{"DROP TABLE IF EXISTS t, notes", s.create, pairRows, "ANALYZE t"} {
		mustRun(c.t, sql, c.janitor)
	}
	var steps []*step
	if s.isChoreFirst {
		steps = append(steps, c.start(c.janitor, s.chore...).await(time.Minute))
	}
	steps = append(steps, c.start(c.first, s.pair.begin).await(time.Minute))
	// A step that takes longer is taken to wait for the first transaction, as it may.
	const patience = 2 * time.Second
	if !s.isChoreFirst {
		steps = append(steps, c.start(c.janitor, s.chore...).await(patience))
	}
	steps = append(steps, c.start(c.other, s.pair.other).await(patience/4), c.start(c.first, s.pair.end))
	for _, step := range steps {
		if <-step.done; step.err != nil && !strings.Contains(step.err.Error(), "SQLSTATE 42883") {
			messages = append(messages, step.err.Error())
		}
	}
	mustRun(c.t, "ROLLBACK", c.first, c.other, c.janitor)
	return messages
}

// step is a list of statements that run in the background until one fails.
type step struct {
	done chan struct{}
	err  error
}

func (c sessions) start(conn *pgconn.PgConn, statements ...string) *step {
	s := &step{done: make(chan struct{})}
	go func() {
		defer close(s.done)
		for _, sql := range statements {
			if _, s.err = conn.Exec(c.t.Context(), sql).ReadAll(); s.err != nil {
				_, _ = conn.Exec(c.t.Context(), "ROLLBACK").ReadAll() // other steps may wait for its locks
				return
			}
		}
	}()
	return s
}

func (s *step) await(limit time.Duration) *step {
	select {
	case <-s.done:
	case <-time.After(limit):
	}
	return s
}
