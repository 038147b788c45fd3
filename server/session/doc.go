// Package session holds the state behind one connection, and answers its messages. Session implements
// pgwire.Handler: it parses SQL text, keeps portals and cursors, chooses how each kind of statement runs
// (query.go, utility.go), and writes the results to a pgwire.Writer. Direct is a session for code in
// this process.
//
// Package statement holds the transaction and runs every plan; read its documentation first. Each kind
// of statement here only supplies a statement.Sink, which says how the plan is opened and where its rows
// go: to the client (query.go), into a cursor (cursor_declare.go), to a function (routine_rows.go),
// into COPY data (copy.go), or nowhere (explain.go). host.go has what that package asks of a session.
//
// # Cursors
//
// A cursor (cursor.go) is a running plan. DECLARE makes a portal with a cursor, which FETCH reads
// and the end of the transaction closes. The cursor moves forward only, unless it was declared
// with SCROLL and therefore keeps the rows read so far. A cursor WITH HOLD reads its remaining
// rows into memory when the transaction commits.
//
// # Functions
//
// functions.go has the built-in functions that need the session. routine_statement.go runs the
// statements of user-defined functions, and procedure.go has CALL and DO.
//
// # Statistics and the audit trail
//
// Every statement of a client ends in record.go, which counts it and has audit.go log it.
//
// # Concurrency
//
// A Session belongs to the goroutine of its connection. All sessions of a node share one Engine.
//
// # Packages in this folder
//
// The code in this folder may touch one connection's state.
//
//   - foreignkey: checks and referential actions of foreign keys.
//   - quota: bounds the memory that a session keeps: its state and its cached plans.
//   - udf: calls user-defined functions: compiles them, applies their attributes, and computes
//     their simple expressions.
//   - statement: a session's transaction and cached plans. Runs every plan, and restarts statements
//     after conflicts.
//   - maintenance: VACUUM, ANALYZE, LOCK TABLE, concurrent index builds, and emptying a database of
//     sessions.
//   - internal/timescale: TimescaleDB's management functions.
//   - internal/undo: fasti.undrop and fasti.keep_table.
//   - internal/replication: the commands and functions of logical replication.
//   - internal/dump: the steps of backups and restores within a session, and the relations that
//     only pg_dump copies.
package session
