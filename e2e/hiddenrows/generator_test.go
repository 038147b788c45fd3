package hiddenrows

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
)

// grammar has the alternatives for each {name}. The protected rows have the alias d.
var grammar = map[string][]string{
	"docs": {
		"docs", "docs", "docs", "own_view", "own_barrier", "all_docs()", "(SELECT * FROM docs WHERE kind >= 0)",
		"(SELECT * FROM docs WHERE kind = 0 UNION ALL SELECT * FROM docs WHERE kind > 0)",
	},

	// In visible rows, a text is a numeral from 1 to 9, and an int is between 1 and 7.
	"text": {
		"d.code", "d.code", "d.code", "d.code", "lower({text})", "btrim({text})", "({text} || '')", "(d.doc ->> 'k')", "d.tags[1]", "d.code::varchar(20)",
		"nullif({text}, 'x')", "greatest({text}, '1')", "CASE WHEN d.kind >= 0 THEN {text} END", "coalesce({many codes}{text})", "coalesce({many codes}d.code)",
	},
	"int": {"d.n", "d.n", "d.n", "coalesce({many ns}d.n)", "least({int}, d.n)", "CASE d.kind WHEN 9 THEN 1 ELSE {int} END"},

	// A trap is an int that fails or raises a notice, but only for a hidden row.
	"trap": {
		"{text}::int", "{text}::numeric::int", "length({text}::numeral)", "length({text}::told)", "{int}::small", "length(shorten({text}))",
		"tell({text})", "shout({text})", "act({text})", "inlined({text})", "(100 / {int})", "({int} + 2147483000)", "{int}::int2", "sqrt({int})::int",
		"sign({int}::numeric(2))::int", "sign(d.amount::numeric(3, 1))::int", "cardinality(d.tags::numeral[])", "cardinality(ARRAY[{text}]::told[])",
		"(ROW({text}, {int})::pair).b", "jsonb_array_length(d.doc -> 'list')", "(d.doc -> 'k')::int", "length(chr({int}))", "length(substr('abc', 1, {int}))",
		"isfinite(d.ts + interval '200000 years')::int",
		"CASE WHEN {hidden} THEN {constant} ELSE 1 END", "CASE WHEN {hidden} THEN {constant} ELSE 1 END", "CASE WHEN NOT ({hidden}) THEN 1 ELSE {constant} END",
		"CASE d.n WHEN 0 THEN {constant} ELSE 2 END", "coalesce(nullif(d.n, 0), {constant})", "CASE {text}::numeral WHEN '1' THEN 1 WHEN '2' THEN 2 END",
	},
	// A constant reads no column, and fails or raises a notice whenever it is evaluated.
	"constant": {"current_user::text::int", "(1 / 0)", "tell('a row')", "shout('a row')", "{parameter}::int", "length(current_user::text::numeral)", "inlined({parameter})"},
	// Only hidden rows satisfy these.
	"hidden": {"d.n = 0", "left(d.code, 1) = 's'", "d.id = {hidden id}", "d.code > 'r'", "d.n > 99", "d.code = 'secret {hidden id}'", "d.amount = 1e9", "d.team = 2 AND d.kind = 1 AND d.id < 3"},

	"plain": {
		"d.id = {id}", "d.id = {hidden id}", "d.id IN ({id}, {hidden id})", "d.id = ANY (ARRAY[{id}, {hidden id}])", "d.id < {id} + 9", "d.kind = 1", "d.n <= 3", "{hidden}",
		"d.ts >= timestamptz '2020-01-01Z' + {id} * interval '20 s'", "d.ts > now() - interval '100 years'", "lower(d.code) >= '5'", "d.n / 2 = 0",
		"(d.id = {id} OR d.n = 0)", "d.tags && '{secret tag,1}'", "d.code LIKE 's%'", "d.id = (SELECT {hidden id})", "d.id >= tell('1')",
	},
	"test": {
		"{trap} > 0", "{trap} = 1", "{trap} IS NOT NULL", "{trap} IN (1, 2)", "{trap} BETWEEN 0 AND 5", "{trap} IS DISTINCT FROM 2", "d.n = {trap}",
		"{trap} = ANY ('{1,3}')", "{text}::numeral IS NOT NULL", "{text}::told = '1'", "({trap}, d.id) > (0, 1)",
	},
	// SQL leaves it open whether a visible row reaches these constants.
	"unordered": {
		"{hidden} AND d.kind = {constant}", "d.kind <> {constant} AND {hidden}", "(NOT ({hidden}) OR {constant} > 0)", "{hidden} AND {constant} > 0",
		"{hidden} AND d.kind IN (7, {constant})", "{hidden} AND (d.kind = 9 OR d.id < {constant})", "{hidden} AND greatest(d.kind, {constant}) > 0",
	},
	"where": {
		"{test}", "{test}", "{plain}", "{plain} AND {test}", "{plain} AND {test}", "{test} AND {plain}", "({plain} OR {test})", "NOT ({test})", "{test} AND {test}",
		"{plain} AND {plain} AND {test}", "{unordered}", "{unordered}",
	},
	"some": {"true", "{plain}", "{where}"},
	// These compare d with the alias o of notes.
	"match": {
		"d.id = o.id", "d.id = o.id", "d.id = o.id + 1", "d.code = o.word", "d.kind = o.kind AND d.id < o.id", "{trap} = o.id", "d.id = o.id AND {trap} > o.kind",
		"(d.id = o.id OR d.code = o.word)", "d.id = o.id AND CASE WHEN {hidden} THEN o.word::int ELSE 1 END > 0", "d.id = ANY (o.ids)",
		"d.id = o.id AND CASE WHEN d.code = o.word THEN tell(o.word) ELSE 1 END > 0", "d.id = o.id AND {unordered match}",
	},
	"unordered match": {"{hidden} AND d.kind = o.word::int", "{hidden} AND d.n < o.id + 2147483647", "d.code = o.word AND d.kind <> tell(o.word)"},
	"notes":           {"notes", "(SELECT * FROM notes WHERE id < 5)", "(SELECT * FROM notes WHERE id = {hidden id})"},
	"way":             {"", " DESC"},

	"query": {
		"SELECT d.id FROM {docs} d WHERE {where}",
		"SELECT d.id FROM {docs} d WHERE {where}",
		"SELECT d.id, {trap} FROM {docs} d WHERE {some}",
		"SELECT d.id FROM {docs} d WHERE {some} ORDER BY {trap}{way}, d.id LIMIT 3",
		"SELECT d.id, {trap} FROM {docs} d WHERE {where} ORDER BY d.ts{way} LIMIT 3",
		"SELECT d.id FROM {docs} d WHERE {where} ORDER BY d.id{way} LIMIT 2 OFFSET 1",
		"SELECT d.id FROM {docs} d LEFT JOIN notes o ON o.id = d.id WHERE {some} ORDER BY {trap}, d.id LIMIT 3",
		"SELECT d.id, (SELECT count(*) FROM notes o WHERE o.id = d.id) FROM {docs} d WHERE {some} ORDER BY {trap}, d.id LIMIT 3",
		"SELECT count(*), sum({trap}), sum(d.n), count(*) FILTER (WHERE {test}) FROM {docs} d WHERE {some}",
		"SELECT min({trap}), max(d.code) FROM {docs} d WHERE {some}",
		"SELECT max({trap}) FROM {docs} d WHERE {some}",
		"SELECT {trap}, count(DISTINCT {trap}) FROM {docs} d WHERE {some} GROUP BY 1 ORDER BY 1 LIMIT 2",
		"SELECT * FROM (SELECT d.kind, d.id, d.code, d.n, d.team, d.amount, d.tags, d.doc, d.ts, count(*) FROM {docs} d GROUP BY 1, 2, 3, 4, 5, 6, 7, 8, 9) d WHERE {where}",
		"SELECT d.kind, last({trap}, d.ts) FROM {docs} d WHERE {some} GROUP BY ROLLUP (1)",
		"SELECT d.kind, first({trap}, d.ts) FROM {docs} d WHERE {some} GROUP BY 1",
		"SELECT DISTINCT ON (d.kind) d.id, {trap} FROM {docs} d WHERE {some} ORDER BY d.kind, d.ts DESC",
		"SELECT time_bucket('1 hour', d.ts + interval '200000 years'), count(*) FROM {docs} d WHERE {some} GROUP BY 1 ORDER BY 1{way} LIMIT 2",
		"SELECT time_bucket('1 hour', d.ts, timestamptz '4000-01-01 BC'), max({trap}) FROM {docs} d WHERE {some} GROUP BY 1 ORDER BY 1{way} LIMIT 2",
		"SELECT o.id, d.id FROM {notes} o ASOF JOIN {docs} d ON o.kind = d.kind AND o.id >= d.id WHERE {some}",
		"SELECT DISTINCT {trap} FROM {docs} d WHERE {some}",
		"SELECT d.id, rank() OVER (PARTITION BY {trap} ORDER BY d.id) FROM {docs} d WHERE {some} ORDER BY 1 LIMIT 4",
		"SELECT * FROM (SELECT d.id, {trap} AS x FROM {docs} d WHERE {some}) s WHERE x > 0",
		"SELECT d.id, tag::int, e FROM {docs} d, unnest(d.tags) tag, jsonb_array_elements(d.doc -> 'list') e WHERE {some}",
		"SELECT d.id, o.id FROM {docs} d, {notes} o, unnest(d.tags::int[]) tag WHERE o.id = tag AND {some}",
		"SELECT d.id, o.id FROM {notes} o JOIN {docs} d ON {match} WHERE {some}",
		"SELECT d.id, o.id FROM {notes} o LEFT JOIN {docs} d ON {match} AND {some} ORDER BY o.id, d.id LIMIT 5",
		"SELECT d.id, o.id FROM {docs} d LEFT JOIN {notes} o ON {match} WHERE {some}",
		"SELECT d.id, o.id FROM {docs} d FULL JOIN {notes} o ON o.id = {trap}",
		"SELECT d.id, o.id FROM {notes} o, {docs} d WHERE o.id = d.kind AND (o.kind = 1 AND {test} OR o.kind = 2 AND {test})",
		"SELECT o.id FROM {notes} o WHERE EXISTS (SELECT FROM {docs} d WHERE {match} AND {some})",
		"SELECT o.id FROM {notes} o WHERE NOT EXISTS (SELECT FROM {docs} d WHERE {match} AND {some})",
		"SELECT o.id FROM {notes} o WHERE o.id IN (SELECT {trap} FROM {docs} d WHERE {some})",
		"SELECT o.id, o.id NOT IN (SELECT {trap} FROM {docs} d WHERE {some}) FROM {notes} o",
		"SELECT o.id, (SELECT sum({trap}) FROM {docs} d WHERE {match}) FROM {notes} o",
		"SELECT o.id, CASE WHEN o.kind = 1 THEN (SELECT count(*) FROM {docs} d WHERE {match} AND {some}) END FROM {notes} o",
		"SELECT o.id, l.id FROM {notes} o, LATERAL (SELECT d.id FROM {docs} d WHERE {match} AND {some} OFFSET 0) l",
		"SELECT o.id, l.id FROM {notes} o, LATERAL (SELECT d.id FROM {docs} d WHERE d.kind <= o.kind ORDER BY {trap}, d.id LIMIT 1) l",
		"SELECT o.id, l.x FROM {notes} o LEFT JOIN LATERAL (SELECT {trap} AS x FROM {docs} d WHERE d.kind = o.id AND {some} ORDER BY d.ts DESC LIMIT 1) l ON true",
		"WITH w AS (SELECT * FROM {docs} d) SELECT d.id FROM w d WHERE {where} UNION ALL SELECT d.id FROM w d WHERE {where}",
		"SELECT {trap} FROM {docs} d WHERE {some} EXCEPT SELECT d.kind FROM {docs} d WHERE {where}",
		"WITH RECURSIVE o AS (SELECT 0 AS id UNION SELECT d.id + 3 FROM o JOIN {docs} d ON d.id BETWEEN o.id AND o.id + 2 WHERE o.id < 20 AND {where}) SELECT * FROM o",
	},
	"write": {
		"UPDATE docs d SET amount = {trap} WHERE {where} RETURNING d.id, d.amount",
		"UPDATE docs d SET amount = o.id FROM {notes} o WHERE {match} AND {some} RETURNING d.id",
		"DELETE FROM docs d WHERE {where} RETURNING d.id, {trap}",
		"DELETE FROM docs d USING {notes} o WHERE {match} AND {some} RETURNING d.id",
		"DELETE FROM notes o USING {docs} d WHERE {match} AND {some} RETURNING o.id",
		"SELECT d.id FROM docs d WHERE {where} ORDER BY d.id LIMIT 2 FOR UPDATE SKIP LOCKED",
		"DELETE FROM docs d WHERE d.id IN (SELECT d.id FROM docs d WHERE {some} ORDER BY d.id LIMIT 2 FOR UPDATE) AND {where} RETURNING d.id",
		"INSERT INTO notes SELECT 10000 + d.id, {trap} FROM {docs} d WHERE {some} RETURNING id, kind",
	},
	"merge": {
		"MERGE INTO docs d USING {notes} o ON d.id = o.id AND {where} WHEN MATCHED THEN UPDATE SET amount = {trap}",
		"MERGE INTO docs d USING {notes} o ON d.id = o.id WHEN MATCHED AND {where} THEN DELETE " +
			"WHEN NOT MATCHED THEN INSERT (id, ts, kind, team) VALUES (10000 + o.id, '2020-01-01Z', 0, 1)",
		"MERGE INTO notes o USING {docs} d ON o.id = d.id AND {test} WHEN MATCHED THEN UPDATE SET kind = {trap} " +
			"WHEN NOT MATCHED AND {where} THEN INSERT VALUES (10000 + d.id)",
	},
}

// statement is what the role sends in one message.
type statement struct {
	sql string
	// plan prints the plan of its query.
	plan string
	// isExplained says that its rows are those of EXPLAIN ANALYZE.
	isExplained bool
	// dependsOnPlan says that a visible row may or may not reach a trap.
	dependsOnPlan bool
}

type generator struct {
	r *rand.Rand
	w world
	s statement
	// parameter is a text that is no number: a parameter or a stable expression.
	parameter string
}

var placeholder = regexp.MustCompile(`\{(docs|text|int|trap|constant|hidden|plain|test|unordered|where|some|match|unordered match|notes|way|query|write|merge|many codes|many ns|id|hidden id|parameter)\}`)

func (g *generator) expand(text string) string {
	return placeholder.ReplaceAllStringFunc(text, func(name string) string {
		switch name = strings.Trim(name, "{}"); name {
		case "many codes": // a long operand is not copied, but bound to a name
			return strings.Repeat("d.code, ", 70)
		case "many ns":
			return strings.Repeat("d.n, ", 70)
		case "id":
			return fmt.Sprint(3 * g.r.IntN(g.w.rows))
		case "hidden id":
			return fmt.Sprint(1 + 3*g.r.IntN(3))
		case "parameter":
			return g.parameter
		case "unordered", "unordered match":
			g.s.dependsOnPlan = true
		}
		return g.expand(oneOf(g.r, grammar[name]...))
	})
}

func (g *generator) statement() statement {
	kind := oneOf(g.r, "{query}", "{query}", "{query}", "{query}", "{query}", "{write}", "{merge}")
	if kind == "{write}" && !g.w.isWritable || kind == "{merge}" && !g.w.takesMerge {
		kind = "{query}"
	}
	g.s, g.parameter = statement{}, oneOf(g.r, "current_setting('app.word')", "$1")
	query, before := g.expand(kind), ""
	if strings.Contains(query, "$1") {
		query, before = "EXECUTE s('word')", "PREPARE s(text) AS "+query+"; "
	}
	g.s.plan = before + "EXPLAIN (COSTS OFF) " + query
	switch n := g.r.IntN(12); {
	case n == 0:
		query, g.s.isExplained = "EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) "+query, true
	case n == 1 && kind == "{query}" && before == "":
		query = "DECLARE c CURSOR FOR " + query + "; FETCH ALL c"
	}
	g.s.sql = before + query
	return g.s
}
