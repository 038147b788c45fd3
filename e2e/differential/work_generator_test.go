package differential

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// This file generates the tables and statements of TestWork. A statement combines a condition, a way to
// pass its values, and a form around it. The table has a layout, some indexes and a state.

// workLayout is a way to define the table.
type workLayout struct {
	name, key string
	// clause follows the columns on both servers, and options on Fasti alone.
	clause, options string
	// after runs before the rows are inserted.
	after string
	// relation is what statements name, if that is not the table itself. role is who runs them.
	relation, role string
}

var workLayouts = []workLayout{
	{name: "one key", key: "id"},
	{name: "sliced by a column of the key", key: "id, at"},
	{name: "composite key", key: "grp, id"},
	{
		name: "range partitions", key: "id, at", clause: "PARTITION BY RANGE (at)",
		after: `CREATE TABLE work.work_0 PARTITION OF work.work_t FOR VALUES FROM (MINVALUE) TO ('2025-01-01 06:00Z');
			CREATE TABLE work.work_1 PARTITION OF work.work_t FOR VALUES FROM ('2025-01-01 06:00Z') TO ('2025-01-01 12:00Z');
			CREATE TABLE work.work_2 PARTITION OF work.work_t DEFAULT`,
	},
	{name: "no key"},
	{
		name: "row-level security", key: "id", role: "work_reader",
		after: `ALTER TABLE work.work_t ENABLE ROW LEVEL SECURITY; CREATE POLICY most ON work.work_t USING (v <> 7);
			GRANT USAGE ON SCHEMA work TO work_reader; GRANT ALL ON ALL TABLES IN SCHEMA work TO work_reader`,
	},
	{name: "key that begins with the time", key: "at, id"},
	{
		name: "hash partitions", key: "id", clause: "PARTITION BY HASH (id)",
		after: `CREATE TABLE work.work_0 PARTITION OF work.work_t FOR VALUES WITH (MODULUS 2, REMAINDER 0);
			CREATE TABLE work.work_1 PARTITION OF work.work_t FOR VALUES WITH (MODULUS 2, REMAINDER 1)`,
	},
	{name: "view", key: "id", after: "CREATE VIEW work.v AS SELECT * FROM work.work_t WHERE v <> 7", relation: "work.v"},
	{name: "shards by hash and time", key: "grp, id, at", options: "WITH (partitions = 3, slice = '3 hours')"},
	{
		name: "list partitions", key: "state, id", clause: "PARTITION BY LIST (state)",
		after: `CREATE TABLE work.work_0 PARTITION OF work.work_t FOR VALUES IN ('ready');
			CREATE TABLE work.work_1 PARTITION OF work.work_t DEFAULT`,
	},
}

var workIndexes = []string{
	"(seq)", "(seq DESC, id)", "(grp, seq)", "(at)", "(grp, at DESC)", "(name)", "(lower(name))", "(state, seq)", "(due) WHERE state = 'ready'",
	"(due)", "(price)", "(day)", "USING gin (tags)",
}

// workStates are what happens to the table after it has been loaded. PostgreSQL is analyzed afterwards.
var workStates = []struct{ name, both, ours string }{
	{name: "fresh"},
	{name: "analyzed", ours: "ANALYZE work.work_t, work.work_u"},
	{name: "packed", ours: "VACUUM (FULL, ANALYZE) work.work_t, work.work_u"},
	{name: "packed and changed", ours: "VACUUM (FULL, ANALYZE) work.work_t", both: "UPDATE work.work_t SET seq = seq + 1, v = v + 1 WHERE id % 97 = 0"},
	{name: "half deleted, stale statistics", ours: "ANALYZE work.work_t", both: "DELETE FROM work.work_t WHERE id % 1000 < 500"},
}

// workColumn is an expression that conditions compare. value is its value in row g, as SQL.
type workColumn struct {
	name, value string
	// types are those in which the value may be passed.
	types []string
}

var workColumns = []workColumn{
	{"id", "g", []string{"int4", "int8"}},
	{"id", "g % 30000", []string{"int2", "int4", "int8"}},
	{"seq", "g::int8 * 7919 % 1000003", []string{"int4", "int8"}},
	{"at", "timestamptz '2025-01-01Z' + g * interval '2 s'", []string{"timestamptz", "timestamp"}},
	{"due", "g / 3", []string{"int4", "int8"}},
	{"name", "'N' || md5(g::text)", []string{"text", "varchar"}},
	{"lower(name)", "'n' || md5(g::text)", []string{"text", "varchar"}},
	{"price", "g * 3", []string{"numeric", "int4", "int8"}},
	{"day", "date '1950-01-01' + g / 2", []string{"date", "timestamp", "timestamptz"}},
}

type workGenerator struct {
	r      *rand.Rand
	rows   int
	layout workLayout
	state  string
	setup  []string
	s      workStatement
	// passing is how the statement passes its values.
	passing string
}

func newWorkGenerator(r *rand.Rand, layout, rows int) *workGenerator {
	return &workGenerator{r: r, rows: rows, layout: workLayouts[layout%len(workLayouts)]}
}

func (g *workGenerator) String() string {
	return "-- " + g.layout.name + "\n" + strings.Join(g.setup, ";\n") + ";"
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// load creates the table work_t, and work_u whose rows refer to it.
func (g *workGenerator) load(t *testing.T, ours, theirs *pgconn.PgConn) {
	do := func(sql string, servers ...*pgconn.PgConn) {
		if sql != "" {
			g.setup = append(g.setup, sql)
			mustRun(t, sql, servers...)
		}
	}
	mustRun(t, "SET statement_timeout = 0", ours, theirs)
	defer mustRun(t, "RESET statement_timeout", ours, theirs)
	l, state := g.layout, oneOf(g.r, workStates...)
	g.state = state.name
	columns := "id " + oneOf(g.r, "int4", "int8") + ", grp int, seq int8, at timestamptz NOT NULL, due int, name " + oneOf(g.r, "text", "varchar(40)") +
		` COLLATE "C", state text, price numeric, day date, tags int[], v int`
	if l.key != "" {
		columns += ", PRIMARY KEY (" + l.key + ")"
	}
	create := "CREATE TABLE work.work_t (" + columns + ") " + l.clause
	do("CREATE SCHEMA work; CREATE TABLE work.work_u (id int8 PRIMARY KEY, ref int, n int); CREATE INDEX ON work.work_u (ref)", ours, theirs)
	do(create+" "+l.options, ours)
	mustRun(t, create, theirs)
	do(l.after, ours, theirs)
	do(fmt.Sprintf(`INSERT INTO work.work_t SELECT g, g %% 50, g::int8 * 7919 %% 1000003, timestamptz '2025-01-01Z' + g * interval '2 s',
		nullif(g / 3, 5), 'N' || md5(g::text), CASE WHEN g %% 2000 = 0 THEN 'stuck' WHEN g %% 5 = 0 THEN 'ready' ELSE 'done' END, g * 3,
		date '1950-01-01' + g / 2, ARRAY[g / 2, -g], g %% 10 FROM generate_series(1, %[1]d) g;
		INSERT INTO work.work_u SELECT g, g * 31 %% %[1]d, g %% 4 FROM generate_series(1, %[1]d) g`, g.rows), ours, theirs)
	for _, index := range workIndexes {
		if g.r.IntN(3) > 0 {
			do("CREATE INDEX ON work.work_t "+index, ours, theirs)
		}
	}
	do(state.ours, ours)
	do(state.both, ours, theirs)
	mustRun(t, "VACUUM ANALYZE work.work_t, work.work_u", theirs)
}

// value returns an expression for the value that a column has in a row.
func (g *workGenerator) value(c workColumn, t string, row int) string {
	return g.pass(fmt.Sprintf("(%s)::%s", rowNumber.ReplaceAllString(c.value, fmt.Sprintf("(%d)", row)), t), t)
}

var rowNumber = regexp.MustCompile(`\bg\b`)

func (g *workGenerator) pass(value, t string) string {
	switch g.passing {
	case "parameter":
		g.s.types, g.s.arguments = append(g.s.types, t), append(g.s.arguments, value)
		return fmt.Sprintf("$%d", len(g.s.types))
	case "subquery":
		return "(SELECT " + value + " FROM work.work_u WHERE id = 1)"
	default:
		return value
	}
}

// condition returns a condition on the alias t that few rows satisfy.
func (g *workGenerator) condition() (kind, sql string) {
	c, other, row := oneOf(g.r, workColumns...), oneOf(g.r, workColumns...), 1+g.r.IntN(g.rows)
	t := oneOf(g.r, c.types...)
	name, otherName := qualified(c.name), qualified(other.name)
	at := func(offset int) string { return g.value(c, t, row+offset) }
	isRising := c.value == "g" || c.name == "at" || c.name == "due" || c.name == "price" || c.name == "day"
	group := func() string { return g.pass(fmt.Sprint(row%50), oneOf(g.r, "int2", "int4", "int8")) }
	switch kind = oneOf(g.r, "=", "=", "IN", "ANY", "OR", "OR of columns", "range", "ranges", "pairs", "group", "NULL", "prefix", "state", "optional", "tags"); {
	case kind == "IN":
		return kind, fmt.Sprintf("%s IN (%s, %s, %s)", name, at(0), at(1), at(9000))
	case kind == "ANY":
		passing := g.passing
		g.passing = ""
		array := fmt.Sprintf("ARRAY[%s, NULL, %s]", at(0), at(7000))
		g.passing = passing
		return kind, fmt.Sprintf("%s = ANY (%s::%s[])", name, g.pass(array, t+"[]"), t)
	case kind == "OR":
		return kind, fmt.Sprintf("(%s = %s OR %s = %s)", name, at(0), at(-5000), name)
	case kind == "OR of columns":
		return kind, fmt.Sprintf("(%s = %s OR %s = %s)", name, at(0), otherName, g.value(other, other.types[0], row+g.r.IntN(2)))
	case kind == "range" && isRising:
		return kind, fmt.Sprintf("%s %s %s AND %s %s %s", name, oneOf(g.r, ">", ">="), at(0), name, oneOf(g.r, "<", "<="), at(8))
	case kind == "ranges" && isRising:
		return kind, fmt.Sprintf("(%s BETWEEN %s AND %s OR %s BETWEEN %s AND %s)", name, at(0), at(4), name, at(oneOf(g.r, 2, 9000)), at(oneOf(g.r, 6, 1)))
	case kind == "pairs":
		return kind, fmt.Sprintf("(t.grp, %s) IN ((%s, %s), (%s, %s))", name, group(), at(0), group(), at(5000))
	case kind == "group":
		return kind, fmt.Sprintf("t.grp = %s AND %s = %s", group(), name, at(0))
	case kind == "NULL":
		return kind, "t.due IS NULL"
	case kind == "prefix":
		return kind, fmt.Sprintf(oneOf(g.r, "t.name LIKE 'N%03x%%'", "t.name ~ '^N%03x'", "starts_with(t.name, 'N%03x')"), row%4096)
	case kind == "state":
		return kind, oneOf(g.r, "t.state = 'stuck'", fmt.Sprintf("t.state = 'ready' AND t.due BETWEEN %d AND %d", row/3, row/3+9))
	case kind == "optional":
		return kind, fmt.Sprintf("(%s IS NULL OR %s = %s)", at(0), name, at(0))
	case kind == "tags":
		return kind, "t.tags @> " + g.pass(fmt.Sprintf("ARRAY[%d]", row/2), "int4[]")
	default:
		return "=", fmt.Sprintf("%s = %s", name, at(0))
	}
}

func qualified(column string) string {
	if column == "lower(name)" {
		return "lower(t.name)"
	}
	return "t." + column
}

// workForms are statements around {few}, a condition that few rows satisfy, or around {many} and {order},
// which many rows satisfy and which orders them completely.
var workForms = []struct{ name, sql string }{
	{"select", "SELECT t.id, t.name FROM {t} t WHERE {few}"},
	{"aggregate", "SELECT count(*), min(t.seq), max(t.at) FROM {t} t WHERE {few}"},
	{"lock", "SELECT t.id FROM {t} t WHERE {few} FOR UPDATE"},
	{"update", "UPDATE {t} t SET seq = t.seq + 1 WHERE {few} RETURNING t.id, t.seq"},
	{"delete", "DELETE FROM {t} t WHERE {few} RETURNING t.id"},
	{"join", "SELECT t.id, u.id FROM {t} t JOIN work.work_u u ON u.ref = t.id WHERE {few}"},
	{"left join", "SELECT t.id, u.n FROM {t} t LEFT JOIN work.work_u u ON u.id = t.id + 1 AND u.n > 0 WHERE {few}"},
	{"NOT EXISTS", "SELECT t.id FROM {t} t WHERE {few} AND NOT EXISTS (SELECT FROM work.work_u u WHERE u.ref = t.id AND u.n = 1)"},
	{"LATERAL", "SELECT t.id, l.id FROM {t} t, LATERAL (SELECT id FROM work.work_u WHERE id > t.id ORDER BY id LIMIT 2) l WHERE {few}"},
	{"delete by a join", "DELETE FROM work.work_u u USING {t} t WHERE u.id = t.id AND {few} RETURNING u.id"},
	{"UNION ALL", "SELECT t.id FROM (SELECT * FROM {t} UNION ALL SELECT * FROM {t} WHERE v = 1) t WHERE {few}"},
	{"joined by", "SELECT t.id FROM work.work_u u JOIN {t} t ON {column} = {of u.ref} WHERE u.id BETWEEN {row} AND {row} + 3"},
	{"joined by a range", "SELECT t.id FROM work.work_u u JOIN {t} t ON t.due BETWEEN u.ref / 3 AND u.ref / 3 + 1 WHERE u.id IN ({row}, 77)"},
	{"joined by pairs", "SELECT t.id FROM (VALUES ({row} % 50, {row}), (7, 57)) p(grp, id) JOIN {t} t USING (grp, id)"},
	{"IN a subquery", "UPDATE {t} t SET v = 1 WHERE {column} IN (SELECT {of ref} FROM work.work_u WHERE id IN ({row}, 5)) RETURNING t.id"},
	{"grouped by key", "SELECT * FROM (SELECT t.due, sum(t.v) FROM {t} t GROUP BY 1) s WHERE due IN (SELECT ref / 3 FROM work.work_u WHERE id = {row})"},
	{"recursion", "WITH RECURSIVE r(id) AS (SELECT {row}::int8 UNION SELECT t.id / 9 FROM r JOIN {t} t ON t.id = r.id) SELECT * FROM r"},
	{"extremes", "SELECT min({column}), max({column}) FROM {t} t WHERE {many}"},
	{"page", "SELECT t.id FROM {t} t WHERE {many} ORDER BY {order} LIMIT 7 OFFSET 2"},
	{"page of a join", "SELECT t.id, u.n FROM {t} t LEFT JOIN work.work_u u ON u.id = t.id WHERE {many} ORDER BY {order} LIMIT 7"},
	{"page with EXISTS", "SELECT t.id FROM {t} t WHERE {many} AND EXISTS (SELECT FROM work.work_u u WHERE u.ref = t.id) ORDER BY {order} LIMIT 5"},
	{"page of groups", "SELECT {column}, count(*) FROM {t} t WHERE {many} GROUP BY 1 ORDER BY 1 LIMIT 5"},
	{"page of DISTINCT", "SELECT DISTINCT {column} FROM {t} t WHERE {many} ORDER BY 1 DESC LIMIT 5"},
	{"page of a window", "SELECT t.due, rank() OVER (PARTITION BY t.due ORDER BY t.id) FROM {t} t WHERE {many} ORDER BY 1, 2 LIMIT 5"},
	{"page of UNION ALL", "SELECT id FROM (SELECT id::int8 FROM {t} UNION ALL SELECT id FROM work.work_u) s WHERE id > {row} ORDER BY id LIMIT 5"},
	{"lease", "UPDATE {t} SET v = 1 WHERE id IN (SELECT id FROM {t} t WHERE {many} ORDER BY {order} LIMIT 4 FOR UPDATE SKIP LOCKED) RETURNING id"},
	{"lease by an array", "DELETE FROM {t} WHERE id = ANY (ARRAY(SELECT id FROM {t} t WHERE {many} ORDER BY {order} LIMIT 4 FOR UPDATE)) RETURNING id"},
	{"lease with a join", "SELECT t.id FROM {t} t JOIN work.work_u u ON u.id = t.id WHERE {many} ORDER BY {order} LIMIT 4 FOR UPDATE OF t SKIP LOCKED"},
}

var placeholder = regexp.MustCompile(`\{[a-z. ]+\}`)

func (g *workGenerator) statement() workStatement {
	form, c, row := oneOf(g.r, workForms...), oneOf(g.r, workColumns...), 1+g.r.IntN(g.rows)
	g.s = workStatement{kind: form.name, isOrdered: strings.Contains(form.name, "page")}
	g.passing = oneOf(g.r, "literal", "literal", "parameter", "parameter", "subquery")
	if g.r.IntN(8) == 0 { // rows that only this transaction sees
		g.s.before = fmt.Sprintf("DELETE FROM work.work_u WHERE id = %[1]d + 1; INSERT INTO work.work_t (id, grp, seq, at, due, name, state, v) "+
			"VALUES (-%[1]d, 1, %[1]d, '2025-01-01 01:00:01Z', %[1]d / 3, 'Nx', 'ready', 1);", row)
	}
	if g.layout.role != "" {
		g.s.before += "SET LOCAL fasti.count_hidden_rows = on; SET LOCAL ROLE " + g.layout.role
	}
	g.s.sql = placeholder.ReplaceAllStringFunc(form.sql, func(name string) string {
		switch name {
		case "{t}":
			return cmp.Or(g.layout.relation, "work.work_t")
		case "{row}":
			return fmt.Sprint(row)
		case "{column}":
			return qualified(c.name)
		case "{order}":
			direction := oneOf(g.r, "", " DESC")
			return qualified(c.name) + direction + ", t.id" + oneOf(g.r, direction, "")
		case "{few}":
			kind, cond := g.condition()
			g.s.kind = kind + " of a " + g.passing
			return cond
		case "{many}":
			return g.manyRows(c, row)
		default:
			return "(" + rowNumber.ReplaceAllString(c.value, strings.Trim(name, "{}")[len("of "):]) + ")::" + oneOf(g.r, c.types...)
		}
	})
	return g.s
}

// manyRows returns a condition that suits a read in the order of a column.
func (g *workGenerator) manyRows(c workColumn, row int) string {
	name := qualified(c.name)
	switch g.r.IntN(6) {
	case 0:
		return "t.state = " + g.pass("'ready'", "text")
	case 1:
		return "t.grp = " + g.pass(fmt.Sprint(row%50), "int8")
	case 2:
		return fmt.Sprintf("%s %s %s", name, oneOf(g.r, "<", ">="), g.value(c, oneOf(g.r, c.types...), row))
	case 3:
		return fmt.Sprintf("(%s, t.id) > (%s, %d)", name, g.value(c, c.types[0], row), row)
	default:
		return "t.v > 0"
	}
}
