// Package replica runs replication groups. Each group has a Raft log, and a state machine that
// applies the log to the node's data store. The group's leader also commits transactions: it locks
// keys, validates writes, takes commit timestamps and records outcomes. This is the only package
// that drives etcd's Raft library. docs/commit-protocol.md describes the protocol and explains why
// it is correct.
//
// # The parts of a group
//
//	Group       the replica's published state: shards, members and read barriers
//	Committer   commits in one or two phases, and sweeps up abandoned transactions
//	Locks       row locks that are taken before a commit
//	Mover       the steps of moves and merges
//	Feed        change records
//	driver      runs Raft: its log, messages and snapshots
//	machine     the replicated state, which the applier writes
//	leader      what the leader knows beyond that, for one term
//
// # The path of a commit
//
//	caller      Commit locks and validates, then marks the transaction as deciding
//	   ▼
//	committer   takes timestamps for all waiting transactions and packs    one per group
//	   ▼        them into one log entry
//	worker      runs Raft for its groups and writes their logs as one      GOMAXPROCS/2
//	   ▼        batch
//	syncer      writes and syncs the log, and tells Raft                   one per worker
//	   ▼
//	worker      learns from Raft that the entry is committed
//	   ▼
//	applier     writes the versions, the outcome and the applied index     one per group
//	            as one batch; then, in one critical section, publishes
//	            the new state, releases the locks and answers the caller
//
// Waking a goroutine takes as long as some of these steps. A goroutine therefore runs the next step
// itself if that step is short and the goroutine that normally runs it is idle. On a single node
// without other load, the caller runs all steps of a small commit.
//
// A transaction can take row locks earlier, with Lock; its commit request then takes them over.
// Locks exist only in the leader's memory and are lost when its term ends.
//
// Each Host has two more goroutines. The clock ticks the groups and schedules flushes. The sweeper
// finishes transactions that their coordinators have abandoned.
//
// # Data store format
//
// Package keys defines the key layout. A group uses these kinds of keys:
//
//	kind   key after the kind          value
//	0x01                               applied Raft index u64 LE, its term u64 LE
//	0x02                               members, encoded like 'c' below with replica ID 0
//	0x03                               the timestamp oracle's bound, u64 LE
//	0x04                               floors of one-phase and two-phase outcome records,
//	                                   2 × u64 LE
//	0x05, 0x06                         how far garbage is collected (package rowstore)
//	0x07                               present if all replicas store their rows in the same format
//	0x08   number u32 BE               a piece of a rewrite whose last piece has not arrived
//	0x09   move ID u64 BE              a move: phase u8, received pages and count as uvarints, shards
//	0x0a                               the highest ID of a move that has begun or ended, u64 LE
//	0x0b   transaction                 a PREP that is partly resolved: commit timestamp u64 LE, next
//	                                   chunk u32 LE
//	0x0c                               change records: the timestamp up to which they are deleted,
//	                                   the newest one, and the bytes of all so far, 3 × u64 LE
//	0x0d   transaction │ shard         what a scheduled commit has not published yet: the fields of
//	                                   withheldChange, 8 × u64 LE (from cluster level 14)
//	0x10   shard │ row key │ version   row version (package mvcc)
//	0x20   shard │ row ID              part: rows stored by column (package mvcc)
//	'f'    commit timestamp u64 BE │   a piece of a change record (package feed), after the bytes of
//	       mvcc.RecordKey              all earlier pieces as u64 LE
//	'p'    transaction │ chunk         staged write set
//	'q'    transaction                 prepare record (PREP), encoded like the prepare command
//	'r'    shard                       the record of a journal (package directory)
//	's'    shard                       shard state (see shardSize)
//	'x'    transaction                 outcome of a two-phase commit: 'C' or 'A', commit
//	                                   timestamp, time of the decision, participants (none except at the anchor)
//	'y'    Raft index u64 BE           outcomes of that entry's one-phase commits: uvarint count,
//	                                   then for each: transaction 16, commit timestamp u64 LE
//
// # Log entries
//
// Package raftlog stores the logs.
//
// The data of a log entry is a header (see headerSize) and one command. A bare number such as 16 is
// a length in bytes.
//
//	1 commit         uvarint count, then for each: transaction 16, commit timestamp u64,
//	                 chunks u32, write set (uvarint length before it)
//	2 stage          transaction 16, chunk u32, write set
//	3 prepare        transaction 16, read and attempt timestamp u64, anchor uvarint, participants
//	                 (uvarint count, uvarints), tables (count, pairs of id and version), chunks
//	                 u32, write set (length before it); then the byte 1 if the commit is scheduled
//	                 (from cluster level 14)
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
//	15 fenced rewrite  as 13, but the joined pieces begin with the revision that opened the shard, u64,
//	                 and the parts' commit timestamp replaces the newest commit (from cluster level 3)
//	16 move          step u8, move ID u64, and the step's arguments (from cluster level 8):
//	                 0 begin: the record of kind 0x09; 1 receive: page number u64, Page.Pairs; 2 close;
//	                 3 install: pages, a new timestamp, and the source's horizons of the group and the
//	                 storage, 4 × u64, then each shard's state (length before it; empty: not open);
//	                 4 activate; 5 keep and 6 discard: horizon u64
//	17 checkpoint    shard 16, cut and horizon 2 × u64, From and To (lengths before them), and Versions of
//	                 a directory.Checkpoint (from cluster level 11)
//	18 rebuild       nothing (from cluster level 11)
//	19 forget        storage u32, timestamp u64 (from cluster level 12)
//	20 resolve step  transaction 16, and its new record of kind 0x0b (from cluster level 12)
//	21 trim feed     timestamp u64 (from cluster level 12)
//	22 resolve and   as 5; a commit leaves an outcome record (from cluster level 13)
//	   record
//	23 predecessors  a list from directory.Journal.NamePredecessors (from cluster level 13)
//	24 pack indexes  in pieces as 13. Together: uvarint count of lists, for each: shard 16, newest commit u64,
//	                 index u32, whether it replaces the entries u8, the bytes by which the shard grows as
//	                 uvarint, then the pages and the entries that stay, each as a uvarint count of keys and
//	                 values (lengths before them; from cluster level 14)
//
// # Recovery
//
// The data store has no write-ahead log, because the Raft log serves as one. After a crash the data
// store contains a prefix of the applied batches. Each group's applied index therefore says exactly
// what the store holds, and the later entries are applied again.
//
// A log is truncated only up to an index that is both applied and flushed. To allow truncation, the
// data store is flushed when the logs grow too long or nothing has been written for a while.
// An idle host also shortens the logs that no replica needs, and shrinks their files (reclaim.go).
//
// # Replication
//
// A Transport carries Raft messages to other nodes. Package rpc has the real one, and package sim
// has a simulated one that injects faults. Change adds and removes replicas by joint consensus.
// A leader sends no append just to pass on the commit index (notices.go), so a follower of an idle
// group applies an entry up to one heartbeat later.
//
// A replica that is new, or too far behind for the log, receives a snapshot. A snapshot is the
// group's key range in the data store, and it replaces the replica's range atomically:
//
//	receiver    writes the incoming keys and values to files               one per snapshot
//	worker      offers the snapshot to Raft, and holds back Raft's later writes
//	applier     records it in the log store, ingests the files and loads the state
//	worker      restarts the log after the snapshot, and writes what it held back
//
// Each group has its own leader, which package balancer moves between nodes.
//
// # Rewriting cold rows
//
// Rows are first stored as versions or parts. When a shard becomes idle, package seal repacks its
// rows and moves them into segments. It does so on the leader, through the type Local, which writes
// log entries called rewrites. A rewrite carries the finished bytes and the key ranges that they
// replace, so followers end up with the same data without knowing about tables or transactions.
//
// A rewrite names the newest commit of each shard that it rewrites. If a newer commit has been
// applied in the meantime, every replica skips the rewrite. Only one rewrite entry is in flight at
// a time, so that commits do not queue behind many of them.
//
// A shard that is being written never meets that condition. Its older rows are rewritten behind a
// Fence instead: the leader proposes the entry only if no transaction has written the range since
// before it read the rows, and holds back writers of the range until the entry is applied. By I4 the
// entry takes no effect in another term, where the fence no longer exists.
//
// A rewrite raises the horizon above the IDs of the rows that it packs. The leader refuses a part with
// lower row IDs, so a request that arrives after its coordinator has given up cannot overlap them.
//
// A group with a single replica writes the same data directly, bypassing the log, and may lose the
// rewrite in a crash. It flushes before it adds a replica, and the new replica starts from a
// snapshot.
//
// # Shards in memory
//
// A group has the states of all its shards in memory, in pages of up to 96 (shardset.go). A shard in
// use takes about 500 bytes. When those of a node exceed 1/16 of its cache, idle pages are folded to 2
// to 15 bytes for each shard (fold.go). Reads decode a folded page, and a write unfolds it. The cache
// shrinks by the size of both forms.
//
// The states could be loaded from the data store instead. But the store runs ahead of the published
// state, and each lookup under the group's mutex could then block or fail.
//
// # Change logs
//
// Group.Changes tells which times of a table may have changed since a timestamp. Each shard's newest
// commit timestamp is stored, and it bounds the answer to whole shards. To be more precise, every
// replica logs the time hints of the write sets that it applies (changelog.go). A log has at most 32
// entries, and older commits share an entry. Logs exist only in memory, so after a restart or a
// snapshot all earlier commits count for their whole shard. So does a write without a hint.
//
// # Garbage collection
//
// Each replica removes old versions by itself, without a log entry (package rowstore). Replicas therefore
// differ below their horizons, where no one reads. Followers learn their horizons from the leader's collect
// command: once they reach it in the log, they have applied every commit below them. The command also has
// the horizons of tables that retain history, so that the next leader still has that history.
//
// # Invariants
//
// The code cites the invariants I1 to I15 of kv/txn/doc_commit.go. rowstore ingests the files of
// I2. For I8, a lock taken by Lock belongs to the transaction until a request takes it over.
//
// # Concurrency
//
// Host and Group are safe for concurrent use. Only a group's worker touches its Raft node and log,
// and only its applier writes its state. One mutex per group guards the published state and the
// leader's memory. No goroutine blocks while it holds that mutex, or holds the mutexes of two groups.
//
// # Limits
//
// Apart from the reads of follower.go, a Group serves requests only on its leader, and does not forward them; package route finds the
// leader. Locks that no prepare record covers are lost with the leader's term, even in an orderly
// transfer. A commit that depends on such locks lists them in DecideRequest.Held.
//
// This package cannot tell whether a coordinator is alive. It learns that from the hooks in Options
// and from the Guard interface, which package liveness provides. Locks have no timeout, so a silent
// coordinator keeps its locks until it is declared dead. A Host sees only the waits in the groups
// that it leads, and asks Options.Deadlock about cycles across nodes.
//
// # Why corruption stays on one replica
//
// A corrupt block on one node must not stall its groups or keep new replicas from catching up. When
// the leader replaces rows with their columnar form, a follower that cannot read its own copy
// deletes the whole key range and stores the replacement. A leader that finds corruption while it
// sends a snapshot transfers its leadership, so that a healthy replica sends it instead. A failed
// snapshot is retried only after a pause, so that failures cannot exhaust a node. Single blocks are
// not repaired from other replicas; package heal has the whole replica rebuilt.
//
// # Why time hints are kept only in memory
//
// A shard's newest commit timestamp is enough never to miss a change. But a slice may be a week
// wide, and a continuous aggregate would always find the current one stale. Replicas cannot read
// the times from the rows, because they know neither a table's columns nor a deleted row's time.
// Storing the hints would add a write to every commit.
package replica
