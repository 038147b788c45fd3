// Package foreignkey enforces foreign keys.
//
// The operators that write rows report the keys that they add or remove (Enforcer.Watch). When
// the statement is over, or the transaction if the foreign key is deferred, the Enforcer runs SQL
// statements that look for those keys and carry out the referential actions. PostgreSQL works the
// same way, but runs one statement for each row, where the Enforcer runs one for many keys.
//
// Two rules keep concurrent transactions from breaking a foreign key:
//
//   - A transaction that adds a reference locks the referenced row FOR KEY SHARE. A short
//     autocommit statement in a cluster has its commit check that row instead (atcommit.go).
//   - A transaction that removes a key first locks its row, and then looks for references among
//     everything that is committed by then, not only in its snapshot.
//
// An Enforcer belongs to the goroutine of its session.
//
// # Why the checks are statements
//
// Operators in each plan would need a second implementation of locking, restarts and cascades. Bulk
// loads are barely slower this way. A one-row INSERT would cost a second statement, so under READ
// COMMITTED it locks the row of a primary key directly (txn.RowLocks.TryLockKey). Both
// tables' descriptors record the foreign key, so DDL on either blocks the writers of both.
package foreignkey
