// Package utility parses DDL, transaction control and all other statements that are neither queries
// nor data changes. It is a hand-written recursive-descent parser over the tokens of sql/syntax/lex, with
// one file for each family of statements. It passes embedded expressions and queries to
// sql/syntax/translate.
//
// A statement that PostgreSQL has and Fasti lacks becomes an *ast.Unsupported. It is parsed just
// far enough to name it, so that valid SQL is never reported as a syntax error.
package utility
