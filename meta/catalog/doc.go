// Package catalog records which tables and other SQL objects exist. It turns DDL into
// compare-and-set transactions on the metadata store. Readers use an immutable in-memory View,
// which a watch on the store replaces after each change. Every node has its own View and may commit
// changes. A View can lag behind another node's commit, and WaitRev waits for it to catch up.
//
// # Keys
//
//	/t/<id>                        table descriptor (schema.AppendTable)
//	/tn/<namespace>/<name>         ID of a table, index, view or sequence
//	/o/<id>                        descriptor of another object (schema.AppendObject)
//	/on/<kind>/<namespace>/<name>  ID of an object that is not a relation
//	/postgres                      written by the first change of a new store; see below
//	/id/table                      the last ID assigned
//	/td/<id>                       draft: the uncommitted descriptor of a storage or a sequence
//	/tdo/<id>                      the draft's owner: the revision that registered its coordinator
//	/ddl                           rewritten by every change; its revision is the catalog's
//	/done/<node>                   identifies the node's last change, in case the answer is lost
//	/turn/<kind>/<name>            a ticket: a node waits to change /ddl or /id/table (queue.go)
//	/decision/<transaction>        an unfinished commit of both DDL and rows; see package live
//	/seq/<id>/<epoch>              a sequence's counter since its last RESTART: "last used"
//
// IDs are decimal, and names are path-escaped. In every database but the first, the key of a name
// has the segment @<database>/ after its prefix.
//
// A few objects exist without a stored record: the schema public, the bootstrap role and the
// databases of a new cluster. Changing or dropping one of them stores a record under its ID, which
// overrides the built-in definition. The database postgres is missing from a store that has been
// changed and lacks /postgres.
//
// The schemas fasti, pg_catalog and information_schema are virtual; package
// server/service/syscat computes their relations.
//
// # Databases
//
// All databases share one sequence of IDs and one View. View.In narrows a View to one database, and
// sessions use only such views. Background work uses the view of all databases, and narrows it to a
// table's database before it looks up a name. The contents of a dropped database are in no list,
// but can be found by ID until PurgeDatabases has removed them.
//
// # Invariants
//
//   - I1: a descriptor and its name are written, renamed and removed in one transaction, so a view
//     never shows one without the other.
//   - I2: an ID is never assigned twice, whether to a table or to another object. IDs also serve as
//     OIDs, so they start at FirstTableID, where PostgreSQL starts the OIDs of user objects.
//   - I3: a descriptor's Version grows with each change. If two changes start from the same
//     version, one fails with ErrChanged.
//   - I4: when a method that writes returns, the view shows the write.
//   - I5: a table's layout is the set of options that assign rows to shards
//     (schema.Table.SameLayout). Once a shard exists under the table's storage ID, the layout does
//     not change, and no shard is created for an outdated layout. To change the layout, the table
//     is rewritten under a new storage ID, and one catalog change stores both.
//   - I6: a node that has lost its role cannot write. The Catalog that Catalog.As returns for a
//     coordinator writes only while that coordinator is alive. Any other write succeeds only while
//     this node is the cluster manager.
//   - I7: a change commits only if every object that it touches or depends on is unchanged since
//     the change was made. Commits are serialized on /ddl, and Tx.Commit is atomic. A committed
//     object therefore never refers to a missing one. Sequence counters advance without touching
//     /ddl.
//   - I8: a draft is the descriptor of a table's storage or of a sequence whose transaction has not
//     committed. It is stored before any shard is created for it, and is removed when the
//     transaction commits or rolls back. SweepDrafts removes the drafts of dead coordinators.
//   - I9: a table's descriptor lists the publications that cover it, so a writer with an older list fails
//     the check of the table's version. Tx.Apply updates the lists. A change fails with ErrChanged if a
//     concurrent one has outdated them.
//   - I10: a kept table (schema.Kept) takes over a storage in the change that ends it, so a storage never
//     has two tables. It needs no other object. It can be found by its name, its ID and its storage,
//     but View.Tables leaves it out, so that catalogs, dumps and jobs need not know of it.
//
// # Concurrency
//
// A Catalog is safe for concurrent use. A Tx is used by one goroutine at a time. A View and the
// values that it returns never change.
//
// The commits of one node wait in a queue, and are stored in batches (commit.go). Contention between
// nodes only delays a commit. It fails only if another change has touched what it is about.
//
// # Why databases share one catalog
//
// A catalog for each database would need its own watch, sequence of IDs and background services.
// The price is that DDL in one database makes the sessions of all databases replan. DROP DATABASE
// deletes the contents later, in batches, because an etcd transaction has a limited size.
//
// # Why temporary tables are ordinary tables
//
// They need plans, indexes, statistics and system catalogs like any other table, and keeping them
// in the session's memory would take a second storage engine. So their rows go through the Raft
// log, and creating one invalidates the plans of all sessions. A session drops its schema pg_temp_N
// when it ends. After a crash, the manager or the restarted node does so.
package catalog
