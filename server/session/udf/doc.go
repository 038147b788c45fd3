// Package udf calls user-defined functions, procedures, trigger functions and DO blocks.
//
//	operator, CALL or DO ─▶ Runtime ─▶ interpreter ─▶ Frame ─▶ Session, Statement
//
// Each session has a [Runtime]. It finds and compiles a function (callee.go), applies SECURITY
// DEFINER and the SET clauses (settings.go), and bounds the depth and the memory of nested calls
// (call.go, stack.go). Each call is a [Frame], which the interpreters in executor/plpgsql and
// executor/sqlfunc know as a routine.Runtime.
//
// A Frame itself computes casts and the expressions that read no table (types.go, eval.go). It hands
// all other statements to the session, because they need snapshots, cursors and restarts like those
// of a client. session.go has the interfaces for that, and packages statement and session implement them.
//
// A Runtime belongs to the goroutine of its session.
package udf
