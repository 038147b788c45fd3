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
package session
