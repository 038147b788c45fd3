// Package scan is the folder of the readers of stored rows.
//
// The code in this folder may touch stored rows, never Raft or etcd.
//
//   - read: the contract for reading: what a scan asks for, the morsels that it returns, and the
//     interface of its sources.
//   - head: the rows that the segment of a changed shard lacks, in memory, by series and time.
//   - colscan: reads parts and segments.
//   - packedindex: builds the position lists that replace index entries in packed shards, and reads
//     indexes in either form.
//   - readtest: a shard in all its forms, without Raft or etcd, for the tests of this folder.
package scan
