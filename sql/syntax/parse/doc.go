// Package parse turns the text of PostgreSQL statements into syntax trees. It is the entry point of
// the SQL parser; later layers work only with the trees.
//
// The text is tokenized once (sql/syntax/lex). Queries and data-changing statements go to sql/syntax/translate,
// and all others go to sql/syntax/utility. As in PostgreSQL, a syntax error anywhere in the text prevents
// all its statements from running.
//
// Errors are *sqlerr.Error values with PostgreSQL's message, SQLSTATE and position. The position
// counts bytes from 1, and the session converts it to characters.
//
// # Concurrency
//
// The functions may be called concurrently with the same Options.
package parse
