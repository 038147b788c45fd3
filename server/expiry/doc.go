// Package expiry removes the expired rows of tables that have the option ttl_column.
//
// Row expiry has four parts, and removal is only the last:
//
//   - The planner filters expired rows out of every scan (rules.HideExpired). A statement judges
//     all rows by one instant, op.Context.Expiry.
//   - A statement that wants a unique key of an expired row deletes that row (executor/write).
//   - DDL and foreign keys work on stored rows. They first delete the expired rows that concern
//     them, which they select with Condition.
//   - A Remover deletes all other expired rows in the background, to free their space.
//
// All of these deletes are ordinary transactional writes. A row whose expiry another transaction
// extends is therefore protected by the usual row locks and conflict checks, and keys stay unique
// whatever the nodes' clocks say.
package expiry
