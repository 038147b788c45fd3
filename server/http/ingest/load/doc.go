// Package load writes a point.Batch to the database through an ordinary SQL session, so that
// privileges, constraints and the cluster apply as they do for any client. It reads the catalog
// directly, but changes nothing except through that session.
//
// # Steps
//
//  1. mapping.go finds the table and the columns of each measurement. plan.go rejects the points that do
//     not fit them, and finds the tables and columns that the other points need.
//  2. ddl.go creates those, and records in the table's descriptor whose points it takes and which columns are
//     tags. Other requests may do the same concurrently, so the tables are planned again afterwards.
//  3. rows.go sorts the points by the table's key and merges those that are equal in it. write.go gives about
//     1 MiB of rows, which may belong to many tables, to each transaction (transaction.go).
//
// # Duplicates
//
// A table's primary key is its series ID and time. Rows are first simply inserted, for most tables
// without a plan (session.Direct.InsertAll), which is the cheapest way in.
// If a key exists, the transaction runs again with INSERT … ON CONFLICT. Writing
// a batch is therefore idempotent, and no state outside the table is needed: a sender may repeat a
// request after any failure and through any node. For the same reason, a request need not be atomic,
// unless its sender asks for that (WriteAll). A user's table may have another key with the time, whose
// series tags.go keeps apart.
//
// A repeat would double the points of a table without such a key, and those without a timestamp. They
// are written last and in one transaction, when nothing else can ask for a repeat.
//
// # Failures
//
// Package verdict judges each failure. If some rows are at fault, the transaction runs again with
// savepoints, and leaves out only those. It also leaves out a full table, and the sender is then asked
// for a repeat. Any other failure ends the request.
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
