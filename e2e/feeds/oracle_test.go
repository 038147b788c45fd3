package feeds

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	transactions = flag.Int("transactions", 150, "how many transactions TestSameChanges generates")
	seed         = flag.Uint64("seed", 1, "the seed of those transactions")
)

// twins runs the same steps on PostgreSQL and on Fasti.
type twins struct {
	t               *testing.T
	postgres, fasti client
	slot            string
	steps           []string
}

// fastiOnly matches the comments that are SQL for Fasti.
var fastiOnly = regexp.MustCompile(`/\*fasti (.*?)\*/`)

// step runs f on both servers, which must return the same SQLSTATE, and then sets a mark.
func (w *twins) step(name string, f func(client) error) error {
	code := func(err error) string {
		if failure, ok := errors.AsType[*pgconn.PgError](err); ok {
			return failure.Code
		}
		require.NoError(w.t, err, name)
		return ""
	}
	want, got := f(w.postgres), f(w.fasti)
	require.Equal(w.t, code(want), code(got), "%s\nPostgreSQL: %v\nFasti: %v", name, want, got)
	if w.postgres.TxStatus() == 'I' {
		w.postgres.mark()
		w.fasti.mark()
		w.steps = append(w.steps, name)
	}
	return want
}

// run runs SQL as a step. It must fail exactly if it ends in "-- fails". Text after " <<< " is a query whose
// rows are the input of a COPY.
func (w *twins) run(text string) {
	sql, source, isCopy := strings.Cut(text, " <<< ")
	var input strings.Builder
	if isCopy {
		_, err := w.postgres.CopyTo(w.t.Context(), &input, "COPY ("+source+"\n) TO STDOUT")
		require.NoError(w.t, err)
	}
	err := w.step(text, func(c client) (err error) {
		switch {
		case isCopy:
			_, err = c.CopyFrom(w.t.Context(), strings.NewReader(input.String()), sql)
		case c == w.fasti:
			_, err = c.try(fastiOnly.ReplaceAllString(sql, "$1"))
		default:
			_, err = c.try(sql)
		}
		return err
	})
	require.Equal(w.t, strings.HasSuffix(text, "-- fails"), err != nil, "%s: %v", text, err)
}

// compare reads both slots, and compares the changes of each step.
func (w *twins) compare() {
	want, got := w.postgres.follow(w.slot), w.fasti.follow(w.slot)
	lines := 0
	for _, step := range w.steps {
		wanted := normalize(withFullIdentities(want.untilMark()))
		requireSameLines(w.t, wanted, normalize(got.untilMark()), step)
		lines += len(wanted)
	}
	require.NotZero(w.t, lines)
	w.t.Logf("%d steps, %d lines", len(w.steps), lines)
}

// withFullIdentities applies a documented difference to PostgreSQL's changes: in Fasti, the default identity
// of a table without a primary key is the whole row.
func withFullIdentities(transactions [][]change) [][]change {
	for _, changes := range transactions {
		for i, c := range changes {
			if columns, isDefault := strings.CutPrefix(c.definition+" ", "public d "); isDefault && !strings.Contains(columns, ":1 ") {
				changes[i].definition = "public f " + strings.ReplaceAll(columns, ":0 ", ":1 ")
			}
		}
	}
	return transactions
}

// normalize prints transactions. A statement may visit its rows in any order, so only the changes of one key,
// and truncations, keep theirs.
func normalize(transactions [][]change) (lines []string) {
	for _, changes := range transactions {
		for rest := changes; len(rest) > 0; {
			end := slices.IndexFunc(rest, func(c change) bool { return c.op == 'T' })
			if end < 0 {
				end = len(rest)
			}
			slices.SortStableFunc(rest[:end], func(a, b change) int {
				return cmp.Or(cmp.Compare(a.table, b.table), cmp.Compare(cmp.Or(a.oldKey, a.after), cmp.Or(b.oldKey, b.after)))
			})
			rest = rest[min(end+1, len(rest)):]
		}
		for i, c := range changes {
			if i == 0 || c.definition != changes[i-1].definition {
				lines = append(lines, strings.Fields(c.definition)...)
			}
			lines = append(lines, c.String())
		}
		lines = append(lines, "COMMIT")
	}
	return lines
}

// TestSameChanges runs the scripts of testdata/changes.sql, and generated transactions, on PostgreSQL 15 and
// on Fasti. pglogrepl must get the same transactions, relations and rows from both.
func TestSameChanges(t *testing.T) {
	gotest.Slow(t)
	postgres := fastitest.StartPostgres(t, "-c", "wal_level=logical", "-c", "fsync=off", "-c", "max_replication_slots=64")
	fastitest.Parallel(t)
	databases := 0
	compare := func(name, fasti string, steps func(*twins)) {
		t.Run(name, func(t *testing.T) {
			databases++
			database := fmt.Sprint("d", databases)
			w := &twins{t: t, postgres: connect(t, postgres).newDatabase(database), fasti: connect(t, fasti).newDatabase(database), slot: database}
			w.postgres.publishAll(w.slot)
			w.fasti.publishAll(w.slot)
			steps(w)
			w.compare()
		})
	}
	single := fastitest.StartSuite(t, "--data", t.TempDir())
	scripts, err := os.ReadFile("testdata/changes.sql")
	require.NoError(t, err)
	for _, script := range strings.Split(strings.TrimSpace(string(scripts)), "\n\n")[1:] {
		lines := strings.Split(strings.ReplaceAll(script, "\n  ", " "), "\n")
		compare(strings.TrimPrefix(lines[0], "-- "), single.DSN(), func(w *twins) {
			for _, line := range lines[1:] {
				w.run(line)
			}
		})
	}
	compare("restarts", single.DSN(), restartStatements)
	compare("generated", single.DSN(), func(w *twins) { generate(w, *seed, *transactions) })
	single.Kill()
	cluster := fastitest.StartCluster(t)
	compare("generated on three nodes", cluster.Nodes[1].DSN(), func(w *twins) { generate(w, *seed+1, *transactions/3) })
	compare("moves", cluster.DSN(), moveShards)
	for _, node := range cluster.Nodes {
		compare(fmt.Sprint("short statements on node ", node.ID), node.DSN(), runShortStatements)
	}
}

// moveShards moves a table with unread changes to another group, which must neither send nor lose any.
func moveShards(w *twins) {
	w.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2)")
	w.fasti.expect("t", `SELECT 0 < fasti.move_shards('t', (SELECT max(group_id) FROM fasti.groups
		WHERE group_id NOT IN (SELECT group_id FROM fasti.shards WHERE table_name = 't'))::int)`)
	w.run("DELETE FROM t WHERE id = 1")
}

// restartStatements lets statements wait for their last row, which another transaction changes. Fasti undoes
// and repeats such a statement, and its first attempt must send nothing.
func restartStatements(w *twins) {
	w.run("CREATE TABLE t (id int PRIMARY KEY, n int); ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t SELECT generate_series(1, 5000), 0")
	for _, sql := range []string{
		"UPDATE t SET n = n + 1",
		"BEGIN; INSERT INTO t VALUES (0, 0); UPDATE t SET n = n + 1; COMMIT",
		"INSERT INTO t SELECT generate_series(4990, 5010), 0 ON CONFLICT (id) DO UPDATE SET n = t.n + 1",
		"DELETE FROM t",
	} {
		require.NoError(w.t, w.step(sql, func(c client) error {
			rival := c.another()
			rival.run("BEGIN; UPDATE t SET n = n + 100 WHERE id = 5000")
			waiting := c.Exec(w.t.Context(), sql)
			c.another().await("t", "SELECT count(*) > 0 FROM pg_locks WHERE NOT granted")
			rival.run("COMMIT")
			return waiting.Close()
		}))
	}
}

// runShortStatements repeats the prepared statements of a queue, which a node forwards to the leader of their group.
func runShortStatements(w *twins) {
	statements := []string{
		"INSERT INTO %s VALUES ($1::int, 0, 'new'), ($1 + 100, 0, 'new')",
		"INSERT INTO %s AS q VALUES ($1, 0, 'new') ON CONFLICT (id) DO UPDATE SET n = q.n + 1",
		"UPDATE %[1]s SET state = 'taken', n = $1 WHERE id IN (SELECT id FROM %[1]s WHERE state = 'new' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id",
		"UPDATE %s SET n = n + 1 WHERE id = $1",
		"DELETE FROM %s WHERE id = $1",
	}
	w.run("CREATE TYPE state AS ENUM ('new', 'taken')")
	for _, table := range []string{"a", "b", "c"} {
		w.run("CREATE TABLE " + table + " (id int PRIMARY KEY, n int, state state)")
		for round := range 8 {
			if round == 4 { // the plans that the nodes have cached must now fetch more columns
				w.run("ALTER TABLE " + table + " REPLICA IDENTITY FULL")
			}
			require.NoError(w.t, w.step(fmt.Sprint("round ", round, " on ", table), func(c client) (err error) {
				for i, sql := range statements {
					name := fmt.Sprint(table, i)
					if round == 0 {
						_, err := c.Prepare(w.t.Context(), name, fmt.Sprintf(sql, table), nil)
						require.NoError(w.t, err)
					}
					err = errors.Join(err, c.ExecPrepared(w.t.Context(), name, [][]byte{fmt.Append(nil, round)}, nil, nil).Read().Err)
				}
				return err
			}))
		}
	}
}
