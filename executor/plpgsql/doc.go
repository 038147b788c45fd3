// Package plpgsql interprets PL/pgSQL. It walks the tree that sql/syntax/plsyntax has parsed, and runs all
// embedded SQL, including every expression, through a routine.Runtime.
//
// A program keeps the plans of its SQL between calls. Each call has its own variables, so a program
// may call itself.
//
// # Limits
//
// Each round of a loop checks whether the statement has been cancelled or has timed out. The values
// of variables count against the statement's memory. The parser bounds the nesting of statements,
// and the runtime bounds the depth of calls.
//
// # Concurrency
//
// A program belongs to one session, and is used by one goroutine at a time.
package plpgsql
