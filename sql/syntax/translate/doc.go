// Package translate builds the syntax trees of expressions, queries and data-changing statements,
// for sql/syntax/parse and sql/syntax/utility. It works in three steps. Package sql/syntax/shape turns the tokens at a
// cursor into a skeleton and a side table of nodes. Package sql/syntax/skel parses the skeleton. This
// package then follows the parsed skeleton to attach each node's operands.
//
// # Invariants
//
//   - I1: every entry of the side table is used exactly once. An unused or repeated entry is an
//     internal error (XX000), so a statement never silently loses a part.
//   - I2: the trees of sql/syntax/skel are shared and never modified. All nodes of the result come from
//     the side table, which is new for each statement.
//
// # Concurrency
//
// A Reader may be shared. A cursor may not.
package translate
