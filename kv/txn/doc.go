// Package txn coordinates transactions. It buffers a transaction's writes, routes rows to shards
// and shards to replication groups, commits in one or two phases, and decides which rows a
// statement may see. It is the only package that knows both where data is placed (meta/cluster)
// and how data is changed (kv/replication/replica). docs/commit-protocol.md describes the commit protocol, and
// ARCHITECTURE.md defines the terms slice, shard, part and segment.
//
// Work that is more than one transaction is in internal packages, most of which a caller reaches through
// the fields of DB. This package gives them the transactions and locks that they need.
//
//	fill        loads and restores, which write drafts            load.go, fill.go
//	indexbuild  the passes and transactions of an index build     index_build.go
//	check       compares a table with its indexes                 check.go
//	leadertask  orders to the leaders: drop, pack, compact        upkeep.go
//	cleanup     removes old versions, shards and old slices       upkeep.go, expire.go
//
// # The parts of a Txn
//
// [Txn] itself begins statements, scans, writes, locks tables, and ends. Callers name the part that has
// the rest, as in t.Snapshot.ReadTS.
//
//   - [Snapshot] says what a statement sees (snapshot.go, export.go, hold.go, since.go).
//   - [RowLocks] keeps track of row locks (lock.go, lock_order.go, keylock_share.go).
//   - [Committer] runs the commit protocol (commit.go, publish.go, validate.go).
//   - [Loans] lends the transaction to another node (loan.go, loan_codec.go).
//
// # In a cluster
//
// Every node has one DB, which coordinates the transactions of that node's clients. It calls the
// leader of each group through package route, and asks the manager to create shards. Options.Peers
// connects it to the other nodes. A node that is not in a cluster leads every group itself, so its
// DB skips the network calls described here. When a second node joins, the first calls DB.Share,
// which turns those calls on.
//
// A node that reads the groups that it leads for a coordinator is called a site (remotescan). The
// coordinator sends the read timestamp and the transaction's uncommitted writes. The site scans
// them through a Visit, which can do nothing else. AtSites lets the executor run
// parts of a plan in the same way.
//
// Each timestamp comes with a revision of the metadata. A statement waits until this node's copies
// of the shards, the catalog and the table locks have reached that revision. It therefore sees all
// DDL that any node has acknowledged.
//
// A query may read the followers on its own node instead (query.go).
//
// A provisional statement begins without a timestamp, and checks afterwards that its metadata and its
// leader were current (provisional.go). A node may forward any statement to that leader (forward.go), and
// lend it an open transaction for that (loan.go).
//
// # Routing a row
//
//	row ──▶ (slice, partition) ──▶ shard with the highest ──▶ group
//	        from the time column   overflow number            chosen by meta/cluster
//	        and a hash of columns                             when the shard is created
//
// Shards are created on demand. When a shard reaches the table's row limit, it is closed and a
// shard with the next overflow number (ShardID.Sequence) takes the new rows. Rows whose time is
// NULL go to the shard of schema.NullPartition. A table without unique keys may have several open
// shards in a slice (shards_senders.go). If the table has no partition columns, each
// transaction picks one partition and puts all its rows there.
//
// # Checking primary keys
//
// Each primary key has one uniqueness shard, called its home in the code. That shard holds either
// the row or a forwarding entry (a stub) that names the row's shard. One lookup in one group
// therefore tells whether the key is free.
//
//	primary key                            uniqueness shard
//	includes the time column and the       the first open shard of the row's slice and partition
//	partition columns, or the table has
//	no time column
//	any other                              partition IndexPartition + hash(key) % 8, in the slice
//	                                       of the key's time, or of instant 0 if it has no time
//
// A row is stored outside its uniqueness shard when that shard is full or does not take rows.
// The insert then makes two writes in one transaction: the forwarding entry, which must not exist
// yet, and the row, which needs no check. The rows of closed shards have no forwarding entries, so
// a key is also looked up in those whose bounds admit it (closed.go).
//
// # Index entries
//
// Package indexkey describes the format of index entries, and which shard stores each.
//
// The transaction that writes a row also writes its index entries, and unique entries are checked
// like primary keys. An index therefore agrees with its table at every timestamp.
//
// # Inverted indexes
//
// An inverted (gin) index has one entry for each distinct term of a row: the index ID, the term as a
// bigint, and the row key. The entries are stored in the row's shard. Options.Terms computes the terms.
// An update in place writes only the terms that it adds or removes, and does not even compute them
// if the indexed values keep their bytes. A scan intersects and unites the entries of its terms, shard
// by shard, in the order of the row keys.
//
// # Building an index
//
// BuildIndex has package indexbuild commit the entries of the committed rows while the table is locked.
// The transaction itself writes the entries of its own rows.
//
// # Building an index concurrently
//
// CREATE INDEX CONCURRENTLY first adds an empty index in the state schema.IndexBuilding. Readers
// ignore such an index. Writers write the entry of every row that they write, even if the indexed
// values do not change.
//
// CompleteIndex then makes passes over the table. Each pass reads a snapshot, finds the rows that
// have no entry, locks them one batch at a time, and writes their entries. It skips rows that have
// changed since the snapshot and rows that another transaction has locked. After the pass, when it
// holds no row locks, it waits for the first locked row. The index is complete when a pass finds
// nothing missing.
//
// The first pass of an index that is not unique writes all entries without looking for them, and the
// later ones consider only the rows that it has found locked.
//
// A unique index needs at least two passes. Two rows can have the same value while one of them has
// no entry yet, and deleting that row removes the other row's entry. The next pass writes the entry
// again, or finds both rows and fails. Passes store no state, so a build can resume after a crash.
//
// # Buffered writes
//
// A transaction has one write buffer for each group (package writebuf). Large buffers are staged in
// the group's Raft log, where they stay invisible until the commit. A savepoint records the length of
// each buffer. So does the start of a statement, because it sees only what was written before.
//
// # Reading
//
// Package read defines what a scan asks for and returns. Packages localscan, colscan and remotescan
// do the reading. They cannot see a Txn, only the narrow view of it in statement.go. Every read begins
// in scan.go, which records it for validation and decides whether the statement must restart.
//
// # Locks
//
// With Locking.Early, a write locks its keys before it checks them: the rows that it changes, and
// its primary and unique keys in their uniqueness shards. If a row has changed since the statement
// began, the statement has hit a write conflict (it is "outdated"). From then on it only locks what
// it would have written. The caller then calls Restart and runs the statement again.
//
// In a cluster, the locks of a batch take one round trip if none has to wait (lock_gather.go), and bring
// the columns that the statement is going to fetch (ExpectFetch).
//
// Commit validates every write again. A lock that was skipped (ErrTooManyLocks, large loads) can
// therefore cause a conflict at commit, but not a lost update. A caller that depends on the locks
// themselves checks Unlocked.
//
// Tables are locked in PostgreSQL's modes (package tablelock). Locking rows takes RowShare, writing them
// RowExclusive, and changing the descriptor a mode that AllowsChange. If another transaction has held such a mode
// since a statement began, the statement's first write also counts as a conflict, because its plan
// may be for an older definition of the table.
//
// Modes up to RowExclusive do not conflict with each other, so they stay in this node's memory. For
// a stronger mode, a transaction in a cluster stores a claim in etcd (claim.go). Every coordinator
// takes the lock in its own lock table on behalf of the claim, and the transaction has the lock
// once all live coordinators have done so.
//
// Row locks end with the term of their group's leader, and the transaction then fails with ErrLost.
// Advisory locks are row locks in the system group, so they end when the manager changes.
//
// # Parts
//
// A part stores rows of one shard column by column. If a table has no primary key, an Insert of at
// least Options.packRows rows into one shard is encoded as a part, sorted by the table's order_by
// columns. Such rows need no uniqueness check, so the leader never decodes them. Smaller inserts,
// updates and deletes are stored as row versions, which override the rows of parts. A scan reads
// first the rows of parts that have no version, then the versions.
//
// The sealer (package seal) repacks the parts and versions of idle shards in the background. Only
// it packs rows with a primary key. In a shard that is never idle, the garbage collector removes
// each part whose rows have all been updated or deleted, unless those rows are stored in a segment.
//
// # Segments
//
// The sealer also copies idle shards into segments (package segment). It then replaces their parts
// with sealed parts, which only point into the segment.
//
// Package colscan says when a scan reads a segment, and how it learns of later changes.
//
// # Garbage collection
//
// Package cleanup removes the versions that no open transaction can see (readers.go). A transaction
// holds the timestamp at which it reads, and that of its first write. An idle one that has written, or is
// REPEATABLE READ, therefore retains every version replaced since it began. In a cluster, each DB
// reports its oldest pinned timestamp to the manager and collects only below the minimum of all
// reports, the safepoint. An open transaction on one node therefore retains versions on all nodes.
//
// Tables with a gc_ttl retain more versions, for transactions that read the past (ReadAt). Each
// group knows below which timestamp it has discarded versions, so such a read is either exact or
// fails with a *read.PastError. A catalog change that commits together with rows takes effect at the
// rows' commit timestamp (Options.Settle), so that no reader sees one without the other.
//
// # Serializable transactions, shared snapshots and XIDs
//
// A Serializable transaction records its reads (package readset), and Commit validates them at the commit
// timestamp. Every method that tells its caller something about rows must record that,
// unless the rows come from an earlier scan. export.go lets other transactions read a transaction's
// snapshot. xid.go has the transaction IDs that SQL shows.
//
// # Changes since a timestamp
//
// ChangedSince returns the time ranges in which a table may differ from an earlier snapshot, without
// reading rows. It passes the read barrier of each group and asks the leader (replica.Group.Changes).
// The leaders know the times from hints, which every write adds to its write set (since_write.go). An
// update or a delete needs the row's old time for that. If neither the primary key nor the caller
// supplies it, the whole slice counts as changed.
//
// # Invariants
//
//   - X1: a shard is created in meta/cluster, then announced to the timestamp oracle, then opened
//     in its group, and only then written. A reader therefore knows every shard that has rows at
//     its timestamp (I11 in doc_commit.go).
//   - X2: a statement sees exactly what was committed at its read timestamp and what earlier
//     statements of its transaction wrote. It does not see its own writes.
//   - X3: a transaction commits in all its groups or in none. Commit reports failure only when the
//     failure is certain, and ErrUnknown otherwise.
//   - X4: in every committed state, a primary key belongs to at most one row across all slices,
//     partitions and overflow shards.
//   - X5: a transaction holds at most StageBytes plus 2 + StageCalls chunks in memory for each
//     group, and at most MaxBytes in memory and logs together. Sorted writes, and staged chunks
//     that scans read back, are limited separately, to fractions of the cache size.
//   - X6: no transaction writes a table while it is being dropped or truncated, because both need
//     the table lock. Earlier commits are resolved first. A statement that began earlier scans all
//     of the table or fails with ErrTableGone. Only slices older than the table's retention can
//     disappear during a scan (package cleanup). A rewrite keeps the former storage for older
//     snapshots (package cleanup).
//   - X7: at every timestamp from schema.Index.Since on, an index has one entry for each row of its
//     table, or for each term of each row if it is inverted, and no other entries.
//
// # Concurrency
//
// A DB is safe for concurrent use. A Txn is used by one goroutine at a time. The Readers of its
// scans may run concurrently with it, each on one goroutine, because they see only immutable data.
//
// Each chunk being staged has a goroutine, which Commit and Rollback wait for. DB.Close waits for
// the DB's background goroutines.
//
// # Why a concurrent index build makes passes
//
// A crash would lose a side log of concurrent changes, and checkpoints would only save some
// lookups. A failed build drops its index, because an invalid one as in PostgreSQL slows every
// writer until someone notices it. The price is the passes and two changes of the
// descriptor, each of which makes new writers wait briefly. Even NOWAIT and SKIP LOCKED wait for
// the build's short row locks.
//
// # Packages in this folder
//
// The code in this folder may touch several groups in one transaction.
//
//   - tablelock: a node's table locks, in PostgreSQL's eight modes.
//   - internal/txnerr: the errors that kv/txn shares with the packages below it.
//   - internal/writebuf: holds a transaction's uncommitted writes, and shows them to its scans on
//     any node.
//   - internal/localscan: prunes shards, chooses a source, and reads versions and indexes on this
//     node.
//   - internal/remotescan: reads from other nodes, and serves their reads.
//   - internal/lookahead: predicts which tables will need shards next, so that one write of the
//     metadata creates them all.
//   - internal/readset: records the reads of a serializable transaction, and validates them at
//     commit.
//   - cleanup: decides what to remove: old versions, unused index entries, empty or dropped shards,
//     and expired slices.
package txn
