// Package store wraps Pebble and is the only package that imports it. A node has one store, which
// holds the state of all groups (package keys). Keys are ordered by their prefixes, and then by
// version, newest first. The store has no write-ahead log: a crash keeps a prefix of the applied
// batches, and the Raft log has the rest.
//
// # Invariants
//
//   - S1: every key and bound passed to the store ends with one of the suffixes that package
//     keys defines. Pebble panics otherwise.
//   - S2: a batch is applied atomically, even across a crash. If a batch of the store survives a
//     crash, so do all batches applied before it.
//   - S3: everything that an iterator with IterOptions.OnlyReadGuaranteedDurable sees survives a
//     crash.
//   - S4: after a failed write to the manifest, or a failed background write, the store
//     accepts no more writes. It calls OnFatal once, and every later Apply returns the error. A
//     failed fsync is never retried. A disk operation that takes more than 30 s counts as failed.
//     The process may go on after OnFatal; see Options.Park.
//   - S5: corruption in the store fails only the reads that need the corrupt bytes, and Damage
//     describes such an error.
//
// # Concurrency
//
// A Store is safe for concurrent use. A Batch or an Iterator is used by one goroutine at a time.
// Close all iterators and snapshots before the Store, or Close fails.
package store
