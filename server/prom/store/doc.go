// Package store keeps Prometheus series in ordinary tables. It uses them only through SQL sessions
// (session.Direct), so replication, backups and privileges need nothing of their own.
//
// # Layout
//
// layout.sql creates version 1 of the layout, in the schema prometheus of any database. The version
// is in prometheus.state, and covers the tables, hashKey and the protocol below. A node refuses a
// version that it does not know. A release may add tables, indexes and columns with defaults without
// raising the version, as long as earlier releases can go on writing.
//
// A series gets the next free ID, which is never reused. A writer finds the ID by the index on the
// hash and then compares all labels, so equal hashes do no harm. A staleness marker is a NULL value,
// because aggregates skip NULL, and because a text dump would lose the bits of Prometheus's NaN.
// histograms.go describes the rows of native histograms.
//
// # Why no sample is stored twice
//
// The samples have no primary key, which would make each ten times as expensive. Instead, a node
// remembers for each series a time after which it has no samples. A later sample is certainly new.
// Any other sample is looked for in the table, and rejected if its value differs. Three rules keep that correct:
//
//  1. Within a node, a request claims its series in the cache until its transaction has ended.
//  2. Between nodes, state.writer decides. It is a random token that one node knows. That node's
//     transactions lock the row FOR SHARE, and so run concurrently. Any other node locks the row FOR
//     UPDATE, which waits for them, and stores a new token in the transaction of its request.
//     A remembered time counts only under the token with which it was learned.
//  3. After a commit whose outcome is unknown, the node forgets its token. The next request
//     therefore waits for the outcome, and then looks in the table. A restart has the same effect.
//
// A transaction that has lost its row lock cannot commit (docs/commit-protocol.md), so the rules
// hold through failovers. They also ensure that no series is created twice.
//
// # Finding series
//
// A Reader finds series in the node's index of live series (package seriesindex), or through the gin index
// of the table while that is cheaper (find.go). Samples are always read with the client's own privileges.
//
// # Removing series
//
// A trigger raises state.generation when a user deletes or changes series.
// That waits for the running writers, and a cached ID counts only in its generation.
//
// Proving that a series has no samples takes too long to block the writers. A sweep therefore marks
// its candidates in series.sweep, and raises the generation so that writers look them up again. A
// writer clears the mark of a series that it looks up. The sweep then searches for samples, and
// deletes the series that have none and still have its mark.
//
// # Maintenance
//
// A node maintains only the databases to which it has written since it started. A restore that has
// loaded the series but not yet their samples is therefore left alone. Maintenance runs as the
// owner of the tables. It creates the views metrics.<name> (views.go), and deletes the series
// whose samples have expired (retention.go). Only the repair of existing views (view_repair.go)
// covers all databases.
//
// # Why samples share one table without a key
//
// A primary key makes a sample many times as expensive. The writing node instead remembers the
// newest time of each series, and a row lock tells it whether another node has written since. Each
// metric has an ordinary view, so that tools, grants and dumps need nothing new.
//
// Rejected: a second storage engine; removing duplicates while reading, which SQL would not do;
// hashes of requests, which miss regrouped samples; a hash as the ID of a series, which can
// collide; virtual relations, whose columns the planner would have to read from a table.
//
// Consequences: Only one node writes to a database at a time. The view of a new metric can appear
// some seconds after its samples.
package store
