// Package cluster records the nodes, the replication groups, and the group that holds each shard.
// On the node that is the cluster manager, it also places new shards. Readers use an immutable
// in-memory View, which a watch on the metadata store replaces after each change.
//
// # Keys
//
//	/cluster              cluster ID
//	/cluster/five-replicas  present while data groups should have five replicas
//	/cluster/repair/<node>  present while an operator wants the node's replicas rebuilt at once
//	/cluster/rescue/<gid>   an unfinished rescue of the group (encodeRescue)
//	/n/<node>             name, boot epoch, addresses, …
//	/g/<gid>              state, replicas
//	/gs/<gid>             leader, term, progress of the replicas
//	/gs/<gid>/<page>      row and byte counts of up to 1024 tables (of shards, from earlier releases)
//	/s/<table>/<run>      the shards of one slice group of a table
//	/s/<table>/<run>.<n>  further shards of the same slice group, n = 1, 2, …
//	/s/<table>/merged:<start>  a merged range, and which of its slices exist or have expired (MergedRange.encode)
//	/s/<table>/closed:<start>.<partition>  the closed shards of a slice (encodeKeyBounds)
//	/shards-created       empty; its revision is that of the last creation of shards
//	/created/<table>      when the slices of a hypertable were created; views do not hold it
//	/moves/<id>           shards that are moving to another group (encodeMove)
//	/moves-merge/<id>     shards that are being merged (encodeMerge)
//	/moves-begun          empty; its revision is that of the last new move or merge
//	/moves-switched       empty; its revision is that of the last switch of a move or merge, or closing
//	/moves-off            present while the manager starts no moves by itself
//
// Numbers in keys are decimal, and values are records in the encoding of meta/schema.
//
// A slice group, called a run in the code, is 96 consecutive slices counted from the table's origin:
// one day of 15-minute slices. Four runs have names instead of numbers: "-inf" and "inf" for the
// infinite timestamps, "null" for rows without a time, and "key" for a table without a time column.
//
// One key holds up to chunkShards shards of a run, because etcd lists few large values much faster
// than many small ones. Listing 300,000 shards took 30 ms from 3,000 keys and 7.5 s from one key
// for each shard.
//
// For the same reason, neighbouring runs with few shards share a key once a table has 128 shards. A
// key is responsible for all runs from its own number up to the next key's. It is split when it has
// grown too large or one of its runs has become dense (sparse.go).
//
// # The record of a run, version 1
//
//	uvarint  number of shards, ≥ 1
//	for each shard, in the order of ShardID.Compare:
//	  svarint  start minus the previous shard's start (0 for the first shard's predecessor), in µs
//	  uvarint  end minus start, in µs
//	  uvarint  partition and tier (ShardID.PackedPartition)
//	  uvarint  overflow number (sequence)
//	  uvarint  group
//	  byte     state
//
// # The record of a run, version 2
//
// Slices that differ only in their times are stored once (stretch.go). The
// record lists the first slice of each such stretch as version 1 does. Two uvarints follow for each
// stretch: the low and the high half of a bitmap, whose bit i stands for the slice i widths later.
// A view has this form whatever the record's version, and takes about 220 bytes for a slice group.
//
// # The record of creation times, version 1
//
//	for each range of slices that share their times, in order and in µs:
//	  svarint  start of the first slice minus that of the previous range
//	  svarint  earliest creation minus that of the previous range
//	  svarint  latest creation minus the earliest
//
// # Placement
//
// All slices of one run and partition share a group. The choice is stored and does not change when
// groups are added or removed. Sparse runs that share a key are placed as one run, so that a scan
// reads them as one range of the store.
//
// While one node leads all groups, rendezvous hashing of (table, run, partition, overflow number)
// picks the group. The partitions of a run are spread evenly over the groups, and an overflow shard
// avoids the group of the full shard before it. In a larger cluster a new run goes to the node that
// leads the fewest runs of its table, and an overflow shard to a group with another leader
// (spread.go).
//
// Three exceptions let small transactions commit in one phase. First, a table with neither a time
// column nor partition columns stays in one group, its home. On a single node all such tables have
// the same home. In a cluster, tables share a home if foreign keys connect them. Second, when a
// table with one partition starts a new run, the run is placed in a group that the writing
// transaction has already written to. Third, on a single node such a run otherwise goes to the home
// of the regular tables if it contains the current time.
//
// # Invariants
//
//   - I1: a shard changes its group only by a recorded move. Its state only goes forward: pre, open,
//     full, dropping, expired.
//   - I2: a shard is created only while its table's descriptor exists and has the layout that the
//     shard follows. No shard therefore outlives DROP TABLE, and no table mixes two layouts.
//   - I3: a write succeeds only while this node is the cluster manager, with three exceptions. A
//     group's leader writes the group's status, guarded by its Raft term. Each node records its
//     own start. And any node carries out an operator's requests.
//   - I4: when a method that writes returns, the view shows the write.
//   - I5: a node's boot epoch grows with each Open and is never reused.
//   - I6: the time ranges of a table's row shards are equal or disjoint.
//
// # Concurrency
//
// A Cluster is safe for concurrent use; it creates shards one call at a time. A View and the values
// that it returns never change. A new View copies only the changed runs and, for each changed table,
// one pointer per run.
package cluster
