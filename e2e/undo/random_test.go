package undo

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	rounds = flag.Int("rounds", 15, "transactions for each layout in TestRandomChanges")
	seed   = flag.Uint64("seed", 1, "seed of TestRandomChanges")
)

const randomColumns = `id int NOT NULL, ts timestamptz NOT NULL, n numeric, f float8, s text, b bytea, u uuid, j jsonb, a int[], r int4range,
	i interval, v tsvector, e mood, p pair, d positive`

const insertRandomRows = `INSERT INTO t (id, ts, n, f, s, b, u, j, a, r, i, v, e, p, d)
	SELECT g, '2024-01-01'::timestamptz + g %% 80 * interval '1 hour', g / 7.0, nullif(g %% 3, 0), md5(g::text), int4send(g), md5(g::text)::uuid,
		jsonb_build_array(g), ARRAY[g, NULL], int4range(0, g), g * interval '1 day', to_tsvector('w' || g), 'glad', (g, 'sad')::pair, g
	FROM generate_series(%d, %d) g`

// TestRandomChanges runs random transactions that write a table, change its columns, and end its storage
// between savepoints. Each kept table must equal what the table had just before that statement.
func TestRandomChanges(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	server := fastitest.Start(t, "--in-memory")
	for name, create := range map[string]string{
		"regular": "CREATE TABLE t (%s, PRIMARY KEY (id), UNIQUE (s))",
		"keyless": "CREATE TABLE t (%s) WITH (time_column = 'ts', slice = '1 hour', merge_after = '1 day', order_by = 's, ts')",
		"row key": "CREATE TABLE t (%s, PRIMARY KEY (ts, id)) WITH (slice = '1 day'); CREATE INDEX ON t (id, ts)",
		"partitioned": `CREATE TABLE t (%s) PARTITION BY HASH (id); CREATE TABLE t0 PARTITION OF t FOR VALUES WITH (modulus 2, remainder 0);
			CREATE TABLE t1 PARTITION OF t FOR VALUES WITH (modulus 2, remainder 1)`,
	} {
		t.Run(name, func(t *testing.T) {
			c := inNewDatabase(t, server)
			c.run("CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE TYPE pair AS (n int, m mood); CREATE DOMAIN positive AS int CHECK (VALUE > 0)",
				fmt.Sprintf(create, randomColumns))
			h := history{client: c, random: rand.New(rand.NewPCG(*seed, uint64(len(create))))}
			for range *rounds {
				h.round()
			}
		})
	}
}

type history struct {
	client
	random        *rand.Rand
	rows, columns int
}

// change writes rows, or changes the columns without a rewrite.
func (h *history) change() {
	switch h.random.IntN(4) {
	case 0:
		h.run(fmt.Sprint("UPDATE t SET f = id WHERE id % 5 = ", h.random.IntN(5)), fmt.Sprint("DELETE FROM t WHERE id % 9 = ", h.random.IntN(9)))
	case 1:
		h.columns++
		h.run(fmt.Sprintf("ALTER TABLE t ADD c%d int DEFAULT %[1]d", h.columns))
	case 2:
		h.run(fmt.Sprint("ALTER TABLE t DROP IF EXISTS c", h.random.IntN(h.columns+1)))
	default:
		h.insert()
	}
}

func (h *history) insert() {
	h.run(fmt.Sprintf(insertRandomRows, h.rows+1, h.rows+100))
	h.rows += 100
}

func (h *history) round() {
	endings := []string{"DROP TABLE t", "TRUNCATE t", "ALTER TABLE t ALTER f TYPE float8 USING -f"}
	if h.insert(); h.random.IntN(3) == 0 {
		h.run("VACUUM t")
	}
	h.run("BEGIN")
	for range h.random.IntN(4) {
		if h.change(); h.random.IntN(2) == 0 {
			h.run("SAVEPOINT s", endings[h.random.IntN(len(endings))], "ROLLBACK TO s")
		}
	}
	want, ending := h.run(digest("t")), h.random.IntN(len(endings))
	h.run(endings[ending], "COMMIT")

	union := h.run("SELECT string_agg('TABLE ' || name, ' UNION ALL ') FROM fasti.kept_tables")
	h.expect(want, digest("("+union+")"))
	if ending == 0 {
		h.expect(want, "SELECT fasti.undrop('t')", digest("t"))
		return
	}
	if ending == 1 {
		h.expect(want, "INSERT INTO t "+union, digest("t"))
	}
	h.run(h.run("SELECT 'DROP TABLE ' || string_agg(name, ', ') FROM fasti.kept_tables"))
}
