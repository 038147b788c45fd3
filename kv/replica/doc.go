// Package replica runs replication groups: a Raft log per group, the state that its
// entries build in the node's data store, and, on the group's leader, what commits
// transactions: locks, checks, timestamps, decisions. It is the door to etcd's raft.
//
// # From a commit to the disk and back
//
//	caller      Commit: locks, validates, marks the transaction as deciding
//	   │
//	committer   takes timestamps for all that wait, packs them into one entry     per group
//	   ▼
//	worker      lets raft run in all groups that have something, writes their     GOMAXPROCS/2
//	   │        logs as one batch
//	syncer      waits for the fsync, brings raft the answers                      per worker
//	   ▼
//	worker      raft says that the entry is committed
//	   ▼
//	applier     versions, record and applied index as one batch of the data       per group
//	            store; then, in one critical section, publishes the state,
//	            frees the locks and answers the caller
//
// Each of them does the next one's work too, if that one rests and the work is short: on a node without
// others a commit that is alone goes from the caller to the syncer and back. Waking a
// goroutine takes as long as some of these steps.
//
// Lock gives transactions locks before that, which their requests take over. They are
// in the leader's memory and end with its term.
//
// Besides, per Host: a clock that ticks the groups and looks after flushes, and a
// sweeper that clears up after coordinators.
//
// # Data store
//
// Kinds of keys of package keys, and those that are known here only:
//
//	kind   key after the kind              value
//	0x01                                   applied raft index u64 LE, its term u64 LE
//	0x02                                   members: as 'c' below, replica id 0
//	0x03                                   the oracle's bound, u64 LE
//	0x04                                   floors of one- and two-phase records, 2 × u64 LE
//	0x05                                   horizon, and below what nothing is left to collect,
//	                                       2 × u64 LE; of this replica alone
//	0x06   storage u32 BE                  below which timestamp reads of it may miss versions,
//	                                       u64 LE; of this replica alone
//	0x07                                   all replicas have their rows in one form
//	0x08   number u32 BE                   piece of a rewrite that waits for its last one
//	0x10   shard │ row key │ version       row version (package mvcc)
//	0x20   shard │ row id                  part: rows in columns (package mvcc)
//	'p'    transaction │ chunk             staged write set
//	'q'    transaction                     PREP: as the command prepare
//	's'    shard                           shard state (shardSize draws it)
//	'x'    transaction                     record of two phases: 'C' or 'A', commit timestamp,
//	                                       time of the decision, participants
//	'y'    raft index u64 BE               records of one phase of that entry: uvarint count, then
//	                                       transaction 16, commit timestamp u64 LE of each
//
// # Log store
//
// All groups share one store with a write-ahead log; keys begin with the group,
// u32 BE. Integers of values are u64 LE.
//
//	'c'                   replica id and first members: uvarint id, then four lists of
//	                      uvarints (voters, learners, outgoing, next learners), auto leave u8
//	'e' │ index u64 BE    entry: term, raft's type u8, data
//	'h'                   hard state: term, vote, commit
//	'i'                   index and term of a snapshot while it is being installed
//	't'                   index and term of the last entry that was dropped
//
// The data of an entry is a header (headerSize draws it) and a command:
//
//	1 commit         uvarint count, then for each: transaction 16, commit timestamp u64,
//	                 chunks u32, write set (uvarint length before it)
//	2 stage          transaction 16, chunk u32, write set
//	3 prepare        transaction 16, read and attempt timestamp u64, anchor uvarint, participants
//	                 (uvarint count, uvarints), tables (count, pairs of id and version), chunks
//	                 u32, write set (length before it)
//	4 decide         transaction 16, 1 = commit u8, timestamp u64
//	5 resolve        the same
//	6 open shards    revision u64, uvarint count, then for each: shard 16, row cap u64
//	7 drop table     table uvarint
//	8 drop records   floors 2 × u64, uvarint count, transactions
//	9 bound          u64
//	10 drop shards   uvarint count, shards of 16 bytes
//	11 collect       horizon u64; if storages keep a history, uvarint count, then for each: storage
//	                 u32, horizon u64
//	12 piece         number u32, up to 1 MiB of a rewrite
//	13 rewrite       pieces before u32, then the last one. Together: uvarint count of shards, for each:
//	                 shard 16, newest commit u64, bounds of the rows (lengths before them; empty: all), uvarint
//	                 count of parts, row key and part of each (lengths before them); then a batch of the
//	                 data store in Pebble's form
//	14 drop index    table and index uvarint
//
// # Recovery
//
// The data store has no log of its own: the raft log is it. Its state after a crash
// is that of a prefix of all applied batches, so each group's applied index tells
// exactly what its data holds, and the entries behind it are applied again. A log is
// truncated only behind an index that is applied and flushed; when the logs grow too
// long, or nothing is written for a while, the data store is flushed for that.
//
// # Several replicas
//
// A Transport brings raft's messages to the replicas on other nodes; package rpc has the real
// one, package sim holds the whole against crashes and bad networks. Change brings replicas in and takes them out, by
// joint consensus. One that is too far behind for the log, or new, gets a snapshot: the
// group's range of the data store as it is, which replaces its own at once:
//
//	receiver    files of the pairs that arrive                 per snapshot
//	worker      offers it to raft, and holds back from then on what raft wants written
//	applier     notes it in the log store, puts the files in place, loads the state
//	worker      begins the log behind it, and writes what it held back
//
// With Options.Beside one node leads all groups: the one that the system group has elected
// has the others elect it too, and who leads one besides hands it over.
//
// # Forms
//
// Rows are written as versions or parts, and get other forms when they rest: package txn packs them, copies
// them into segments and leaves them to these. It does so on the leader, by a Local, whose entries have what
// is to be stored in the place of what: the other replicas need to know neither tables nor transactions,
// and have the same in the end. An entry says as of which commit it gives rows another form. A replica
// that has applied a newer one by then does nothing, as all others do; what comes later has newer rows. One entry at a
// time is on its way, so that commits do not wait behind many.
//
// A replica without others writes the same at once, beside its log, and may lose it in a crash. It
// makes that durable before it lets others in: they begin with a snapshot.
//
// # Rows in memory
//
// The newest versions of rows that small transactions change stay in memory, and so do those of rows that
// somebody looks up: in each group as much as a 256th of the cache. Reads of single rows and the checks of leaders ask there
// first, behind the same barriers and locks as before a look into the data store. What an entry changes of it
// is published with the entry. Loads are not taken in: their timestamp makes what is there of the shard old.
//
// Most new rows need no look for others with their keys: those behind the greatest key of the shard, and behind
// or between the greatest with all but the last bytes of their own (ends). Both are known of shards that
// were empty when the node started.
//
// # Old versions
//
// Apply lists the keys that an entry has superseded. Collect removes, at a horizon that
// its caller knows to be below all reads, what those keys have beneath the version that
// such reads see, and tombstones with it: one seek for each, and no scan of what did not
// change. Shards whose keys did not fit into the list, or whose list a restart has
// lost, are scanned once; their state tells which they are. One with a damaged block is tried again
// after ten minutes. What is collected is no part
// of the log: replicas differ below their horizons, and nobody reads there. A removal
// survives a crash only with the entries before it, so replay never brings back a
// version whose successor is there already. The leader's entry collect tells the others when
// they have applied all that commits below the horizon.
//
// Storages that keep a history have horizons of their own, which the entry names too: whichever
// replica leads next has what they are to keep. Their keys do not go soon, so they leave
// half of the list to others: the shards of those that do not fit are scanned, some times in the
// length of the history. Each replica knows below which timestamp it lacks versions of a storage (Forgot): reads of the past
// look there whether they see all.
//
// The store keeps removed keys until it is compacted, and whoever reads a queue from its
// head would walk over them. Scanners that have to ask for a look: between two entries the
// applier begins to watch the range in mvcc.Gaps, a goroutine sees how far it is empty, and
// the applier cuts the gap before it writes there again.
//
// # Invariants
//
// I3 to I12 are those of replication.md 3.4.
//
//   - I1: the effects of an entry, its applied index included, are one batch of the
//     data store.
//   - I2: except that the versions of large transactions may go before, in parts. They
//     are invisible until the entry is published, since their timestamp is that of a
//     transaction which is deciding or prepared, and applying the entry again writes
//     the same.
//   - I3: a transaction has one record, the first decision in the log, which never
//     changes; a timestamp of a commit is taken after the transaction holds all its
//     locks and is marked as deciding.
//   - I4: an entry takes effect only in the term in which the leader evaluated it.
//   - I5: the state is a function of the log: apply reads no clock, no chance, no map
//     in its order, nothing of the leader's.
//   - I7: no two PREPs share a key that is locked.
//   - I8: locks are freed by the request that took them, or with the PREP they
//     protect; never by the id of a transaction. Only what Lock gave is the
//     transaction's, until a request takes it over.
//   - I10: what reads or was checked below the horizon is refused, from before the first
//     version goes.
//   - I12: while a leader serves, its locks cover all PREPs.
//
// # Concurrency
//
// Host and Group may be used by any number of goroutines. A group's raft and log
// belong to its worker, the writing of its state to its applier. One mutex per group
// guards the published state and the leader's memory; nobody waits while holding it,
// and no two of them are ever held at once.
//
// # Not here yet
//
// Package txn uses the groups of its own node only. A coordinator's heartbeat is missing too:
// a transaction counts as given up when the boot of its node is over, and its locks are freed
// by itself alone. Groups in which a transaction has locks and no writes will have to be
// participants then.
package replica
