// Package foreignkey enforces foreign keys.
//
// The operators that write rows report the keys that they add or remove (Enforcer.Watch). When
// the statement is over, or the transaction if the foreign key is deferred, the Enforcer runs SQL
// statements that look for those keys and carry out the referential actions. PostgreSQL works the
// same way, but runs one statement for each row, where the Enforcer runs one for many keys.
//
// Two rules keep concurrent transactions from breaking a foreign key:
//
//   - A transaction that adds a reference locks the referenced row FOR KEY SHARE.
//   - A transaction that removes a key first locks its row, and then looks for references among
//     everything that is committed by then, not only in its snapshot.
//
// An Enforcer belongs to the goroutine of its session.
package foreignkey
