// Package plsyntax parses the body of a PL/pgSQL function, procedure or DO block into a Program,
// which executor/plpgsql runs.
//
// The package uses the tokens of sql/syntax/lex. Like PostgreSQL, it does not parse the embedded SQL into
// its own tree. It finds where each expression or statement ends, checks the syntax with sql/syntax/parse,
// and keeps the text together with the variables that are in scope. Tables, columns and types are
// resolved only when a statement first runs, so a function may use a table that it creates.
//
// Errors are *sqlerr.Error values with PostgreSQL's message and SQLSTATE. Their position counts
// bytes of the body, from 1. SQL that is valid but unsupported is no error until it runs.
//
// # Limits
//
// Statements nest at most MaxDepth deep, and a body has at most MaxVariables variables.
//
// # Concurrency
//
// A Program never changes after Parse returns, so sessions may share it.
package plsyntax
