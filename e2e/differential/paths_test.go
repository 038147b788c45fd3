package differential

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/meta/types"
)

var pathTables = flag.Uint64("tables", 6, "how many tables TestPaths makes")

// pathQueries is how many statements TestPaths runs over each table.
const pathQueries = 90

// TestPaths asks for rows of random tables in ways that a time column, a primary key or
// an index may serve (ORDER BY … LIMIT, keysets, ends of time, the first row of each key,
// conditions on indexed columns, writes by them) and compares with PostgreSQL. The tables
// are sliced, partitioned, capped, copied into columns, or none of it; half of the
// statements run in a transaction that has written to them.
func TestPaths(t *testing.T) {
	gotest.Slow(t)
	p := &paths{t: t, ours: connect(t, fastitest.StartSuite(t, "--in-memory").DSN()), theirs: connect(t, fastitest.StartPostgres(t))}
	for n := range *pathTables {
		p.r = rand.New(rand.NewPCG(*seed, 1<<32+n))
		p.table()
		for i := range pathQueries {
			if p.open && i%15 == 14 {
				p.both([]string{"COMMIT", "ROLLBACK"}[p.r.IntN(2)])
				p.open = false
			} else if !p.open && i%15 == 7 {
				p.both("BEGIN")
				p.open = true
				for range 4 {
					p.write()
				}
			}
			if p.r.IntN(8) == 0 {
				p.write()
			}
			p.query()
			if p.differences > 10 {
				return
			}
		}
		if p.open {
			p.both("ROLLBACK")
			p.open = false
		}
		p.compare(output{sql: "SELECT * FROM p", types: make([]types.ID, 9)})
		p.both("DROP TABLE p")
	}
}

// paths is what TestPaths has of one table, p.
type paths struct {
	t            *testing.T
	r            *rand.Rand
	ours, theirs *pgconn.PgConn
	made         []string // statements since the table was made
	time         string   // the type of ts
	open         bool     // in a transaction
	next         int      // v of the next row
	differences  int
}

func (p *paths) one(of ...string) string { return of[p.r.IntN(len(of))] }

// both runs a statement on both servers, which has to give the same outcome.
func (p *paths) both(sql string) {
	p.made = append(p.made, sql)
	want, got := run(p.t, p.theirs, sql), run(p.t, p.ours, sql)
	if want.code != got.code {
		p.report(sql, want, got)
	}
}

func (p *paths) report(sql string, want, got result) {
	p.differences++
	p.t.Errorf("-- PostgreSQL: %s\n-- Fasti:      %s\n%s;\n-- behind %d statements: %.1500s", want, got, sql, len(p.made), strings.Join(p.made, ";\n"))
}

func (p *paths) compare(q output) { p.compareTo(q.sql, q) }

// compareTo compares the answer to q with PostgreSQL's to another spelling of it.
func (p *paths) compareTo(theirs string, q output) {
	want, got := run(p.t, p.theirs, theirs), run(p.t, p.ours, q.sql)
	if compareResults(q, &want, &got) != same {
		p.report(q.sql, want, got)
	}
}

// columns of p: the time, two keys, some values to index, and the row's number.
const columns = "ts, host, a, b, f, n, s, flag, v"

// table makes the table p with rows, in one of many forms.
func (p *paths) table() {
	p.made, p.next = nil, 0
	for _, set := range []string{"SET fasti.batch_rows = " + p.one("3", "64", "DEFAULT"), "SET fasti.spill = " + p.one("on", "off")} {
		got := run(p.t, p.ours, set)
		require.Equal(p.t, "", got.code, got.message)
	}
	p.time = p.one("timestamp", "timestamptz", "date", "int8")
	key := p.one("", "", "PRIMARY KEY (ts, v)", "PRIMARY KEY (host, ts, v)", "PRIMARY KEY (v, ts)", "PRIMARY KEY (a, b, v, ts)", "PRIMARY KEY (host, n, ts, v)")
	null := ""
	if strings.Contains(key, "ts") || p.time == "int8" || p.r.IntN(4) == 0 {
		null = " NOT NULL"
	}
	body := fmt.Sprintf("p (ts %s%s, host text, a int, b int8, f float8, n numeric, s varchar(20), flag bool, v int", p.time, null)
	if key != "" {
		body += ", " + key
	}
	var with []string
	if p.r.IntN(3) == 0 {
		with = append(with, "time_column = ''")
	} else {
		with = append(with, "time_column = 'ts'")
		if p.time == "int8" {
			with = append(with, "time_unit = 's'")
		}
		with = append(with, "slice = '"+p.one("1 hour", "1 day", "37 minutes", "9 days")+"'")
	}
	if p.r.IntN(2) == 0 {
		with = append(with, fmt.Sprintf("max_rows = %d", 5+p.r.IntN(30)))
	}
	if p.r.IntN(3) == 0 {
		with = append(with, fmt.Sprintf("partitions = %d", 2+p.r.IntN(4)))
		if key == "" {
			with = append(with, "partition_by = '"+p.one("host", "a", "v")+"'")
		}
	}
	ours := "CREATE TABLE " + body + ") WITH (" + strings.Join(with, ", ") + ")"
	if got := run(p.t, p.ours, ours); got.code != "" {
		require.Equal(p.t, "", got.code, "%s: %s", ours, got.message)
	}
	p.made = append(p.made, ours)
	_, err := p.theirs.Exec(p.t.Context(), "CREATE TABLE "+body+")").ReadAll()
	require.NoError(p.t, err)
	indexes := func() {
		for range p.r.IntN(4) {
			p.both("CREATE " + p.one("INDEX ON p ("+p.indexKeys()+")", "INDEX ON p ("+p.indexKeys()+")", "INDEX ON p ("+p.indexKeys()+") WHERE "+p.predicate()))
		}
	}
	if p.r.IntN(2) == 0 {
		indexes()
	}
	for range 3 {
		p.insert(10 + p.r.IntN(60))
		if p.r.IntN(2) == 0 {
			got := run(p.t, p.ours, "VACUUM ANALYZE p")
			require.Equal(p.t, "", got.code, got.message)
			p.made = append(p.made, "VACUUM ANALYZE p")
		}
	}
	indexes()
	if p.r.IntN(2) == 0 {
		p.both("CREATE UNIQUE INDEX u ON p (v" + p.one("", ", ts") + ")" + p.one("", " WHERE a > 0 OR a IS NULL"))
	}
}

// indexKeys returns the keys of an index.
func (p *paths) indexKeys() string {
	var keys []string
	for range 1 + p.r.IntN(3) {
		keys = append(keys, p.one("host", "a", "b", "n", "f", "s", "flag", "ts", "v", "(a + b)", "lower(s)", "(a % 3)", "(-n)")+p.one("", "", " DESC", " NULLS FIRST", " DESC NULLS LAST"))
	}
	return strings.Join(keys, ", ")
}

// predicate returns one of a partial index.
func (p *paths) predicate() string {
	return p.one("a > 2", "flag", "NOT flag", "s IS NOT NULL", "host IN ('h1', 'h2')", "n <= 1.50 AND b IS NOT NULL", "f <> 0", "a = 1 OR a = 3", "ts IS NOT NULL", "a IS NULL", "lower(s) >= 'b'", "flag IS NOT TRUE")
}

func (p *paths) timeOf() string {
	switch {
	case p.time == "int8":
		return fmt.Sprint(p.r.IntN(40)*1800 - 30000)
	case p.r.IntN(20) == 0:
		return p.one("'infinity'", "'-infinity'", "'0044-03-15 BC'", "'2000-01-01'")
	case p.time == "date":
		return fmt.Sprintf("'2024-%02d-%02d'", 1+p.r.IntN(2), 1+p.r.IntN(28))
	}
	return fmt.Sprintf("'%s-01-%02d %02d:%02d'", p.one("1999", "2024", "2024", "2024"), 1+p.r.IntN(4), p.r.IntN(24), p.r.IntN(4)*15)
}

// value returns a literal for a column.
func (p *paths) value(column string) string {
	switch column {
	case "ts":
		return p.timeOf()
	case "host":
		return p.one("'h1'", "'h2'", "'h3'", "'h'", "'h10'", "''", "'H1'", "'hä'")
	case "a":
		return p.one("-1", "0", "1", "2", "3", "4", "5", "2147483647")
	case "b":
		return p.one("-9223372036854775807", "-1", "0", "1", "2", "7", "5000000000")
	case "f":
		return p.one("0", "'-0'", "1.5", "-2.25", "'NaN'", "'Infinity'", "'-Infinity'", "1e300")
	case "n":
		return p.one("0", "1.5", "1.50", "-3", "100", "'NaN'", "'Infinity'", "0.000001")
	case "s":
		return p.one("'a'", "'A'", "'ab'", "'abc'", "'a%b'", "'b'", "'B '", "''", "'aé'", "'a_c'")
	case "flag":
		return p.one("true", "false")
	}
	return fmt.Sprint(p.r.IntN(p.next + 3))
}

func (p *paths) insert(rows int) {
	p.both("INSERT INTO p VALUES " + p.rowsOf(rows))
}

func (p *paths) rowsOf(rows int) string {
	keyed := strings.Contains(p.made[0], "PRIMARY KEY")
	var all []string
	for range rows {
		row := make([]string, 0, 9)
		for _, c := range strings.Split("ts host a b f n s flag", " ") {
			v := p.value(c)
			nullable := c != "ts" || !strings.Contains(p.made[0], "ts "+p.time+" NOT NULL")
			if p.r.IntN(8) == 0 && nullable && (!keyed || c == "f" || c == "s" || c == "flag") {
				v = "NULL"
			}
			row = append(row, v)
		}
		all = append(all, "("+strings.Join(append(row, fmt.Sprint(p.next)), ", ")+")")
		p.next++
	}
	return strings.Join(all, ", ")
}

// write changes some rows, and compares which.
func (p *paths) write() {
	switch p.r.IntN(7) {
	case 5:
		// All of the rows are there.
		if _, key, ok := strings.Cut(p.made[0], "PRIMARY KEY "); ok {
			key, _, _ = strings.Cut(key, ")")
			p.compareWrite("INSERT INTO p SELECT * FROM p WHERE " + p.cond() + " ON CONFLICT " +
				p.one("DO NOTHING", key+") DO NOTHING", key+") DO UPDATE SET f = 2.5, s = excluded.s || 'x'") + " RETURNING " + columns)
		}
	case 0:
		p.insert(1 + p.r.IntN(6))
	case 1:
		p.compareWrite("DELETE FROM p WHERE " + p.cond() + " AND v % 5 = 0 RETURNING " + columns)
	case 2:
		p.compareWrite("UPDATE p SET " + p.one("f = 1.5", "s = 'ab'", "flag = NOT flag", "s = NULL, f = f") + " WHERE " + p.cond() + " RETURNING " + columns)
	case 3:
		p.compareWrite("UPDATE p SET ts = " + p.timeOf() + " WHERE " + p.cond() + " AND v % 7 = 1 RETURNING v, ts")
	case 4:
		if !strings.Contains(p.made[0], "PRIMARY KEY") {
			p.compareWrite("UPDATE p SET a = " + p.value("a") + ", host = " + p.value("host") + " WHERE " + p.cond() + " RETURNING " + columns)
		}
	default:
		p.compareWrite("DELETE FROM p WHERE v IN (SELECT v FROM p WHERE " + p.cond() + " ORDER BY ts DESC, v LIMIT 2) RETURNING v, host")
	}
}

func (p *paths) compareWrite(sql string) {
	p.made = append(p.made, sql)
	p.compare(output{sql: sql, types: make([]types.ID, 9)})
}

// cond returns a condition.
func (p *paths) cond() string {
	if p.r.IntN(4) == 0 {
		return p.cond1() + p.one(" AND ", " AND ", " OR ") + p.cond1()
	}
	return p.cond1()
}

func (p *paths) cond1() string {
	c := p.one("ts", "host", "a", "b", "f", "n", "s", "v", "ts", "a", "s")
	v := func() string { return p.value(c) }
	switch p.r.IntN(16) {
	case 0, 1:
		return c + " = " + v()
	case 2:
		return c + " IN (" + v() + ", " + v() + ", " + p.one(v(), "NULL") + ")"
	case 3:
		kind := map[string]string{"ts": p.time, "host": "text", "a": "int", "b": "int8", "f": "float8", "n": "numeric", "s": "varchar", "v": "int"}[c]
		return c + " = ANY (ARRAY[" + v() + ", " + p.one(v(), "NULL") + "]::" + kind + "[])"
	case 4:
		return c + " IS" + p.one("", " NOT") + " NULL"
	case 5, 6:
		return c + p.one(" < ", " <= ", " > ", " >= ") + v()
	case 7:
		return c + p.one(" BETWEEN ", " NOT BETWEEN ") + v() + " AND " + v()
	case 8:
		return p.one("s", "host") + " LIKE " + p.one("'a%'", "'a\\%%'", "'h1%'", "'%b'", "'a_c%'", "''", "'aé%'", "'h_'", "'a\\_c'")
	case 9:
		return p.one("flag", "NOT flag", "flag IS TRUE", "flag IS NOT TRUE", "flag = false", "flag IS NULL", "flag IS NOT FALSE")
	case 10:
		return p.predicate()
	case 11:
		return p.one("a + b = 3", "lower(s) = 'ab'", "lower(s) LIKE 'a%'", "a % 3 = 1", "a % 3 IN (0, 2)", "-n < 0", "lower(s) > 'a'", "a + b IS NULL", "b = 1::int2", "a = 5000000000", "a < 5000000000", "n = 1", "b > 1.5", "f > 1::float4", "a IN (1::int8, 2::int8)", "b IN (1, 2, 3.0)")
	case 12:
		return "(ts, v)" + p.one(" < ", " > ", " >= ", " <= ") + "(" + p.timeOf() + ", " + p.value("v") + ")"
	case 13:
		return "(host, a)" + p.one(" < ", " > ", " >= ", " = ") + "(" + p.value("host") + ", " + p.value("a") + ")"
	case 14:
		d := "'2024-01-02 12:00'"
		if p.time == "int8" {
			return "ts" + p.one(" < ", " > ") + p.one("1.5", "7200::int4", "-3::int2", "1e30")
		}
		return "ts" + p.one(" < ", " >= ", " = ", " > ") + p.one("date '2024-01-03'", "timestamp "+d, "timestamptz "+d, "date 'infinity'", "timestamptz '-infinity'")
	}
	return "NOT (" + p.one("a", "v", "b") + p.one(" = ", " < ", " <> ") + "1)"
}

// sortKeys returns an ORDER BY list, whose columns are those of the list of names.
func (p *paths) sortKeys(columns []string) string {
	desc := p.one("", " DESC", "", " DESC", " NULLS FIRST", " DESC NULLS LAST")
	keys := make([]string, len(columns))
	for i, c := range columns {
		if keys[i] = c + desc; p.r.IntN(6) == 0 {
			keys[i] = c + p.one("", " DESC", " NULLS FIRST", " DESC NULLS LAST")
		}
	}
	return strings.Join(keys, ", ")
}

func (p *paths) query() {
	where := ""
	if p.r.IntN(3) > 0 {
		where = " WHERE " + p.cond()
	}
	any9 := make([]types.ID, 9)
	switch p.r.IntN(10) {
	case 0, 1, 2:
		p.compare(output{sql: "SELECT " + columns + " FROM p" + where, types: any9})
	case 3, 4, 5:
		// The keys alone: which of the rows with equal ones come is open.
		by := strings.Split(p.one("ts", "ts", "ts,v", "ts,host", "host,ts", "host,ts,v", "v", "v,ts", "a,b", "a,b,v", "a,b,v,ts", "host", "a", "b,v", "ts,a,v", "host,a", "v,a"), ",")
		q := "SELECT " + strings.Join(by, ", ") + " FROM p" + where + " ORDER BY " + p.sortKeys(by)
		if p.r.IntN(4) > 0 {
			q += fmt.Sprintf(" LIMIT %d", p.r.IntN(30))
		}
		if p.r.IntN(4) == 0 {
			q += fmt.Sprintf(" OFFSET %d", p.r.IntN(8))
		}
		switch p.r.IntN(5) {
		case 0:
			q = "SELECT * FROM (" + q + ") x ORDER BY " + p.sortKeys(by)
		case 1:
			p.compare(output{sql: "SELECT count(*), min(" + by[0] + "), max(" + by[0] + ") FROM (" + q + ") x", types: any9, ordered: true})
		}
		p.compare(output{sql: q, types: any9, ordered: true})
	case 6:
		p.compare(output{sql: "SELECT " + p.one("min(ts)", "max(ts)", "min(ts), max(ts)", "max(ts), min(ts), max(ts)", "max(ts), count(*)", "min(v), max(v)", "min(a)", "max(b), min(b)", "max(host)", "min(s)", "count(*)", "count(a)", "max(ts) FILTER (WHERE a > 1), min(ts)") + " FROM p" + where, types: any9})
	case 7:
		on := strings.Split(p.one("host", "host", "host,a", "a,host", "a", "flag", "b"), ",")
		list := append(append([]string{}, on...), "ts", "v")
		if p.r.IntN(3) == 0 {
			// Which of the rows with one time comes is open.
			by := strings.Join(on, ", ")
			p.compareTo("SELECT DISTINCT ON ("+by+") "+by+", ts FROM p"+where+" ORDER BY "+by+", ts DESC NULLS LAST",
				output{sql: "SELECT " + by + ", ts FROM p" + where + " LATEST ON ts PARTITION BY " + by, types: any9})
			return
		}
		p.compare(output{sql: "SELECT DISTINCT ON (" + strings.Join(on, ", ") + ") " + strings.Join(list, ", ") + " FROM p" + where + " ORDER BY " + p.sortKeys(list), types: any9, ordered: true})
	case 8:
		p.compare(output{sql: "SELECT x.v, (SELECT max(y.ts) FROM p y WHERE y.host = x.host AND y.v < x.v), (SELECT y.v FROM p y WHERE y.a = x.a ORDER BY y.ts DESC, y.v LIMIT 1) FROM p x" + strings.ReplaceAll(where, " v ", " x.v "), types: any9})
	case 9:
		p.compare(output{sql: "SELECT host, ts, v, row_number() OVER (PARTITION BY host ORDER BY ts, v), sum(v) OVER (ORDER BY ts, v) FROM p" + where + " ORDER BY ts, v LIMIT 20", types: any9, ordered: true})
	}
}
