// Package kept keeps the rows that DROP TABLE, TRUNCATE and ALTER TABLE would erase, and drops them later.
// Package server/session/internal/undo brings them back, and docs/undo.md is the manual.
//
// # Mechanism
//
// The catalog change that ends a storage also creates a kept table (schema.Kept), which has a new ID and
// the old storage. No row moves. Writers with the old descriptor fail, because a commit checks the ID and
// the version of its tables. A statement only records an [Ending], which a rollback to a savepoint forgets.
// The commit turns the endings into kept tables ([Service.Keep]), so a transaction without such DDL pays
// nothing. [Service.Purge] drops kept tables in the background.
//
// A transaction keeps only storages that were committed before it, each with the last descriptor that it
// had. If it truncates a table and then drops it, the table is therefore kept as it was before both.
//
// # Invariants
//
//   - U1: one etcd transaction drops and keeps. A storage never has two tables.
//   - U2: a kept table can only be read, dropped or brought back, and only superusers may name it. The
//     planner enforces both.
//   - U3: keeping never fails a statement. What cannot be kept is erased, with a warning.
//   - U4: DROP still frees a full disk. While a node is short of space, nothing is kept, and the kept
//     tables are dropped, oldest first.
//   - U5: beyond MaxTables or MaxPartitions, the smallest kept tables are dropped, so that test suites and short-lived
//     topics cannot push out a large one.
//   - U6: a partitioned table and the partitions that were dropped with it form a family, which is kept
//     and purged as a whole. Otherwise the table could come back with only some of its rows.
//
// # Why the definition is stored as descriptors
//
// SQL text would need code for every property of a table, and would silently lose a forgotten one. With
// its descriptor, a table also takes its old storage back, so no row is copied.
package kept
