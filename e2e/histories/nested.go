package histories

import (
	"maps"
	"strconv"
	"strings"
)

// This file has a recursive grammar of the statements that queues and their consumers run. Faults lie
// where forms nest, so each value and condition can hold further subqueries.
//
// The statements use the tables jobs and marks. Both have the integer columns id, q and n, and id is
// unique. Every LIMIT follows a total order, so that no result depends on the plan. A statement that
// returns rows returns two integers. $? is a parameter; see withLiterals and withParameters.

// nestedFunctions creates the functions that the grammar calls. The planner can inline only the first.
var nestedFunctions = []string{
	`CREATE FUNCTION stable_sql(x int) RETURNS int STABLE LANGUAGE sql AS 'SELECT x'`,
	`CREATE FUNCTION stable_plpgsql(x int) RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN x; END'`,
}

var nestedMacros = map[string]string{
	"number":   `{1|2|3|4|5|6}`,
	"constant": `{<number>|$?}`,
	"table":    `{jobs|jobs|marks}`,
	"column":   `@.{id|id|q|n}`,
	"operator": `{=|=|=|<|<=|>|>=|<>}`,
	"order":    `{@.id|@.id|@.id DESC|@.q, @.id|@.n, @.id|@.n DESC, @.id DESC}`,
	"rowlock":  `FOR {UPDATE|UPDATE|UPDATE|NO KEY UPDATE|SHARE|KEY SHARE} {|||SKIP LOCKED|SKIP LOCKED|NOWAIT}`,
	// lock ends the query that chooses a statement's rows, and innerlock one in a value or a condition.
	"lock":      `{|<rowlock>|<rowlock>}`,
	"innerlock": `{|||<rowlock>}`,

	"value": `{<constant>|<constant>|<constant>|<constant>|{stable_sql|stable_plpgsql}(<@.value>)|coalesce(<@.value>, 0)|
		(SELECT @@.n FROM marks @@ WHERE <@@.cond> ORDER BY @@.id LIMIT 1 <innerlock>)|
		(SELECT {min|max}(<@@.column>) FROM <table> @@ WHERE <@@.cond>)}`,
	"value.leaf": `<constant>`,

	"cond": `{<@.compare>|<@.compare>|<@.compare>|<@.compare>|<@.simple>|
		<@.column> {IN|IN|NOT IN} (SELECT <@@.column> <@@.pick> <innerlock>)|
		{|NOT} EXISTS (SELECT FROM <table> @@ WHERE <@@.column> = <@.column> AND <@@.cond> <innerlock>)|
		<@.cond> AND <@.cond>|(<@.cond> OR <@.cond>)}`,
	"cond.leaf": `<@.simple>`,
	"compare":   `<@.column> <operator> <@.value>`,
	"simple":    `{@.id = <constant>|@.id = <constant>|<@.column> <operator> <constant>|<@.column> IN (<constant>, <constant>)}`,

	// pick is a query without its select list and its lock.
	"pick":  `FROM <table> @ <@.where>`,
	"where": `WHERE <@.cond> ORDER BY <@.order> {|LIMIT 1|LIMIT <constant>|LIMIT <@.value>}`,

	"query": `{SELECT t1.id, t1.n <t1.pick> <lock>|SELECT t1.id, t1.n <t1.pick> <lock>|
		SELECT id, n FROM <table> t1 WHERE id = <constant> <lock>|
		SELECT {min|max}(<t1.column>), 0 FROM <table> t1 WHERE <t1.cond>|
		WITH p AS {|MATERIALIZED} (SELECT t1.id, t1.n <t1.pick> <lock>) SELECT id, n FROM p|
		SELECT t1.id, p.id FROM marks t1, LATERAL (SELECT t2.id FROM jobs t2 WHERE t2.q = t1.id AND <t2.cond>
			ORDER BY <t2.order> LIMIT {1|<constant>} <innerlock>) p}`,

	"assign":    `n = {t1.n + 1|t1.n + 1|<t1.value>}`,
	"returning": `{|RETURNING t1.id, t1.n}`,
	"claim":     `SELECT t2.id FROM jobs t2 <t2.where> <lock>`,
	"change": `{UPDATE <table> t1 SET <assign> WHERE <t1.cond>|UPDATE <table> t1 SET <assign> WHERE id = <constant>|
		DELETE FROM <table> t1 WHERE {<t1.cond>|id = <constant>}|
		UPDATE jobs t1 SET <assign> WHERE id IN (<claim>)|DELETE FROM jobs t1 WHERE id IN (<claim>)|
		WITH p AS (<claim>) {UPDATE jobs t1 SET <assign> FROM|DELETE FROM jobs t1 USING} p WHERE t1.id = p.id} <returning>`,

	"statement": `{<query>|<change>}`,
}

// newNestedGenerator returns a generator for templates such as <statement>, <query> and <change>. The
// caller may add macros and replace some, such as "number" for larger tables.
func newNestedGenerator(seed uint64) *generator {
	g := newGenerator(seed)
	g.macros, g.maxDepth = maps.Clone(nestedMacros), 3
	return g
}

// parameter stands for an integer parameter in a generated statement.
const parameter = "$?"

// arguments draws a value for each parameter of a statement.
func (g *generator) arguments(sql string) (values []string) {
	for range strings.Count(sql, parameter) {
		values = append(values, g.expand("<number>"))
	}
	return values
}

// withLiterals puts values in place of a statement's parameters.
func withLiterals(sql string, values []string) string {
	for _, value := range values {
		sql = strings.Replace(sql, parameter, value, 1)
	}
	return sql
}

// withParameters numbers a statement's parameters, for a prepared statement or the body of a function.
func withParameters(sql string) string {
	for n := 1; strings.Contains(sql, parameter); n++ {
		sql = strings.Replace(sql, parameter, "$"+strconv.Itoa(n), 1)
	}
	return sql
}
