// Package writeindex lets a transaction search its own uncommitted writes by key. Without it, each
// statement would read all earlier writes, and a long transaction would take quadratic time.
//
// An Index is a list of immutable sorted runs. Each run is more than twice as large as all newer runs
// were when they were merged, so a search visits a logarithmic number of runs. Runs stay in memory while
// the node's Space has room, and go to temporary files otherwise.
//
// Every write keeps its Position in the transaction, and no write replaces another. A statement can
// therefore read the state at an earlier position, and a rollback to a savepoint only lowers the
// position up to which a run is valid.
//
// # Format
//
// A run is a sequence of blocks of about 4 KiB, sorted by key and then by descending position. Only
// the process that wrote a run reads it. All integers are little-endian.
//
//	entry   position u64, key length u32, key, value
//	block   entries, then the offset of each entry and of their end as u32, then their count as u32
//
// The first key and the checksum of each block stay in memory.
//
// # Concurrency
//
// One goroutine at a time uses an Index. A View is immutable, and any goroutine may read it until the
// Index is truncated below the View's position.
package writeindex
