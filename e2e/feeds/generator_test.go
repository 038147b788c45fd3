package feeds

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// samples has the column types that both servers know, each followed by some values. tid and the
// types like regclass are missing, because their values name rows and objects of one server.
var samples = [][]string{
	{"bool", "t", "f"},
	{"int2", "-32768", "7"},
	{"int4", "2147483647", "0"},
	{"int8", "-9223372036854775808", "1"},
	{"float4", "1.1", "NaN", "-0", "3e38"},
	{"float8", "0.30000000000000004", "-Infinity", "5e-324", "1e15"},
	{"numeric", "1.500", "NaN", "-123456789012345678901234567890.1", "0"},
	{"numeric(10,2)", "1.005", "-7"},
	{"text", "", "a\tb\n\\\"", "žluť 🐎"},
	{"varchar(5)", "a ", "{,}"},
	{"char(3)", "a", ""},
	{`"char"`, "x", ""},
	{"name", "A b"},
	{"citext", "MiXed"},
	{"bytea", `\x00ff`, ""},
	{"uuid", "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11"},
	{"date", "2024-02-29", "infinity", "0044-03-15 BC"},
	{"timestamp", "2024-01-02 03:04:05.678901", "-infinity"},
	{"timestamptz(3)", "2024-06-01 12:00:00.12345+05:30", "1900-01-01 00:00Z"},
	{"time(2)", "24:00", "01:02:03.456"},
	{"timetz", "01:02:03-08"},
	{"interval", "1 year -2 days 03:00:00.5", "0"},
	{"interval day to second(1)", "2 days 00:00:01.26"},
	{"json", `{"b": 1,  "a":[]}`, "null"},
	{"jsonb", `{"b": 1.0, "a": "é"}`, "[]"},
	{"jsonpath", "$.a[*] ? (@ > 1)"},
	{"inet", "192.0.2.1/24", "::1"},
	{"cidr", "192.0.2.0/24"},
	{"bit(3)", "101"},
	{"varbit(9)", "", "110011001"},
	{"oid", "4294967295"},
	{"xid", "77"},
	{"xid8", "12345678901"},
	{"pg_lsn", "16/B374D848"},
	{"pg_snapshot", "10:20:12"},
	{"refcursor", "c"},
	{"regtype", "int4"},
	{"regconfig", "english"},
	{"int4range", "[1,5]", "empty"},
	{"int8range", "(,7)"},
	{"numrange", "(1.50,2]"},
	{"daterange", "[2024-01-01,)"},
	{"tsrange", "[2024-01-01,2024-01-02)"},
	{"tstzrange", "[2024-01-01 00:00+02,infinity]"},
	{"tsvector", "cat:1A,3 sat"},
	{"tsquery", "a & !(b | c:*)"},
	{"mood", "sad", "so so"},
	{"pair", `(sad,"2024-01-01 00:00+01")`, "(,)"},
	{"code", "ab"},
	{"feeling", "sad"},
}

const userTypes = `CREATE EXTENSION citext; CREATE TYPE mood AS ENUM ('sad', 'so so'); CREATE TYPE pair AS (mood mood, at timestamptz);
	CREATE DOMAIN code AS varchar(4); CREATE DOMAIN feeling AS mood`

// shapes are the kinds of tables. They share the columns id, u and ts, and divide the samples among them.
var shapes = []struct{ key, options, identity string }{
	{"id", "", "DEFAULT"},
	{"id", "partitions = 4", "FULL"},
	{"id", "", "USING INDEX @_u"},
	{"id, ts", "time_column = 'ts', slice = '1 day'", "DEFAULT"},
	{"id", "time_column = 'ts', slice = '1 day'", "FULL"},
	{"", "time_column = 'ts', slice = '1 hour', merge_after = '1 day'", "FULL"},
	{"", "time_column = 'ts', slice = '1 day', partitions = 2, partition_by = 'id'", "USING INDEX @_u"},
	{"", "", "FULL"},
}

type generator struct {
	*rand.Rand
	// columns has the indexes into samples for each shape. Each gives a column cN and an array aN.
	columns [][]int
	lastID  int
}

// generate creates a table of each shape, and runs random transactions on them.
func generate(w *twins, seed uint64, count int) {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), columns: make([][]int, len(shapes))}
	for i, sample := range g.Perm(len(samples)) {
		g.columns[i%len(shapes)] = append(g.columns[i%len(shapes)], sample)
	}
	w.run(userTypes)
	// The writer's settings must not show in the stream.
	w.run("SET timezone = 'Asia/Tokyo'; SET extra_float_digits = -3; SET bytea_output = escape; SET intervalstyle = iso_8601")
	for table := range shapes {
		w.run(onTable(table, g.create(table)+"; INSERT INTO @ VALUES "+g.rows(table, 12)))
	}
	for range count {
		w.run(g.transaction())
	}
}

func onTable(table int, sql string) string {
	return strings.NewReplacer("(@ >", "(@ >", "@", fmt.Sprint("t", table)).Replace(sql) // the first is in a jsonpath
}

func (g *generator) create(table int) string {
	shape, columns, options := shapes[table], []string{"id int NOT NULL, u bigint NOT NULL, ts timestamptz NOT NULL"}, ""
	for _, c := range g.columns[table] {
		columns = append(columns, fmt.Sprintf("c%d %s, a%[1]d %[2]s[]", c, samples[c][0]))
	}
	if shape.key != "" {
		columns = append(columns, "PRIMARY KEY ("+shape.key+")")
	}
	if shape.options != "" {
		options = "/*fasti WITH (" + shape.options + ")*/"
	}
	if strings.Contains(shape.identity, "INDEX") {
		options += "; CREATE UNIQUE INDEX @_u ON @ (u)"
	}
	return fmt.Sprintf("CREATE TABLE @ (%s) %s; ALTER TABLE @ REPLICA IDENTITY %s", strings.Join(columns, ", "), options, shape.identity)
}

// values returns a value and an array of a sample's type.
func (g *generator) values(sample int) string {
	value := func() string {
		if i := g.IntN(len(samples[sample])); i > 0 {
			return "'" + samples[sample][i] + "'::" + samples[sample][0]
		}
		return "NULL::" + samples[sample][0]
	}
	return fmt.Sprintf("%s, ARRAY[%s, %s]", value(), value(), value())
}

func (g *generator) rows(table, count int) string {
	var rows []string
	for range count {
		g.lastID++
		row := []string{fmt.Sprintf("%d, %[1]d, '2024-01-%02d %02d:00Z'", g.lastID, 1+g.IntN(4), g.IntN(24))}
		for _, c := range g.columns[table] {
			row = append(row, g.values(c))
		}
		rows = append(rows, "("+strings.Join(row, ", ")+")")
	}
	return strings.Join(rows, ", ")
}

func (g *generator) statement() string {
	table := g.IntN(len(shapes))
	column := g.columns[table][g.IntN(len(g.columns[table]))]
	set := fmt.Sprintf(" SET (c%d, a%[1]d) = (%s)", column, g.values(column))
	where := []string{
		fmt.Sprintf(" WHERE id %% 7 = %d", g.IntN(7)),
		fmt.Sprintf(" WHERE id > %d", g.lastID-g.IntN(40)),
		fmt.Sprintf(" WHERE ts >= '2024-01-0%d 00:00Z' AND ts < '2024-01-0%[1]d 24:00Z'", 1+g.IntN(5)),
		" WHERE id IN (SELECT id FROM @ ORDER BY id LIMIT 2 FOR UPDATE)",
		" WHERE u = (SELECT max(u) FROM @)",
	}[g.IntN(5)]
	choices := []string{
		"UPDATE @" + set + where,
		"UPDATE @ SET id = id" + where,
		"UPDATE @ SET id = -id" + where,
		"UPDATE @ SET u = -u" + where,
		"UPDATE @ SET ts = ts + interval '25 hours'" + where,
		"DELETE FROM @" + where,
		"WITH gone AS (DELETE FROM @" + where + " RETURNING *) INSERT INTO @ (id, u, ts) SELECT -id, -u, ts FROM gone",
		"MERGE INTO @ USING (SELECT id AS k FROM @" + where + ") s ON id = k WHEN MATCHED AND k % 3 = 0 THEN DELETE WHEN MATCHED THEN UPDATE" + set,
	}
	if key := shapes[table].key; key != "" {
		choices = append(choices, "INSERT INTO @ (id, u, ts) SELECT id, u, ts FROM @"+where+" ON CONFLICT ("+key+") DO UPDATE"+set)
	}
	switch n := g.IntN(100); {
	case n == 0:
		return onTable(table, "TRUNCATE @")
	case n < 25:
		return onTable(table, "INSERT INTO @ VALUES "+g.rows(table, 1+g.IntN(6)))
	}
	return onTable(table, choices[g.IntN(len(choices))])
}

func (g *generator) transaction() string {
	switch n := g.IntN(20); {
	case n == 0:
		return onTable(g.IntN(len(shapes)), "VACUUM @")
	case n < 8:
		return g.statement()
	}
	parts := []string{"BEGIN; SAVEPOINT s"}
	for range 1 + g.IntN(6) {
		parts = append(parts, g.statement()+[]string{"", "", "", "; SAVEPOINT s", "; ROLLBACK TO s"}[g.IntN(5)])
	}
	return strings.Join(append(parts, []string{"ROLLBACK", "COMMIT"}[min(g.IntN(10), 1)]), ";\n")
}
