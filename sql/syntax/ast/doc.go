// Package ast defines the syntax tree of PostgreSQL's SQL, before names and types are resolved.
// Package sql/syntax/parse produces it, sql/syntax/format prints it, and the planner's binder consumes it. A tree
// is immutable once it is parsed.
//
// Every node has a Pos: the 0-based byte offset in the parsed text at which PostgreSQL would report
// an error about that node. For an operator, Pos is the position of the operator itself. Start
// gives the beginning of a whole expression, where PostgreSQL reports type errors.
//
// Names are case-folded, unquoted and truncated to 63 bytes.
//
// The interfaces Expr, Stmt, Query and TableExpr always hold pointers, such as *Const or *Select.
// The nodes of a tree may share one allocation, so keeping one node may keep the whole tree alive.
package ast
