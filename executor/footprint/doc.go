// Package footprint finds the plans that are certain to be short, and the rows that they can touch.
//
// In a cluster, such a statement is forwarded to the leader of those rows. In autocommit it also begins without
// a timestamp (txn.Txn.BeginProvisional), because running it twice leaves no trace.
//
// A plan qualifies if it finds its rows by a key or an index, or picks them with a LIMIT or SKIP LOCKED, and uses no
// triggers, system tables or user-defined functions. It must not write a table that a foreign key refers to.
//
// Package txn also asks that all rows which the statement may read are in one group. For a table with
// partitions, that depends on the parameters of each run (partition.go). A query for the latest rows of one series
// qualifies too, and is tried in the group of its table's last slices (txn.Footprint.ReadsRecent).
package footprint
