// Package logical defines the logical plan: a tree of relational operators that says what a
// statement means but not how to run it. The binder builds it, planner/rules rewrites it, and
// planner/lower turns it into a physical plan.
//
// # Columns
//
// Each column has an ID, starting at 1, that is unique in the statement and stays the same through
// all nodes. In a logical plan, expr.Column.Index is such an ID and not a position. A predicate can
// therefore move through the tree unchanged. A node's output is an unordered set of columns;
// planner/lower chooses their order.
//
// # Invariants
//
//   - L1: a node's expressions use only columns of its inputs. The right side of a lateral join may
//     also use columns of the left side, until Parametrize replaces them with parameters (see
//     Free).
//   - L2: each ID is defined by one node. An outer join passes on the columns of its nullable side
//     under their own IDs. An Aggregate may give a grouping key the ID of its source column, and so
//     may the Append of grouping sets.
//   - L3: no expression contains a value of unknown type.
//   - L4: an expression moves below a node only if MayMoveBelow allows it. Below a Barrier, it
//     allows only the nodes and functions that harmless.go lists.
//
// Only the package that is building or rewriting a tree may modify it. Rules return new nodes.
package logical
