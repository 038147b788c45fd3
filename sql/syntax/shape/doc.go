// Package shape prepares PostgreSQL queries and data-changing statements for the TiDB parser, which
// reads only MySQL. A recursive-descent pass with PostgreSQL's operator precedence turns the tokens
// of sql/syntax/lex into two things: a skeleton that contains none of the user's text, and a side table of
// syntax tree nodes.
//
// # The skeleton
//
// A skeleton has two kinds of placeholder. tN is a leaf, and fN(…) is a construct with operands.
// Entry N of the side table is the sql/syntax/ast node that the placeholder stands for, complete except
// for its operands. Every operator, call, literal and name becomes a placeholder. TiDB therefore
// sees no operator, MySQL's precedence never applies, and all source positions come from this
// package. TiDB parses only the structure of the clauses:
//
//	query := [WITH [RECURSIVE] tN AS (query), …] block {UNION|EXCEPT|INTERSECT [ALL] block}
//	         [ORDER BY fN(e), …] [LIMIT n]
//	block := SELECT head {, e [AS tN]} [FROM item, …] [WHERE e] [GROUP BY e, …] [HAVING e]
//	item  := tN | (query) AS tN | item JOIN item ON e | (item)
//	e     := tN | fN(e, …), where an argument may be (query)
//	stmt  := query | INSERT INTO tN query | INSERT INTO tN VALUES () |
//	         UPDATE tN SET tN = e, … [WHERE e] [ORDER BY …] [LIMIT n] | DELETE FROM tN …
//
// The first field of a block, its head, says what kind of block it is. There are three kinds. In a
// SELECT, the head's operands are the DISTINCT ON expressions. In a VALUES list, they are the
// values that are not simple (see below). A parenthesized query is written SELECT fN((query)).
//
// The operands of a set operation are always blocks, so the list is flat and TiDB's rules for
// parentheses do not matter. INTERSECT binds tighter and gets its own block. The n of LIMIT is a
// side table entry that holds LIMIT, OFFSET, FETCH and the locking clauses. Every join is written
// JOIN … ON, and its entry records the kind of join. Chains of AND and OR are flat.
//
// A clause that does not fit this grammar becomes a fragment: a separate statement that a side
// table entry refers to by number. Fragments are used for RETURNING, ON CONFLICT, the FROM of
// UPDATE, the USING of DELETE, a WITH before those statements, a data-changing CTE, WINDOW,
// TABLESAMPLE, and a LIMIT that is an expression. The skeleton joins the fragments with ";":
//
//	UPDATE t SET a = greatest($1, a) + 1 WHERE b LIKE 'x%' RETURNING c AS d
//	→ UPDATE t0 SET t1 = f5(f2(t3,t4),t6) WHERE f8(t7,t9);SELECT t10 AS t11
//
// Simple values in VALUES, IN and ARRAY lists (literals with signs and casts, parameters, DEFAULT)
// go straight into the tree nodes and do not appear in the skeleton. A bulk INSERT therefore has
// the same skeleton as a small one.
//
// # Parsing
//
// The pass never backtracks, so it reports errors at the same position as PostgreSQL. A "(" may
// start a query, an expression or a join. The first word after all the opening parentheses shows
// whether a query is inside, and the token after its closing parenthesis shows whether that query
// is an operand.
//
// Skeleton text is only appended. An infix operator needs text before its left operand, so it
// records an insertion mark, and all marks are merged at the end.
//
// # Invariants
//
//   - I1: the running time and the skeleton's length are linear in the number of tokens
//     (TestLinear).
//   - I2: Options.MaxDepth limits nesting, counting both parentheses and left-deep chains of
//     operators, joins and set operations. AND and OR do not count. Neither this pass, nor TiDB,
//     nor a later walk of the tree can therefore exhaust the stack (TestDepth).
//   - I3: the skeleton uses only the characters of skel.Alphabet, and mentions each side table
//     entry once (skel.FuzzSkeleton).
//
// # Concurrency
//
// The functions may be called concurrently with different cursors. Release returns the buffers of a
// finished pass for reuse.
//
// # Why ASOF before JOIN is a keyword
//
// Matching each row with the latest row of another table is the typical join of time series, and
// DuckDB and others spell it this way. A function or LATERAL … LIMIT 1 is harder to plan.
// PostgreSQL would read the word as an alias, which here needs AS or quotes.
package shape
