// Package planner turns a syntax tree into a physical plan:
//
//	ast ─ bind ─▶ logical ─ rules ─▶ logical ─ lower ─▶ physical
//
// The planner does no I/O and reads no clock, so equal inputs give equal plans. It resolves names
// in one immutable catalog view, interprets literals by the session's settings, and gets table
// sizes from a callback. Plan is safe for concurrent use.
//
// # Packages in this folder
//
// The code in this folder may touch a view of the catalog, never rows or clocks.
//
//   - privilege: role membership and privilege checks.
//   - policy: derives the background jobs of a table from its descriptor.
//   - partition: declarative partitions: their bounds, pruning and inherited definitions.
//   - resolve, bound: name lookup and the privileges that a statement needs; the result of binding.
//   - stored: lists the SQL that descriptors store, derives its dependencies, and rewrites it when
//     DDL renames what it names.
//   - bind: binds queries, expressions and writes: resolves their columns and types.
//   - acl, ddl: bind the statements about roles, privileges and databases; bind those that change
//     definitions.
//   - logical, rules: the relational tree; its rewrite rules.
//   - joingraph: finds the equalities along which a continuous aggregate follows a changed row of a
//     joined table.
//   - estimate: row estimates from counts and statistics.
//   - keytype, span: comparison of a key with a value of another type; the ranges of a key that
//     conditions leave.
//   - path: chooses by cost the key and order of each scan, and the method of each join.
//   - lower, physical: the choice of operators; the plan as plain data.
//   - reuse: reuses the plan of a query that comes again with other literals.
package planner
