// Package load writes a point.Batch to the database through an ordinary SQL session, so that
// privileges, constraints and the cluster apply as they do for any client. It reads the catalog
// directly, but changes nothing except through that session.
//
// # Steps
//
//  1. plan.go matches each table of the batch with the catalog. It rejects the points that do not
//     fit, and finds the tables and columns that the other points need.
//  2. ddl.go creates them. Other requests may do the same concurrently, so the DDL says IF NOT
//     EXISTS and the tables are planned again afterwards.
//  3. write.go sorts the points by the table's key, merges those that are equal in it, and
//     writes about 1 MiB of rows, which may belong to many tables, in each transaction.
//
// # Duplicates
//
// A table's primary key is its series ID and time. Rows are first simply inserted, for most tables
// without a plan (session.Direct.InsertAll), which is the cheapest way in.
// If a key exists, the transaction runs again with INSERT … ON CONFLICT. Writing
// a batch is therefore idempotent, and no state outside the table is needed: a sender may repeat a
// request after any failure and through any node. For the same reason, a request need not be atomic,
// unless its sender asks for that (WriteAll). A user's table may have another key with the time, or none,
// in which case its points are appended. tags.go keeps the series of such a key apart.
//
// # Failures
//
// If the database refuses a transaction because of its content, the transaction is split in halves
// until the table or the row at fault is found, and only that is rejected. Any other failure ends
// the request, which the sender then repeats. quota.go makes that harmless if a table is full.
//
// Tables are always locked in the order of their names and rows in the order of their keys, so
// requests do not deadlock with each other.
//
// # Why the key is a hash of the tags
//
// A new tag would have to rewrite a key of the tag columns, and the tags' text would make every row
// version much longer. A record of request hashes instead of a key is cheaper, but misses points
// that a sender regroups and cannot replace a point. The price is that a row costs about three
// times as much as without a key, and that a condition on a tag cannot seek to its series.
package load
