// Package wal is a write-ahead log: a sequence of checksummed records in numbered files. It does not
// interpret the records. Package raftlog keeps the Raft logs of a node in it.
//
// Append only queues records. A caller of Sync writes everything that is queued, so one fsync serves
// all concurrent writers, and a writer that is alone waits for no other goroutine.
//
// # Format
//
// Integers are little-endian. The file CONTROL says which files make up the log. It is overwritten
// in place, which is atomic because it is shorter than a disk sector.
//
//	version u32 (1) │ salt u64 │ first file u32 │ last file u32 │ CRC-32C of the preceding bytes u32
//
// A file is named after its number, such as 0000000007.wal, and is a sequence of records:
//
//	file      u32   the number of the file
//	synced    u32   how many bytes of the file were durable before this record was written
//	length    u32   of the payload; the top bit is set if the next record belongs to the same batch
//	checksum  u32   CRC-32C of the payload
//	seal      u64   xxHash of the four fields above, the record's offset u32 and the salt
//	payload
//
// The payload of a file's first record is the length of the previous file's records, u32. A record
// without a payload is a marker, which exists only for its field synced. After the last record come
// zeros, or whatever the file held before it was reused.
//
// # Invariants
//
//   - W1: after a crash the log holds a prefix of the appended batches, which includes every batch
//     that Sync has reported as durable. The disk must write each 512-byte sector atomically.
//   - W2: old content of a reused file is never taken for a record, because it has another file
//     number. The salt is random, so bytes that a client has stored cannot imitate a record either.
//   - W3: only the unsynced end of the last file may be torn. An invalid record is corruption if the
//     next file or a later record says that it was durable, and so is a missing file. Nothing says
//     that of the last sync before a crash, so Close and MarkSynced append a marker.
//   - W4: a file is complete and durable before CONTROL names the next one. Open always starts a new
//     file, so that the remains of a torn write never follow newer records.
//   - W5: a file is reused or deleted only after CONTROL has durably ceased to name it.
//   - W6: a failed write or sync is never retried. The log calls OnFatal once, writes nothing more
//     and reports nothing more as durable. An operation that takes 30 s counts as failed.
package wal
