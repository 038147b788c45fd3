// Package txn runs transactions on this node: it buffers what they write, routes
// rows to shards and shards to groups, commits in one phase or two, and scans what
// a statement may see. It is the only package that knows both where things are
// (meta/cluster) and how they are changed (kv/replica).
//
// # From a row to a group
//
//	row ──▶ (slice, partition) ──▶ shard: the last sequence ──▶ group
//	        time column,           made on demand, closed       chosen by meta/cluster
//	        hash of columns        at the table's row cap       when the shard is made
//
// Rows whose time is NULL lie in the shard of schema.NullPartition. Without columns
// to hash, a transaction puts all its rows into one partition of its own choice.
//
// # Homes of keys
//
// Each primary key has a home, a shard where it is judged: there its row or a stub
// stands, and one check in one group tells whether the key is free.
//
//	key names the time and      home
//	the partition's columns
//	both, or a keyed table      sequence 0 of the row's slice and partition
//	otherwise                   partition IndexPartition + hash of the key % 8, at the slice of
//	                            the key's time, or at that of instant 0 if it has none
//
// A row that does not lie at home, because sequence 0 is full or the home is no
// place for rows, has a stub there that names its shard, written in the same
// transaction. An insert is then: stub or row at home, which must be absent, and a
// row elsewhere without a check.
//
// # Entries of indexes
//
// An entry is a key of keys.KindIndex: the index's id, u32 BE, then its keys as
// keys.AppendIndexed says. Keys that need not be the row's alone (the index is not
// unique, or one of them is NULL) are followed by the row key.
//
//	index                                             where its entries are
//	not unique                                        in the row's shard
//	unique, names the time and the partition's        sequence 0 of the row's slice and
//	columns                                           partition
//	unique otherwise                                  partition IndexPartition + hash of the
//	                                                  keys % 8, as homes of keys
//
//	offset  bytes   value of an entry
//	0       1       1: the row is in this shard, a uvarint follows: the bytes of the
//	                row key at the entry's end; 2: the row's locator follows
//
// Entries are written in the transaction that writes the row, and those that must be
// the row's alone are checked as primary keys are. What an index holds at a timestamp
// is therefore what the rows hold at it.
//
// # Indexes beside writers
//
// An index may come into the descriptor without entries (schema.IndexBuilding). From then on who writes
// a row writes its entry, also if the keys stay, and nobody reads the index. CompleteIndex goes over
// the rows at a snapshot and looks for their entries. Rows without one it locks, a morsel at a time, and makes
// the entries; it leaves out those that have changed since, and those that others have locked, for the first of which it waits
// behind the pass, when it holds no row. It repeats that until a pass finds nothing missing: then no later commit can take an entry from its row.
//
// Before, one can: two rows may have the key of a unique index while one of them has no entry yet, and who
// removes that one removes the other's entry. The next pass makes it again, or finds both rows. Nothing
// is remembered between passes, so after a crash the next one goes on where the last has ended.
//
// # What a transaction holds
//
// Its writes, in the order of their making, are one list of pieces per group; a
// piece is a mvcc.WriteSet of at most 1 MiB, or of one longer row. When the pieces of a group that lie in
// memory exceed Options.StageBytes, the oldest are staged in the group's log, a few
// at a time. A savepoint is a length of each list, and so is what a statement sees
// of the transaction itself: the pieces before its beginning, laid over the scan. When scans have
// walked through them a few times they are sorted (sortedWrites), as far as a sixteenth of the
// cache's size has room for those of all transactions.
//
// # Locks
//
// With Locking.Early a write locks its keys before it looks at them: changed rows, and
// the places where primary and unique keys are judged. A row that changed after the
// statement began makes it outdated: from then on it only locks what it would write,
// and whoever runs it calls Restart and lets it begin again. Commit judges all of it
// again, so that a lock too few (ErrTooManyLocks, large loads) costs a conflict at worst; who needs more of it asks Unlocked.
//
// Tables are locked in the modes of PostgreSQL (TableMode): who writes a table or locks rows
// of it has RowExclusive, who changes its descriptor AccessExclusive. A write that finds that
// somebody has had the latter since the statement began makes the statement outdated too:
// its plan may be of another table.
//
// # Parts
//
// Rows that an Insert has for one shard travel and lie in a part, column by column, from
// Options.packRows on, if the table has no primary key: then no key is to be judged, and the
// leader looks at none of the rows. They are sorted first by the columns that the table is
// ordered by. Smaller writes, updates and removals are versions. When a shard has come to rest
// the sealer puts all that is left of both into new parts, as soon as nobody reads below its
// newest commit, and sooner when a load of rows with a primary key has gone on to the next slice (follow).
// In a shard that never rests the collector removes the parts of which every row was
// changed or removed, unless their rows are in a segment. Rows with a primary key come into parts by the sealer alone, and only in sliced
// tables: others are changed all the time. Shards with stubs of rows that lie elsewhere, as those of
// homes and full ones, stay as they were when the first came: in versions, or below them in a segment.
// A scan reads the rows of parts that have no version, and then those that have one.
//
// # Segments
//
// The sealer copies shards that have come to rest into segments (package segment), many
// shards in one. In a table with an order the rows of a shard are sorted by it there, else by
// their row keys. New shards join the segment of their block, and when much of it has changed
// or was dropped the changed ones are copied again; the others stay as they are.
//
// As soon as nobody reads below a shard's newest commit, its parts make place for such as say
// where its rows are in the segment (release), which alone has them from then on. Who reads parts
// finds them there; changes lie over them as over any part. Before such a shard is copied again,
// its rows get parts of their own (unseal). What keeps its versions keeps them beside the segments.
// When it has released a quarter of a table and come to rest, it has the store compact what those rows took before.
// What the sealer writes all replicas get (replica.Local), so that the next leader scans as fast.
//
// A scan reads a shard from its segment where its newest commit is at or
// below the read timestamp, and nothing of the transaction's own lies over it; one with locators
// only where they are row ids, and nothing has changed; one of a part of the primary key finds its
// rows in the parts. What has
// changed since the segment was written (changes) is found once, by comparing the row keys of
// both, and kept until the shard changes again: hidden rows are cut out, added ones follow
// behind the others.
//
// Where a shard's rows were sorted at once, a scan with a Lead searches for its own. What a Morsel
// tells of its rows without reading them (Times, Dictionary, Sorted) spares its reader most work.
//
// # Single rows
//
// A scan of a whole primary key looks its row up when it begins: among the writes of the transaction, in
// the memory of the group (replica.Group.Newest), and in the store last. Rows that may lie in parts are
// scanned as others are.
//
// # Old versions
//
// Transactions hold the timestamp at which they read, and once they have written the one
// at which the first write was checked. The collector removes versions that are older
// than all of these, ten times a second: an idle transaction that has written, or is
// REPEATABLE READ, keeps what was changed since it began. Tables with a history
// keep more, for transactions that read the past (ReadAt): these see all that they have to,
// since each group tells what it has forgotten, or get a *PastError. A change of the metadata
// that commits with rows counts from their timestamp on (Options.Settle), so that nobody reads
// half of it.
//
// # Order
//
// A scan in KeyOrder merges the shards of a table without a time column by row key,
// forward or backward, reading versions only. One in IndexOrder merges the entries of an
// index in the same way and looks their rows up one by one. A merge reads each range of
// keys a few at a time, ever more, so that who stops early has read little. Where the
// first key in which rows differ is the time, it goes from stretch to stretch as below.
//
// A scan in SliceOrder takes the slices of a table forward or backward, in stretches:
// first one slice, then two, four, … at most 16. All times of a stretch lie before
// all of the next, whichever shards, groups and segments they are in; the rows
// without a time are a stretch of their own at either end.
//
// # Invariants
//
//   - X1: nobody reads a shard that has rows before its creation is announced: shards
//     are created (meta/cluster), announced to the oracle, opened in their group and
//     then written (I11 of the replication design).
//   - X2: a statement sees what was committed at its read timestamp and what earlier
//     statements of its transaction wrote, nothing else. In particular not its own
//     writes.
//   - X3: a transaction commits in all its groups or in none; Commit reports failure
//     only when it is certain, else ErrUnknown.
//   - X4: between two commits, a primary key belongs to at most one row, whatever
//     sequence, partition or slice.
//   - X7: at every timestamp from schema.Index.Since on, an index has an entry for each
//     row of its table and no other.
//   - X5: memory: a transaction holds at most StageBytes + 2 + StageCalls pieces per
//     group, and in all at most MaxBytes in memory and logs together; sorted writes, and the pieces that
//     scans read back, come on top, within parts of the cache's size.
//   - X6: a table that is being dropped or emptied has no transaction that writes it:
//     both hold the table's lock, shared or alone. What was committed before is carried
//     out before, and a statement that began before scans all of it or ErrTableGone.
//     Only slices older than the table's retention go from under its scans (Expire).
//
// # Concurrency
//
// A DB may be used by any number of goroutines, a Txn by one at a time. The Readers
// of its scans may run beside it, each on one goroutine; they see only what cannot
// change any more. Goroutines: one per staged piece in flight, which Commit and
// Rollback wait for, and the DB's few, which DB.Close waits for.
package txn
