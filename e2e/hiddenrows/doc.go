// Package hiddenrows tests that a role learns nothing of the rows that policies and security_barrier views hide
// from it. It knows nothing of the planner. Two databases differ only in such rows, and each generated
// statement of the role must give the same rows, errors and notices in both, and EXPLAIN ANALYZE the same counts.
//
// The statements are full of traps: casts, domains and functions that fail or raise a notice, either for the
// values of the first database's hidden rows, or whenever they are reached. The visible rows have harmless values,
// so that the order in which a plan evaluates them does not matter.
//
// For a longer run with fresh statements, use the following command. It prints each difference with the
// schema and the statement that show it.
//
//	make hidden-rows QUERIES=20000
package hiddenrows
