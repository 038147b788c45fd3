// Package session holds the state behind one connection: its prepared statements, portals and
// transaction. Session implements pgwire.Handler. It passes SQL text through the parser, the
// planner and the executor, and writes the results to a pgwire.Writer. Run-time parameters are in
// package settings, and foreign keys are enforced by package foreignkey.
//
// # Transactions
//
// BEGIN opens an explicit transaction. Any other statement outside one opens an implicit
// transaction, which ends at Sync or at the end of the query string. A statement that is the only
// one in its implicit transaction (autocommit) is committed before its CommandComplete is sent.
//
// A statement that conflicts with a concurrent write is rerun if none of its result has been
// sent yet. retry.go has that loop.
//
// DDL is transactional. Statements are planned over Session.view, which is the committed catalog
// plus the transaction's own changes. DDL locks the tables that it changes, and other sessions
// see nothing of it before the commit.
//
// A query can call functions that change tables, such as create_hypertable. Each call runs as a DDL
// statement within the query (call.go). The query cannot restart on its own after such a call, so a
// conflict then fails or reruns the whole transaction. drop_chunks removes its slices only after
// the commit (chunks_drop.go).
//
// # Functions
//
// A user-defined function runs statements inside the statement that calls it. Package udf makes the
// calls, and reaches the session through routine.go, routine_tx.go and routine_statement.go.
// procedure.go has CALL and DO. nested.go suspends the calling statement while an inner one runs, and
// restarts the inner one on its own after a write conflict.
//
// # Cursors
//
// A cursor (cursor.go) is a running plan. DECLARE makes a portal with a cursor, which FETCH reads
// and the end of the transaction closes. The cursor moves forward only, unless it was declared
// with SCROLL and therefore keeps the rows read so far. A cursor WITH HOLD reads its remaining
// rows into memory when the transaction commits.
//
// # Memory
//
// A session's memory is bounded in three parts. What the client has asked it to keep is refused
// beyond a quota (memory.go). Plans are evicted beyond another quota (memory_cache.go), and are
// valid while their keys match (cachekey.go). Nested calls count against the client's statement
// (package udf).
//
// # Concurrency
//
// A Session belongs to the goroutine of its connection. All sessions of a node share one Engine.
//
// # Why TimescaleDB's functions run as statements
//
// Scripts call create_hypertable with computed arguments and once for each row, so the calls cannot
// be recognized in the text. The calling query therefore runs on one goroutine, and cannot write a
// table that a call changes. drop_chunks waits for the commit because a removed slice cannot be
// brought back. Deleting its rows one by one would be slow, and continuous aggregates would follow
// those deletes.
package session
