// Package bind turns the syntax tree of a query, INSERT, UPDATE, DELETE, MERGE or COPY into a
// logical plan. It resolves columns, types, implicit casts, defaults, stars, ordinals and grouping
// by PostgreSQL 15's rules and with its errors. Later stages see only ids and typed expressions.
//
// Queries and expressions contain each other, so they share this package. The files select*.go bind
// queries, expr*.go bind expressions, and dml*.go bind writes. definition.go has the methods that
// planner/ddl calls to bind the expressions inside a DDL statement, such as a column's default.
//
// # How a query level is bound
//
// Each SELECT has a scope, which holds the items of FROM and points to the scope of the enclosing
// query. Expressions are bound one clause at a time. In the select list, HAVING and ORDER BY, an
// aggregate call is replaced by the column that the Aggregate node will produce, and every other
// column is tagged with its position in the text (see tag). The grouping check then replaces the
// expressions that equal a grouping key, and reports any tagged column that is left.
//
// A subquery in an expression is joined to the input of its clause (see attachment). A subquery
// inside CASE, COALESCE, AND or OR is evaluated only for the rows that reach it (see guard). For
// example, CASE WHEN n <> 0 THEN (SELECT 1/n) END must not fail for n = 0.
//
// The size of a plan must not grow exponentially with the text. A construct that reads an operand
// twice, such as BETWEEN, must pass the operand through shareLarge or evaluateOnce.
//
// Views, policies, defaults and function bodies are each bound by a Binder of their own (context.go).
//
// # Values of unknown type
//
// A quoted literal is an expr.Const of type Unknown, and a parameter without a type is an expr.Param
// of type Unknown, until Coerce gives it a type. The binder records a parameter's type at that
// moment. [Binder.Finish] refuses a statement with a parameter whose type is still unknown.
package bind
