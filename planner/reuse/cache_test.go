package reuse

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/syntax/parse"
	"github.com/dejaq/fasti/sql/value"
)

// fixture is a Cache with some tables.
type fixture struct {
	Cache
	t       testing.TB
	tables  map[string]*schema.Table
	options planner.Options
}

func (f *fixture) Table(namespace, name string) (*schema.Table, bool) {
	return f.tables[namespace+"."+name], false
}

func newFixture(t testing.TB) *fixture {
	f := &fixture{t: t, tables: map[string]*schema.Table{}}
	values := *value.Default()
	values.Now = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	f.options = planner.Options{Catalog: f, Values: &values}
	statements, err := parse.Parse(`
		CREATE TABLE cpu (ts timestamptz NOT NULL, id int, usage float8, price numeric, day date) WITH (order_by = 'id, ts');
		CREATE TABLE tags (id int8 PRIMARY KEY, host text, rack int2, code varchar(3));
		CREATE INDEX ON tags (host);
		CREATE INDEX ON tags (rack);
		CREATE INDEX ON tags ((id + 5));
		CREATE TABLE events (at int8 NOT NULL, n int) WITH (time_column = 'at', time_unit = 's');
		CREATE TABLE jobs (id int PRIMARY KEY, state text, n int);
		CREATE INDEX ON jobs (n) WHERE state = 'b'`, parse.Options{})
	require.NoError(t, err)
	for i, s := range statements {
		p, err := planner.Plan(s.AST, f.options)
		require.NoError(t, err)
		var table *schema.Table
		switch n := p.Plan.(type) {
		case *physical.CreateTable:
			table = n.Table
		case *physical.CreateIndex:
			table = n.Table
			table.Indexes[len(table.Indexes)-1].ID = schema.TableID(100 + i)
		}
		table.ID, table.Version = schema.TableID(1+i), 1
		f.tables["public."+table.Name] = table
	}
	return f
}

func parseQuery(text string) (q Query, ok bool) {
	statements, err := parse.Parse(text, parse.Options{})
	if err != nil || len(statements) == 0 {
		return q, false
	}
	last := statements[len(statements)-1]
	return Query{Tree: last.AST, Text: text, Start: last.Pos, End: last.Pos + len(last.Source)}, Accepts(last.AST)
}

// check requires that the cache gives the planner's plan or error, and reports whether it has reused one.
func (f *fixture) check(text string) bool {
	q, ok := parseQuery(text)
	require.True(f.t, ok, text)
	f.options.Values.Now = f.options.Values.Now.Add(5 * time.Hour)
	got, reused, gotErr := f.Plan(q, f.options)
	want, wantErr := planner.Plan(q.Tree, f.options)
	require.Equal(f.t, wantErr, gotErr, text)
	require.Equal(f.t, want, got, text)
	return reused != nil
}

// warm checks a query until it can be reused, and reports whether it is.
func (f *fixture) warm(text string) bool {
	for range minRepeats {
		f.check(text)
	}
	return f.check(text)
}

// literals has the replacements for the marks in a query. The first four of each are ordinary.
var literals = map[string][]string{
	"#i": {"7", "5", "31", "-400", "0", "1", "2", "-0", "01", "- 5", "32768", "-32768", "2147483647", "3000000000", "9223372036854775807", "99999999999999999999", "1.5", "'8'", "'x'", "NULL"},
	"#f": {"90.0", "1.25", "-3.5", "1e3", "1e400", "1e999999", "-0.0", "17", "'Infinity'"},
	"#s": {"'a'", "'b'", "'größer'", "''", "'it''s'", `E'\n'`, "$$a$$", "'a'\n'b'", "'a%'", "5"},
	"#t": {"'2024-01-01'", "'2024-01-02 03:04:05+02'", "'2023-06-01T00:00:00Z'", "'2025-01-01'", "'2024-1-1'", "'now'", "'infinity'", "'2024-13-01'"},
	"#d": {"'1h'", "'5 minutes'", "'1 month'", "'30'", "'soon'"},
}

var mark = regexp.MustCompile(`#\w`)

// Queries with seeded literals get exactly the planner's plans and errors, and those of dashboards are reused.
func TestSameAsPlanner(t *testing.T) {
	for query, mustReuse := range map[string]bool{
		"SELECT time_bucket('1m', ts) m, max(usage) FROM cpu WHERE id IN (SELECT id FROM tags WHERE host IN (#s)) AND ts >= #t AND ts < #t GROUP BY m ORDER BY 1": true,

		"SELECT * FROM cpu WHERE usage > #f AND ts BETWEEN #t AND #t ORDER BY ts DESC LIMIT 10":          true,
		"SELECT * FROM cpu WHERE ts > now() - interval #d AND #i < usage AND price <> #i":                true,
		"SELECT * FROM cpu WHERE ts > to_timestamp(#i) AND day = #t::date":                               true,
		"SELECT * FROM cpu WHERE time_bucket('1h', ts) = #t AND id = $1":                                 true,
		"SELECT * FROM cpu WHERE ts > #t OR ts = #t AND id > #i":                                         true,
		"SELECT #s; SELECT * FROM tags WHERE id = #i":                                                    true,
		"SELECT * FROM tags WHERE id IN (#i, #i) OR code = #s":                                           true,
		"SELECT * FROM tags WHERE id + #i = #i":                                                          true,
		"SELECT id FROM cpu GROUP BY 1 HAVING count(*) > #i UNION SELECT id FROM tags WHERE host = #s":   true,
		"WITH unused AS (SELECT FROM cpu WHERE ts > #t) SELECT 1":                                        true,
		"SELECT (SELECT max(usage) FROM cpu WHERE id < t.id AND ts > #t) FROM tags t":                    true,
		"SELECT * FROM tags t LEFT JOIN cpu c ON c.id = t.id AND c.ts > #t WHERE host = #s":              true,
		"SELECT time_bucket_gapfill('1h', ts), avg(usage) FROM cpu WHERE ts > #t AND ts < #t GROUP BY 1": true,

		"SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY id ORDER BY ts DESC) n FROM cpu) s WHERE n <= #i": true,

		"SELECT * FROM jobs WHERE n = #i AND state = 'b'":                                    true,
		"SELECT * FROM jobs WHERE n = 1 AND state = #s":                                      true,
		"SELECT * FROM tags WHERE host = md5(#s) || #s OR id = #i % 10":                      true,
		"SELECT * FROM tags WHERE (id, host) > (#i, #s)":                                     true,
		"SELECT * FROM tags WHERE id = ANY (ARRAY[76, 77]) AND host = #s":                    true,
		"SELECT * FROM cpu WHERE ts > date_trunc('day', now()) AND id = #i":                  true,
		"SELECT * FROM tags t, generate_series(3, #i) g WHERE t.id = g":                      true,
		"UPDATE tags SET host = #s WHERE id = #i RETURNING rack":                             true,
		"UPDATE jobs SET state = #s WHERE id IN (SELECT id FROM jobs WHERE state = 'b')":     true,
		"DELETE FROM tags USING (VALUES (#i), (77)) v(n) WHERE id = n":                       true,
		"INSERT INTO events SELECT id, rack FROM tags WHERE host = #s":                       true,
		"MERGE INTO tags USING cpu ON tags.id = cpu.id AND ts > #t WHEN MATCHED THEN DELETE": true,

		"UPDATE tags SET code = #s, rack = #i, id = #f WHERE host = #s": false,

		"SELECT id > #i FROM cpu GROUP BY id > #i HAVING id > #i ORDER BY 1": false,
		"SELECT id, usage FROM cpu ORDER BY #i LIMIT #i":                     false,
		"SELECT * FROM tags WHERE rack = #i":                                 false,
		"SELECT * FROM tags WHERE host LIKE #s OR code = #s::varchar(3)":     false,
		"SELECT * FROM tags WHERE id = #i::int2":                             false,
		"SELECT * FROM events WHERE time_bucket(10, at) = #i":                false,
		"SELECT * FROM cpu WHERE ts > now() - interval #d day":               false,
		"SELECT * FROM cpu WHERE id = #i AND day = ANY ('{today}')":          false,
		"SELECT * FROM cpu WHERE id = #i ORDER BY ts - 'now'::timestamptz":   false,
		"SELECT * FROM cpu WHERE id = #i AND missing":                        false,
	} {
		reused := 0
		for seed := range uint64(3) {
			f, r := newFixture(t), rand.New(rand.NewPCG(seed, 0))
			for range 80 {
				text := mark.ReplaceAllStringFunc(query, func(m string) string {
					if r.IntN(3) > 0 {
						return literals[m][r.IntN(4)]
					}
					return literals[m][r.IntN(len(literals[m]))]
				})
				if f.check(text) {
					reused++
				}
			}
		}
		require.True(t, reused > 10 || !mustReuse, "%d times: %s", reused, query)
	}
}

// A template is compared with the planner again when a range or a table has another size.
func TestFollowsEstimates(t *testing.T) {
	f := newFixture(t)
	rows := map[string]int64{"events": 1e6, "tags": 1e3}
	f.options.Rows = func(t *schema.Table) (int64, bool) { return rows[t.Name], true }
	f.options.Statistics = func(*schema.Table) *estimate.Statistics {
		return &estimate.Statistics{Rows: 1e3, Columns: map[schema.ColumnID]estimate.Values{1: {Distinct: 1e3, Max: 3e4}}}
	}
	const query = "SELECT * FROM events JOIN tags ON n = rack WHERE at < "
	require.True(t, f.warm(query+"20000"))
	require.True(t, f.check(query+"20001"))
	require.False(t, f.check(query+"5"))
	rows["tags"] = 1e8
	f.warm(query + "20000")
	require.False(t, f.check(query+"20001"), "the sides of the join have changed places")
}

// A literal keeps its value where that decides whether an expression matches a key.
func TestMatchedKeys(t *testing.T) {
	for _, query := range []string{
		"SELECT 1 FROM cpu GROUP BY GROUPING SETS ((id), (id > 5)) HAVING id > %d",
		"SELECT (SELECT host FROM tags WHERE id > %d) FROM cpu ORDER BY (SELECT host FROM tags WHERE id > 5)",
		"SELECT (SELECT host FROM tags WHERE id > %d) FROM cpu GROUP BY (SELECT host FROM tags WHERE id > 5)",
	} {
		for _, values := range [][2]int{{5, 6}, {6, 5}} {
			f := newFixture(t)
			f.warm(fmt.Sprintf(query, values[0]))
			require.False(t, f.check(fmt.Sprintf(query, values[1])), query)
		}
	}
}

// The types that a client gives to its parameters are part of the shape.
func TestParameterTypes(t *testing.T) {
	f := newFixture(t)
	for _, id := range []types.ID{types.Invalid, types.Int2, types.Float8} {
		f.options.Params = []types.Type{{ID: id, Mod: -1}}
		require.True(t, f.warm("SELECT * FROM tags WHERE id = $1 AND host = 'a'"))
	}
}

// Many shapes stay within the bounds, and very large queries are not kept.
func TestBounds(t *testing.T) {
	f := newFixture(t)
	for i := range 2 * maxCounted {
		f.check(fmt.Sprint("SELECT ", i))
		require.LessOrEqual(t, len(f.counts), maxCounted)
	}
	f.Clear()
	for i := range 100 {
		require.True(t, f.warm(fmt.Sprintf("SELECT %d, '%s'", i, strings.Repeat("x", maxText/2))))
		require.LessOrEqual(t, f.Bytes(), maxBytes)
	}
	require.Less(t, len(f.templates), 100)
	require.False(t, f.warm("SELECT '"+strings.Repeat("x", maxText)+"'"))
	require.False(t, f.warm("SELECT FROM tags WHERE id IN (5"+strings.Repeat(", 5", maxLiterals)+")"))
}

// FuzzCondition checks that a condition never gets the plan of a different one.
func FuzzCondition(f *testing.F) {
	f.Add("host = 'a' AND id > 5", "host = 'a''' AND id > -5")
	f.Add("id IN (3, 4)", "id IN (4, 4)")
	f.Fuzz(func(t *testing.T, first, second string) {
		cache := newFixture(t)
		for _, condition := range []string{first, second} {
			text := "SELECT * FROM tags WHERE " + condition
			if _, ok := parseQuery(text); ok && !strings.Contains(strings.ToLower(text), "nan") { // NaN equals nothing
				cache.warm(text)
			}
		}
	})
}

// BenchmarkPlan compares reusing with planning for the query of a dashboard.
func BenchmarkPlan(b *testing.B) {
	f := newFixture(b)
	q, _ := parseQuery(`SELECT time_bucket('1m', ts) m, max(usage) FROM cpu WHERE id IN (SELECT id FROM tags WHERE host IN ('a'))
		AND ts >= '2024-01-01 10:00:00' AND ts < '2024-01-01 11:00:00' GROUP BY m ORDER BY m`)
	require.True(b, f.warm(q.Text))
	for _, name := range []string{"reused", "planned"} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if name == "planned" {
					f.Clear()
				}
				if _, _, err := f.Plan(q, f.options); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
