// Package backup is the server's side of fasti backup and fasti restore. It captures the catalog,
// lists the slices of tables with their versions, and plans the catalog change of a restore. Package
// session runs the steps, and server/service/backup/archive is the client that stores the files.
//
// # Protocol
//
// The client is a superuser in an explicit transaction. Each step is a statement
//
//	COPY pg_catalog.fasti_backup TO STDOUT (request '{"step": …}')
//
// or the same with FROM STDIN; see [Request]. Requests name tables by their IDs, so nothing that a
// backup contains becomes part of a statement. Rows are in the text format of COPY and have all
// columns, including generated ones. All other data is JSON.
//
// A backup is one REPEATABLE READ transaction. A step fails with 40001
// (serialization_failure) if DDL or retention has removed rows of the snapshot. The client then
// starts again and keeps what it has copied. If that happens repeatedly, it asks for [LockTables].
//
// A restore adds the descriptors to the catalog of its transaction and fills the tables as drafts,
// whose size is not limited. Other sessions see nothing until the commit. A catalog change that is
// too large for one etcd request is divided into parts, with one transaction each. If there is
// a [LateIndex], one more StepDefine follows and builds it.
//
// # Planning a restore
//
// [PlanRestore] reads no rows, so [Rehearse] can run it without a server. It removes the references
// to objects that the backup lacks (repair.go), matches names and translates IDs (restore.go), binds
// the indexes in the resulting catalog (preview.go), and divides the change (parts.go, schedule.go).
//
// # Adding to the catalog
//
// A [Catalog] holds descriptors in their stored encoding, which every later release can read. A
// restore gives them new IDs, and finds the references between them by their Go types: every
// schema.ObjectID, schema.TableID and *types.Def in an exported field. A new field is therefore
// carried without a change here, unless it holds an ID in another form. A new kind of object needs
// one line in treatmentOf, and fails every backup until it has that line.
//
// # Why a backup holds descriptors and the text of rows
//
// Copies of the store's files would tie a backup to the cluster's groups and IDs. SQL text for the
// schema needs code for every property, and silently loses a forgotten one. This way a backup
// restores into a cluster of any size, and carries new fields of descriptors without new code. The
// price is that a restore parses every row and builds the indexes again.
package backup
