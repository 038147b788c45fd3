// Package syscat computes the system tables and the functions that read them. System tables have no
// stored rows. Their rows come from the catalog view, from PostgreSQL 18's description of its
// built-in objects, and from live statistics, which package monitor collects from all nodes.
//
//	fasti.tables   tables, their time column and options, rows and bytes
//	fasti.shards   time range, sequence, group, state, rows, bytes, leader, replicas
//	fasti.groups   leader, term, log positions, replicas and how far each has followed
//	fasti.nodes    addresses, roles and state of the nodes
//	fasti.jobs     progress of the nodes that are drained or decommissioned
//	fasti.queries  statements that run, with their duration and memory
//	pg_catalog, information_schema  every relation of PostgreSQL 18
//	timescaledb_information         TimescaleDB's views of hypertables, chunks, compression and jobs
//
// # Relations
//
// The archive postgres.zip, which gen.go generates from a PostgreSQL 18 server, lists the system
// relations and their columns. It also has their rows for built-in objects: types, functions,
// operators, casts and the catalogs themselves. A source (see catalogSources) adds the rows for
// user objects. A relation without a source has only the archive's rows, if any.
//
// Rows derived from the catalog view are built once for each view, by column, and shared by all
// statements that use that view. Sources marked live are computed at each scan instead. Those
// provide statistics, and strings that depend on the search path.
//
// # OIDs
//
// Built-in objects have PostgreSQL's OIDs. An object with a record in meta/catalog uses the
// record's ID, which is 16384 or higher. An object without a record, such as a primary key's index
// or a table's row type, has a derived OID with bit 31 set (see derived).
//
// # Functions
//
// System functions find catalog rows through in-memory indexes (rowset.index), so they treat
// built-in and user objects alike. A pg_node_tree value is simply the SQL text of the expression.
//
// # Concurrency
//
// All sessions share one Tables, and the goroutines of one statement share a Reader. Rowsets are
// immutable.
package syscat
