// Package differential compares Fasti with PostgreSQL 18 on random queries over small random
// tables. The tables have columns of every type, with NULLs and extreme values. The queries use all
// signatures of sql/function, joins, subqueries, grouping, windows and set operations.
//
// Both servers receive the same statements over the same protocol. Their results must have the same
// types and rows. Row order matters only if the query has ORDER BY, and floats are compared to 12
// digits. Differences that SQL leaves open are ignored: which of several errors a statement
// reports, and a data exception (class 22) on only one side when conditions may be evaluated in any
// order.
//
// Further tests generate their statements in other ways:
//
//   - TestSentences generates statements from the grammars in testdata. The grammars cover windows,
//     grouping sets, LATERAL, WITH, writes, and the functions, casts and formats of PostgreSQL's
//     manual.
//   - TestPrepared prepares generated statements with parameters in place of constants. It compares
//     the types of parameters and columns, and the binary format of rows.
//   - TestPaths generates queries that can use a time column, a primary key or an index to find
//     their rows.
//   - TestPlans generates joins and subqueries over keys and indexes, on tables whose sizes the
//     planner knows.
//   - TestBuckets generates windows, percentiles, groups, sorts and joins, and forces the plans that divide
//     large inputs among workers. The flag -bucket-queries enlarges it.
//   - TestTraps generates statements over policies, barrier views, citext and sequences that an unsafe
//     optimization would break. The flag -traps enlarges it.
//   - TestWork generates short statements over large tables. It also bounds the rows that Fasti
//     examines, wherever PostgreSQL examines few. The flags -work-statements and -work-rows enlarge it.
//   - TestBoundedWork bounds the work of some fixed statements that a poor plan makes quadratic.
//   - TestEarlierBinary, TestEarlierCosts and TestEarlierPairs compare Fasti with an earlier release instead; see package previous.
//
// For a longer run, use the following command. It prints each difference with the schema and the
// query that show it.
//
//	make differential QUERIES=50000 SEED=7
package differential
