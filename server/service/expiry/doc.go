// Package expiry removes the expired rows of tables that have the option ttl_column.
//
// Row expiry has four parts, and removal is only the last:
//
//   - The planner filters expired rows out of every scan (rules.HideExpired). A statement judges
//     all rows by one instant, op.Context.Expiry.
//   - A statement that wants a unique key of an expired row deletes that row (executor/operator/write).
//   - DDL and foreign keys work on stored rows. They first delete the expired rows that concern
//     them, which they select with Condition.
//   - A Remover deletes all other expired rows in the background, to free their space.
//
// All of these deletes are ordinary transactional writes. A row whose expiry another transaction
// extends is therefore protected by the usual row locks and conflict checks, and keys stay unique
// whatever the nodes' clocks say.
//
// # Why storage knows nothing of expiry
//
// Dropping rows during compaction would leave their index entries, and would differ between
// replicas. Judging by the snapshot's timestamp would shorten a deduplication window, because it
// can be three seconds ahead of the clock after a failover. The price is that an insert looks each
// unique key up once more, removal costs as much as a DELETE, and an index without the column
// cannot answer a query alone.
package expiry
