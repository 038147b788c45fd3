package differential

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/meta/types"
)

var planSchemas = flag.Uint64("schemas", 8, "how many sets of tables TestPlans makes")

// planQueries is how many queries TestPlans runs over each set of tables.
const planQueries = 150

// TestPlans compares queries for which the planner has a choice: joins, subqueries, groups and orders over keys
// and indexes, of tables that differ in size and are analyzed. All values are small integers, so that rows meet and tie.
func TestPlans(t *testing.T) {
	gotest.Slow(t)
	p := &plans{paths: paths{t: t, ours: connect(t, fastitest.StartSuite(t, "--in-memory").DSN()), theirs: connect(t, fastitest.StartPostgres(t))}}
	var compared uint64
	for n := range *planSchemas {
		p.r, p.made, p.indexes = rand.New(rand.NewPCG(*seed, 2<<32+n)), nil, nil
		p.own("SET fasti.batch_rows = " + p.one("5", "64", "DEFAULT", "DEFAULT"))
		p.own("SET fasti.spill = " + p.one("on", "off", "off"))
		for i := range planTables {
			p.table(fmt.Sprint("t", i))
		}
		p.both("ANALYZE")
		require.Empty(t, run(t, p.theirs, "SET statement_timeout = '100ms'").code) // some joins are large
		// Only a hopeless plan takes this long for a query that PostgreSQL has answered.
		p.own("SET statement_timeout = '2min'")
		for range planQueries {
			q := p.query()
			want := run(t, p.theirs, q.sql)
			if want.code != "" {
				require.Contains(t, []string{"57014", "0A000"}, want.code, "%s: %s", q.sql, want.message) // too long, or a FULL JOIN
				continue
			}
			compared++
			if got := run(t, p.ours, q.sql); compareResults(q, &want, &got) != same {
				p.report(q.sql, want, got)
			}
			if p.differences > 10 {
				return
			}
		}
		p.both("RESET statement_timeout")
		p.both("DROP TABLE t0, t1, t2")
	}
	require.Greater(t, compared, *planSchemas*planQueries/2, "PostgreSQL has answered too few queries")
}

// plans is what TestPlans has of its tables, t0 and so on. Each has the columns id, which is unique, a, b and c.
type plans struct {
	paths
	aliases int
	indexes []planIndex
}

type planIndex struct {
	table string
	keys  []string
}

const planTables = 3

// own runs a statement that PostgreSQL does not have.
func (p *plans) own(sql string) {
	p.made = append(p.made, sql)
	got := run(p.t, p.ours, sql)
	require.Empty(p.t, got.code, "%s: %s", sql, got.message)
}

func (p *plans) table(name string) {
	key := p.one("", "id", "id", "a, id", "id, b", "b, a, id")
	body := fmt.Sprintf("CREATE TABLE %s (id int8 NOT NULL, a %s, b int%s, c int", name, p.one("int", "int", "int8"), p.one("", " NOT NULL"))
	if key != "" {
		body += ", PRIMARY KEY (" + key + ")"
	}
	if p.r.IntN(2) == 0 {
		body = strings.Replace(body, "id int8", "id int", 1)
		p.both(body + ")")
	} else {
		p.own(body + ") WITH (time_column = " + p.one("''", "'id', time_unit = 's', slice = '5 minutes'") + ")")
		require.Empty(p.t, run(p.t, p.theirs, body+")").code)
	}
	value := func(column string, notNull bool) string {
		v := fmt.Sprintf("%d + i * %s %% 1009 %% %s", []int{0, 0, 5, 100}[p.r.IntN(4)], p.one("1", "37", "501"), p.one("3", "10", "40", "1000"))
		if notNull || slices.Contains(strings.Split(key, ", "), column) {
			return v
		}
		return "CASE WHEN i % " + p.one("7", "50", "10000") + " <> 3 THEN " + v + " END"
	}
	p.both(fmt.Sprintf("INSERT INTO %s SELECT i, %s, %s, %s FROM generate_series(1, %s) i",
		name, value("a", false), value("b", strings.Contains(body, "b int NOT")), value("c", false), p.one("0", "4", "30", "200", "700", "2000")))
	for range p.r.IntN(4) {
		keys := p.some([]string{"a", "b", "c", "a", "b", "c", "id"}, 2)
		p.indexes = append(p.indexes, planIndex{name, slices.Clone(keys)})
		unique := p.r.IntN(3) == 0
		if unique { // rows go until it is
			list := strings.Join(keys, ", ")
			p.both("DELETE FROM " + name + " WHERE id NOT IN (SELECT max(id) FROM " + name + " GROUP BY " + list + ")")
		}
		for i := range keys {
			keys[i] += p.one("", "", "", " DESC", " NULLS FIRST")
		}
		index := "INDEX ON " + name + " (" + strings.Join(keys, ", ") + ")"
		if unique {
			index = "UNIQUE " + index
		}
		p.both("CREATE " + index)
	}
	if p.r.IntN(2) == 0 {
		p.own("VACUUM " + name)
	}
}

// some returns one to n different ones of a list.
func (p *plans) some(of []string, n int) (some []string) {
	for range 1 + p.r.IntN(n) {
		if x := p.one(of...); !slices.Contains(some, x) {
			some = append(some, x)
		}
	}
	return some
}

// numbers are values that columns are compared with.
var numbers = []string{"0", "1", "2", "5", "6", "7", "9", "30", "100", "101", "102", "150"}

func (p *plans) number() string { return p.one(numbers...) }

// source returns an item of FROM and its columns; outer are those that a LATERAL one may name.
func (p *plans) source(depth int, outer []string) (sql string, columns []string) {
	p.aliases++
	alias := fmt.Sprint("q", p.aliases)
	for _, c := range []string{"id", "a", "b", "c"} {
		columns = append(columns, alias+"."+c)
	}
	if depth == 0 || p.r.IntN(4) > 0 {
		return fmt.Sprintf("t%d %s", p.r.IntN(planTables), alias), columns
	}
	from, in := p.from(depth - 1)
	from += p.where(depth-1, in, outer)
	x := []string{p.one(in...), p.one(in...), p.one(in...), p.one(in...)}
	if p.r.IntN(2) == 0 {
		x = in[:4]
	}
	list := strings.Join(x, ", ")
	switch p.r.IntN(8) {
	case 0:
		sql = "SELECT " + x[0] + ", min(" + x[1] + "), count(*), max(" + x[2] + ") FROM " + from + " GROUP BY 1"
	case 1:
		sql = "SELECT " + list + " FROM " + from + " ORDER BY " + p.sortKeys(x) + p.limit()
	case 2:
		sql = "SELECT DISTINCT ON (" + x[1] + ") " + list + " FROM " + from + " ORDER BY " + p.sortKeys([]string{x[1], x[2], x[0], x[3]})
	case 3:
		sql = "SELECT " + strings.Join(x[:3], ", ") + ", " + p.one("rank()", "count(*)", "min("+x[3]+")") + " OVER (" +
			p.one("", "PARTITION BY "+x[1]) + " ORDER BY " + p.sortKeys(p.some(x, 2)) + ") FROM " + from
	case 4:
		sql = fmt.Sprintf("SELECT %s FROM %s %s SELECT * FROM t%d", list, from, p.one("UNION ALL", "UNION", "EXCEPT", "INTERSECT"), p.r.IntN(planTables))
	case 5:
		sql = "SELECT min(" + x[0] + "), max(" + x[0] + "), " + p.one("1, 2", "count(*), max("+x[1]+")") + " FROM " + from
	case 6:
		sql = "SELECT " + x[0] + ", 5, coalesce(" + x[1] + ", 1), " + x[2] + " + 1 FROM " + from
	default:
		sql = "SELECT " + p.one("", "DISTINCT ") + list + " FROM " + from
	}
	if sql = "(" + sql + ") " + alias + " (id, a, b, c)"; outer != nil {
		sql = "LATERAL " + sql
	}
	return sql, columns
}

// from returns a FROM clause and its columns.
func (p *plans) from(depth int) (sql string, columns []string) {
	sql, columns = p.source(depth, nil)
	for range p.r.IntN(depth + 1) {
		kind := p.one("JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
		var outer []string
		if (kind == "JOIN" || kind == "LEFT JOIN") && p.r.IntN(3) == 0 {
			outer = columns
		}
		right, other := p.source(depth, outer)
		on := p.one(columns[0], p.one(columns...)) + " = " + p.one(other[0], p.one(other...))
		both := slices.Concat(columns, other)
		if p.r.IntN(4) == 0 {
			on += " AND " + p.one(p.one(columns...)+" = "+p.one(other...), p.cond(0, both))
		}
		sql, columns = sql+" "+kind+" "+right+" ON "+on, both
	}
	return sql, columns
}

// where returns a WHERE clause or none; one of outer, if there are some, is compared with a column.
func (p *plans) where(depth int, columns, outer []string) string {
	var conds []string
	if len(outer) > 0 {
		conds = append(conds, p.one(columns...)+p.one(" = ", " = ", " = ", " < ")+p.one(outer...))
	}
	for range []int{0, 0, 1, 1, 2}[p.r.IntN(5)] {
		conds = append(conds, p.cond(depth, columns))
	}
	if conds == nil {
		return ""
	}
	return " WHERE " + strings.Join(conds, " AND ")
}

func (p *plans) cond(depth int, columns []string) string {
	c := p.one(columns...)
	switch n := p.r.IntN(8 + 4*min(depth, 1)); n {
	case 0:
		return c + " = " + p.number()
	case 1, 2, 3:
		return c + " IN (" + p.number() + ", " + p.number() + ", " + p.number() + ", " + p.number() + ")"
	case 4:
		return c + p.one(" < ", " >= ", " <> ") + p.one(p.number(), p.number(), p.one(columns...))
	case 5:
		return c + p.one(" IS NULL", " IS NOT NULL", " IS DISTINCT FROM 1")
	case 6:
		return "coalesce(" + c + ", 0) < " + p.number()
	case 7:
		return "(" + p.cond(depth, columns) + " OR " + p.cond(0, columns) + ")"
	}
	from, in := p.from(depth - 1)
	x := p.one(in...)
	switch p.r.IntN(6) {
	case 5:
		first := "(SELECT " + x + " FROM " + from + p.where(depth-1, in, columns) + " ORDER BY " + p.sortKeys([]string{x}) + " LIMIT 1)"
		return p.one(c+" <= "+first, first+" IS NULL")
	case 0:
		return p.one("", "NOT ") + "EXISTS (SELECT FROM " + from + p.where(depth-1, in, columns) + ")"
	case 1:
		return c + " = (SELECT " + p.one("min", "max", "count") + "(" + x + ") FROM " + from + p.where(depth-1, in, columns) + ")"
	case 2:
		return c + p.one(" IN", " IN", " NOT IN") + " (SELECT " + x + " FROM " + from + p.where(depth-1, in, columns[:p.r.IntN(2)*4]) + " ORDER BY " + p.sortKeys([]string{x}) + p.limit() + ")"
	case 3:
		return c + p.one(" IN", " NOT IN", " < ALL") + " (SELECT " + x + " FROM " + from + p.where(depth-1, in, columns) + ")"
	}
	return c + p.one(" IN", " IN", " NOT IN") + " (SELECT " + x + " FROM " + from + p.where(depth-1, in, nil) + ")"
}

func (p *plans) limit() string {
	return " LIMIT " + p.one("1", "3", "10", "50") + p.one("", "", "", " OFFSET 2")
}

// query returns one whose rows do not depend on the plan: what is ordered has nothing but its keys.
func (p *plans) query() output {
	p.aliases = 0
	depth := p.r.IntN(3)
	from, columns := p.from(depth)
	from += p.where(depth, columns, nil)
	by := p.some(append(columns, columns[0]), 3)
	if len(p.indexes) > 0 && p.r.IntN(4) == 0 { // some values of the first key of an index, in the order of what follows
		x := p.indexes[p.r.IntN(len(p.indexes))]
		columns = []string{"q0.id", "q0.a", "q0.b", "q0.c"}
		from = fmt.Sprintf("%s q0 WHERE %s IN (%s)", x.table, x.keys[0], strings.Join(p.some(numbers, 12), ", "))
		by = append(slices.Clone(x.keys[min(p.r.IntN(4), 1):]), p.some([]string{"id", "id", "a", "b", "c"}, 2)...)
	}
	list := strings.Join(by, ", ")
	q := output{types: make([]types.ID, 9), ordered: true}
	switch p.r.IntN(8) {
	case 0:
		q.sql = "SELECT count(*), sum(" + p.one(columns...) + "), count(" + p.one(columns...) + ") FROM " + from
	case 4: // a condition as a value
		q.sql = "SELECT c, count(*) FROM (SELECT " + p.cond(depth, columns) + " FROM " + from + ") s (c) GROUP BY 1 ORDER BY 1"
	case 1:
		q.sql = "SELECT " + list + ", count(*), max(" + p.one(columns...) + ") FROM " + from + " GROUP BY " + list + " ORDER BY " + p.sortKeys(by) + p.limit()
	case 2:
		on := strings.Join(by[:1+p.r.IntN(len(by))], ", ")
		q.sql = "SELECT DISTINCT ON (" + on + ") " + list + " FROM " + from + " ORDER BY " + p.sortKeys(by) + p.one("", p.limit())
	case 3:
		q.sql = "SELECT " + list + " FROM " + from + " ORDER BY " + p.sortKeys(by) + " FETCH FIRST 20 ROWS WITH TIES"
	default:
		q.sql = "SELECT " + list + " FROM " + from + " ORDER BY " + p.sortKeys(by) + p.limit()
	}
	return q
}
