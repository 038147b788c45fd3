package clients

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// dueSession is a connection for the tests of due_column.
type dueSession struct {
	*pgx.Conn
	t *testing.T
}

func (c dueSession) do(format string, args ...any) {
	c.t.Helper()
	_, err := c.Exec(c.t.Context(), fmt.Sprintf(format, args...))
	require.NoError(c.t, err)
}

// await reads notifications until it has had all the payloads, and returns when each payload first
// arrived, including those that it did not wait for.
func (c dueSession) await(payloads ...string) map[string]time.Time {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	got := map[string]time.Time{}
	for slices.ContainsFunc(payloads, func(p string) bool { return got[p].IsZero() }) {
		n, err := c.WaitForNotification(ctx)
		require.NoError(c.t, err, "got %d payloads", len(got))
		if got[n.Payload].IsZero() {
			got[n.Payload] = time.Now()
		}
	}
	return got
}

func timestampLiteral(at time.Time) string { return at.UTC().Format("'2006-01-02 15:04:05.000000Z'") }

func TestDueRows(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.Start(t, "--data", t.TempDir())
	connect := func(t *testing.T) dueSession { return dueSession{server.Connect(t), t} }

	for name, table := range map[string]struct {
		definition string
		literal    func(time.Time) string
	}{
		"regular":      {"(id int PRIMARY KEY, at timestamptz, bucket text) WITH (", timestampLiteral},
		"sliced":       {"(id int, at timestamp, bucket text) WITH (", timestampLiteral},
		"partitioned":  {"(id int PRIMARY KEY, at timestamptz, bucket text) WITH (partitions = 4, ", timestampLiteral},
		"milliseconds": {"(id int PRIMARY KEY, at int8, bucket text) WITH (due_unit = 'ms', ", func(at time.Time) string { return fmt.Sprint(at.UnixMilli()) }},
		"nanoseconds":  {"(id int PRIMARY KEY, at int8, bucket text) WITH (due_unit = 'ns', ", func(at time.Time) string { return fmt.Sprint(at.UnixNano()) }},
	} {
		t.Run(name, func(t *testing.T) {
			fastitest.Parallel(t)
			// The rows must be moved before their time, so a slow machine needs another attempt.
			for attempt := 0; ; attempt++ {
				w, l, q := connect(t), connect(t), fmt.Sprint(name, attempt)
				w.do("CREATE TABLE %s %s due_column = 'at', due_by = 'bucket')", q, table.definition)
				w.do("INSERT INTO %s VALUES (0, %s, 'old')", q, table.literal(time.Now().Add(-time.Hour)))
				l.do("LISTEN %s_due", q)
				l.await("old")

				at := time.Now().Add(400 * time.Millisecond << attempt).Truncate(time.Millisecond)
				last := at.Add(100 * time.Millisecond)
				soon, far, past := table.literal(at), table.literal(at.Add(time.Hour)), table.literal(at.Add(-time.Hour))
				w.do("INSERT INTO %[1]s VALUES (1, %[2]s, 'kept'), (2, %[2]s, 'moved'), (3, %[2]s, 'deleted'), (4, %[3]s, 'advanced'), "+
					"(5, NULL, 'null'), (6, %[3]s, 'far'), (7, %[2]s, 'before'), (8, %[4]s, 'last')", q, soon, far, table.literal(last))
				w.do("UPDATE %[1]s SET at = %[2]s WHERE id = 2; DELETE FROM %[1]s WHERE id = 3; UPDATE %[1]s SET at = %[3]s WHERE id = 4; "+
					"UPDATE %[1]s SET bucket = 'after' WHERE id = 7", q, far, soon)
				if !time.Now().Before(at) {
					continue
				}
				w.do("BEGIN; INSERT INTO %s VALUES (9, %s, 'rolled back'); ROLLBACK", q, past)
				w.do("BEGIN; INSERT INTO %[1]s VALUES (10, %[2]s, 'transient'); DELETE FROM %[1]s WHERE id = 10; COMMIT", q, past)
				w.do("INSERT INTO %s VALUES (11, %s, 'overdue')", q, past)

				got := l.await("kept", "advanced", "after", "last", "overdue")
				delete(got, "old") // the catch-up after LISTEN may repeat it
				require.Len(t, got, 5, "%v", got)
				for _, p := range []string{"kept", "advanced", "after"} {
					require.False(t, got[p].Before(at), "%s is early", p)
				}
				require.False(t, got["last"].Before(last))
				return
			}
		})
	}

	t.Run("each LISTEN announces what is due", func(t *testing.T) {
		w, first, second, third := connect(t), connect(t), connect(t), connect(t)
		w.do("CREATE TABLE backlog (id int PRIMARY KEY, at int4, bucket int)")
		w.do("INSERT INTO backlog SELECT i, i %% 2, nullif(i %% 3, 2) FROM generate_series(1, 2000) i")
		w.do("INSERT INTO backlog VALUES (0, 2147483647, 99), (-1, 5, 7)")
		w.do("ALTER TABLE backlog SET (due_column = 'at', due_by = 'bucket', due_unit = 's')")
		first.do("LISTEN backlog_due")
		require.Len(t, first.await("0", "1", "", "7"), 4)
		w.do("DELETE FROM backlog WHERE bucket = 1; INSERT INTO backlog VALUES (-2, 6, 8)")
		first.await("8")
		second.do("LISTEN backlog_due")
		require.Len(t, second.await("0", "", "7", "8"), 4)
		third.do("LISTEN backlog_due")
		require.Len(t, third.await("0", "", "7", "8"), 4)
	})

	t.Run("queries use the due index", func(t *testing.T) {
		w := connect(t)
		w.do("CREATE TABLE planned (id int PRIMARY KEY, at timestamptz, body text) WITH (due_column = 'at')")
		rows, err := w.Query(t.Context(), "EXPLAIN SELECT * FROM planned WHERE at <= now()")
		require.NoError(t, err)
		plan, err := pgx.CollectRows(rows, pgx.RowTo[string])
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(plan), "Index Scan using planned_due_idx")
	})

	t.Run("another index stands in for the due index", func(t *testing.T) {
		w, l := connect(t), connect(t)
		w.do("CREATE TABLE standin (id int PRIMARY KEY, at timestamptz, bucket text) WITH (due_column = 'at', due_by = 'bucket')")
		w.do("INSERT INTO standin SELECT -i, now() + i * interval '1 day', i %% 50 FROM generate_series(1, 2000) i")
		l.do("LISTEN standin_due")
		for i, step := range []struct {
			change   string
			isStored bool
		}{
			{"CREATE INDEX a ON standin (bucket, at) WHERE id > 0", true},
			{"CREATE INDEX b ON standin (bucket, at DESC)", true},
			{"BEGIN; CREATE INDEX c ON standin (bucket, at); ROLLBACK", true},
			{"DROP INDEX a, b; CREATE INDEX c ON standin (bucket, at)", false},
			{"BEGIN; DROP INDEX c; ROLLBACK", false},
			{"ALTER TABLE standin ALTER id TYPE bigint", false},
			{"ALTER TABLE standin RESET (due_column, due_by); ALTER TABLE standin SET (due_column = 'at', due_by = 'bucket')", false},
			{"CREATE INDEX d ON standin (at, bucket); DROP INDEX c", false},
			{"DROP INDEX CONCURRENTLY d", true},
			{"CREATE INDEX CONCURRENTLY e ON standin (bucket, at) INCLUDE (id)", false},
			{"ALTER TABLE standin RESET (due_by); ALTER TABLE standin SET (due_by = 'bucket')", false},
			{"DROP INDEX e", true},
		} {
			// This row is older than the change, and is found only if the index that the timer reads is complete.
			w.do("INSERT INTO standin VALUES (%d, now() + interval '200 ms', 'before %d')", 2*i, i)
			w.do("%s", step.change)
			// After a concurrent build, the manager drops the entries a little later.
			require.Eventually(t, func() bool {
				var plan string
				err := w.QueryRow(t.Context(), "EXPLAIN (FORMAT JSON) SELECT min(at) FROM standin").Scan(&plan)
				return err == nil && strings.Contains(plan, "standin_due_idx") == step.isStored
			}, time.Minute, 50*time.Millisecond, step.change)
			w.do("INSERT INTO standin VALUES (%d, now() + interval '50 ms', 'after %d')", 2*i+1, i)
			l.do("LISTEN standin_due")
			l.await(fmt.Sprint("before ", i), fmt.Sprint("after ", i))
			deleted, err := w.Exec(t.Context(), "DELETE FROM standin WHERE at <= now()")
			require.NoError(t, err)
			require.EqualValues(t, 2, deleted.RowsAffected(), step.change)
		}
	})

	t.Run("a large commit of due rows", func(t *testing.T) {
		w, l := connect(t), connect(t)
		w.do("CREATE TABLE bulk (id text PRIMARY KEY, at timestamptz, bucket int) WITH (due_column = 'at', due_by = 'bucket')")
		w.do("INSERT INTO bulk VALUES ('', '-infinity', 0)")
		l.do("LISTEN bulk_due")
		l.await("0")
		w.do("INSERT INTO bulk SELECT repeat('x', 500) || i, now() - i * interval '1 s', i FROM generate_series(1, 3000) i")
		var all []string
		for i := range 3000 {
			all = append(all, fmt.Sprint(i+1))
		}
		l.await(all...)
	})

	t.Run("the table changes under a listener", func(t *testing.T) {
		w, l := connect(t), connect(t)
		l.do("LISTEN late_due")
		w.do("CREATE TABLE late (id int PRIMARY KEY, at timestamptz, bucket text) WITH (due_column = 'at')")
		w.do("INSERT INTO late VALUES (1, now(), 'a')")
		l.await("")
		w.do("ALTER TABLE late SET (due_by = 'bucket')")
		l.await("a")
		w.do("TRUNCATE late")
		w.do("INSERT INTO late VALUES (1, now() + interval '50 ms', 'b')")
		l.await("b")
		l.do("LISTEN renamed_due")
		w.do("ALTER TABLE late RENAME TO renamed")
		w.do("INSERT INTO renamed VALUES (2, now(), 'c')")
		l.await("c")
	})
}

// A table that becomes a queue after its index has been packed announces the rows that have no stored entries.
func TestDueRowsOfPackedIndex(t *testing.T) {
	gotest.Slow(t)
	c := dueSession{fastitest.Start(t, "--in-memory").Connect(t), t}
	c.do("CREATE TABLE q (id int, at timestamptz, bucket text) WITH (order_by = 'id')")
	c.do("CREATE INDEX ON q (bucket, at)")
	c.do("INSERT INTO q SELECT n, timestamptz '2024-01-01' + n * interval '1 ms', 'b' || n %% 3 FROM generate_series(1, 3000) AS g (n)")
	c.do("VACUUM q")
	c.do("ALTER TABLE q SET (due_column = 'at', due_by = 'bucket')")
	c.do("LISTEN q_due")
	c.await("b0", "b1", "b2")
}
