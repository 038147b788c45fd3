// Package statement runs the statements of a session and holds its transaction. It knows neither the
// messages of the protocol nor portals; package session adds those, and is this package's [Host].
// Features that run inside a statement, such as packages timescale, maintenance and dump, are built on
// the exported methods of [Runner] and its parts. Only this package changes the state of the transaction directly.
//
// # The parts of a Runner
//
// The Runner itself runs statements. Callers name the part that has the rest, as in r.Tx.Commit.
//
//   - [Transaction] has the open transaction (tx.go, control.go, ddl.go, slicedrop.go, snapshot.go).
//   - [Identity] has the roles, and guards the settings (role.go, settings.go, system.go).
//   - [Plans] makes and keeps plans (plan.go, catchup.go).
//   - [Temporary] has the temporary objects (temporary.go).
//   - [Forwarder] and [Worker] are the two sides of a forwarded statement (origin.go, worker.go).
//   - [Confirmation] and [Description] put off checks that take a round trip (confirm.go, description.go).
//
// # The life of a statement
//
// [Runner.EnterStatement] begins a statement of the client. [Runner.Retry] then repeats an attempt until
// its outcome is final. Each attempt waits until the node has room for it (admit.go), and calls [Runner.Run],
// which does the same for every plan:
//
//  1. It plans the statement, unless the last plan still holds (plan.go, cachekey.go), and takes its
//     snapshot. DDL locks its tables instead (ddl.go).
//  2. It makes the checks that planChecks lists for the statement's [Origin] (run.go, checks.go).
//  3. It opens the operators as the caller's [Sink] asks (execution.go), and lets the sink read the rows.
//  4. It tests for a write conflict, closes the operators, checks foreign keys and fires triggers.
//
// The caller commits, inside the attempt, because an autocommit statement hears of conflicts only then.
// After a conflict, Retry undoes the attempt by the steps that undoSteps lists for its [Level] (retry.go).
// A new check is a row in the first table, and a new kind of state that a restart must undo is a row in
// the second.
//
// Where the snapshot comes from, when rows are locked, when keys are checked and where the plan runs is the
// statement's mode. One function, chooseMode, derives it from facts about the transaction, the sink and the plan (mode.go).
// Package shortcut says which tables allow which shortcuts, and package optimization has their switches.
//
// In a cluster, an autocommit statement may skip the snapshot of step 1, and may run on the leader of
// its group. Retry then has it confirmed before the client hears of an error (provisional.go).
//
// Some statements cannot be repeated: COPY FROM, because the client sends its rows once; a statement
// whose rows have reached the client or the body of a loop; and a procedure that has committed.
//
// # Transactions
//
// BEGIN opens an explicit transaction. Any other statement outside one opens an implicit
// transaction, which ends at Sync or at the end of the query string. A statement that is the only
// one in its implicit transaction (autocommit) is committed before its CommandComplete is sent.
//
// DDL is transactional. Statements are planned over [Transaction.View], which is the committed catalog
// plus the transaction's own changes. DDL locks the tables that it changes, and other sessions
// see nothing of it before the commit.
//
// # Statements inside statements
//
// A user-defined function runs statements inside the statement that calls it. Package udf makes the
// calls, and reaches the Runner through routine.go and routine_tx.go. [Runner.Nested] suspends the
// calling statement and gives the inner one a frame of its own (frame.go), so that it restarts alone.
//
// A query can also call functions that change tables, such as create_hypertable. Each call runs as a DDL
// statement within the query (call.go). The query cannot restart on its own after such a call, so a
// conflict then fails or reruns the whole transaction. drop_chunks removes its slices only after
// the commit (slicedrop.go).
//
// # Sparing the planner
//
// A statement that needs a plan tries these in order: its own last plan; the plan of an earlier unnamed statement
// with the same text (repeated.go); a plan that any session of the node has made for that text (sharedplans.go);
// and a template for texts that differ only in their literals (templates.go).
//
// # Memory
//
// A session's memory is bounded in three parts. What the client has asked it to keep is refused
// beyond a quota (memory.go). Plans are evicted beyond another quota (memory_cache.go), and are
// valid while their keys match (cachekey.go, basis.go). Nested calls count against the client's statement
// (package udf).
//
// Small transactions spend much of their time here. Requests, sinks and restart points are therefore
// passed by value and never stored, which keeps them and their closures off the heap.
//
// # Concurrency
//
// A Runner belongs to the goroutine of its connection. All Runners of a node share one [Engine].
package statement
