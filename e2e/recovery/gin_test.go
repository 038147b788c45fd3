package recovery

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// ginTables makes the same random changes to a table with gin indexes and to one without.
type ginTables struct {
	t      *testing.T
	conn   *pgx.Conn
	random *rand.Rand
	lastID int
}

// both runs a statement on each table. TBL stands for the table's name.
func (g *ginTables) both(sql string) {
	g.t.Helper()
	for _, table := range []string{"indexed", "plain"} {
		g.exec(strings.ReplaceAll(sql, "TBL", table))
	}
}

func (g *ginTables) exec(sql string) {
	g.t.Helper()
	_, err := g.conn.Exec(g.t.Context(), sql)
	require.NoError(g.t, err, sql)
}

func (g *ginTables) pick(choices ...string) string { return choices[g.random.IntN(len(choices))] }

// list joins up to three items.
func (g *ginTables) list(item func() string) string {
	items := make([]string, g.random.IntN(4))
	for i := range items {
		items[i] = item()
	}
	return strings.Join(items, ",")
}

func (g *ginTables) document(depth int) string {
	switch kind := g.random.IntN(4); {
	case depth > 0 && kind == 0:
		return "[" + g.list(func() string { return g.document(depth - 1) }) + "]"
	case depth > 0 && kind < 3:
		return "{" + g.list(func() string { return g.pick(`"a":`, `"b":`, `"c":`) + g.document(depth-1) }) + "}"
	}
	return g.pick("1", "1.0", "2", `"a"`, `"b"`, `"1"`, "true", "false", "null")
}

func (g *ginTables) array() string {
	return "{" + g.list(func() string { return g.pick("a", "b", "c", "d", "e", "NULL") }) + "}"
}

func (g *ginTables) orNull(value string) string {
	return g.pick("NULL", "'"+value+"'", "'"+value+"'", "'"+value+"'")
}

func (g *ginTables) insert(rows int) {
	values := make([]string, rows)
	for i := range values {
		g.lastID++
		values[i] = fmt.Sprintf("(%d, '2024-01-0%d', %d, %s, %s, %s)", g.lastID, 1+g.random.IntN(3), g.random.IntN(4),
			g.orNull(g.document(2)), g.orNull(g.document(2)), g.orNull(g.array()))
	}
	g.both("INSERT INTO TBL VALUES " + strings.Join(values, ","))
}

// condition returns a condition with one parameter that an index serves, and a value for it.
func (g *ginTables) condition() (sql, value string) {
	switch g.random.IntN(3) {
	case 0:
		return g.pick("j @> $1::text::jsonb", "p -> 'a' @> $1::text::jsonb AND n < 2", "j @> $1::text::jsonb AND j ?| '{a,b}'"), g.document(2)
	case 1:
		return "j ? $1", g.pick("a", "b", "c")
	}
	return g.pick("j ?|", "j ?&", "tags @>", "tags &&", "j ? 'a' AND tags &&") + " $1::text::text[]", g.array()
}

func (g *ginTables) change() {
	some := fmt.Sprintf(" WHERE id %% 7 = %d", g.random.IntN(7))
	switch g.random.IntN(4) {
	case 0:
		g.insert(10)
	case 1:
		g.both("DELETE FROM TBL" + some + " AND tags && '" + g.array() + "'")
	default:
		g.both("UPDATE TBL SET " + g.pick("j = "+g.orNull(g.document(2)), "p = j", "tags = tags[2:] || '"+g.array()+"'::text[]",
			"n = (n + 1) % 4", "id = -id", "at = at + interval '1 day'") + some)
	}
}

func (g *ginTables) compare(condition, value string) {
	g.t.Helper()
	var found [2][]int32
	for i, table := range []string{"indexed", "plain"} {
		rows, err := g.conn.Query(g.t.Context(), "SELECT id FROM "+table+" WHERE "+condition+" ORDER BY id + 0", value)
		require.NoError(g.t, err)
		found[i], err = pgx.CollectRows(rows, pgx.RowTo[int32])
		require.NoError(g.t, err)
	}
	require.Equal(g.t, found[1], found[0], "%s with %s", condition, value)
}

func (g *ginTables) requireIndexScan(condition, value string) {
	g.t.Helper()
	rows, err := g.conn.Query(g.t.Context(), "EXPLAIN SELECT id FROM indexed WHERE "+strings.ReplaceAll(condition, "$1", "'"+value+"'"))
	require.NoError(g.t, err)
	plan, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(g.t, err)
	require.Contains(g.t, strings.Join(plan, "\n"), "Recheck Cond", condition)
}

func (g *ginTables) run(key, options string) {
	g.both("CREATE TABLE TBL (id int " + key + ", at timestamptz, n int, j jsonb, p jsonb, tags text[]) WITH (" + options + ")")
	g.exec("CREATE INDEX ON indexed USING gin ((p -> 'a') jsonb_path_ops) WHERE n < 2")
	g.insert(100)
	g.exec(g.pick("CREATE INDEX", "CREATE INDEX CONCURRENTLY") + " ON indexed USING gin (j, tags)")
	for range 10 {
		g.exec("BEGIN")
		for range 3 {
			g.exec("SAVEPOINT s")
			g.change()
			g.exec(g.pick("RELEASE s", "RELEASE s", "ROLLBACK TO s"))
			g.compare(g.condition())
		}
		g.exec("COMMIT")
		g.change()
		for range 4 {
			g.compare(g.condition())
		}
		g.requireIndexScan(g.condition())
	}

	// A scan does not count the transaction's own rows when it decides for the index, so these are
	// read through it, although they fill several windows.
	g.exec("BEGIN")
	g.both("INSERT INTO TBL (id, at, tags) SELECT i, '2024-01-01', ARRAY['x' || i % 2, 'y' || i % 3, 'z' || i / 100] FROM generate_series(1000, 8000) i")
	g.compare("tags && $1::text::text[]", "{x0,y0,y1,a}")
	g.compare("tags @> $1::text::text[]", "{x0,y0,z55}")
	g.exec("COMMIT")
	g.compare("tags @> $1::text::text[]", "{x1,y2,z31}")
}

var ginLayouts = [][2]string{
	{"PRIMARY KEY", "time_column = ''"},
	{"PRIMARY KEY", "time_column = 'at'"},
	{"", "time_column = 'at'"},
}

// A table with gin indexes gives the answers of one without, and its entries pass fasti check.
func TestGinIndexesChangeNoAnswer(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := t.TempDir()
	server := fastitest.Start(t, "--data", dir)
	for i, layout := range ginLayouts {
		g := ginTables{t: t, conn: server.Connect(t), random: rand.New(rand.NewPCG(1, uint64(i)))}
		g.exec(fmt.Sprintf("CREATE SCHEMA s%d; SET search_path = s%d", i, i))
		g.run(layout[0], layout[1])
	}
	server.Stop(t)
	out, err := fastitest.Run(t, "check", "--data", dir)
	require.NoError(t, err, out)
}

func TestGinIndexesOnCluster(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	cluster := fastitest.StartNodes(t, fastitest.NodeSpec{}, fastitest.NodeSpec{Roles: "gateway"})
	g := ginTables{t: t, conn: cluster.Nodes[1].Connect(t), random: rand.New(rand.NewPCG(2, 0))}
	g.run("PRIMARY KEY", "time_column = 'at'")
}
