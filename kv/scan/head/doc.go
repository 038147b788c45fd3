// Package head keeps the rows that a shard's segment lacks in memory, by series and time. A changed shard
// is then its segment plus its head, and a scan for some series reads neither its parts nor its versions.
//
// # What a head has
//
// A head is a stack of layers above the shard's copy in a segment, its base. It has no base if the shard has
// not been released, or if very many rows of the base have changed. It has only the columns that scans have
// asked for.
//
// The top layer is open. It has plain columns in the order of arrival, each row with the timestamps of its
// commit and of its replacement, and an index of each series by time (recent.go). A large layer is closed and
// frozen into a Run, which is a segment in memory: sorted, compressed, and without timestamps (freeze.go).
// A new run takes in the runs below it that are not much larger, so a shard has few.
//
// A layer also has the keys of the rows that its writes have replaced or deleted in the layers below and
// in the base (hidden.go). Scans test the rows that they have found there against those keys. A head
// therefore stays right when the segment is sorted again.
//
// The applier only copies each write to a copies.Tail. The next scan decodes the tail into the open layer,
// or a background task does once the tail is long. That task also loads and freezes.
//
// # Invariants
//
//   - H1: the tail is attached, and the snapshot for the load is taken, under the writer's lock. Only the
//     directory can show a later write to the load, and that write then replaces its own copy.
//   - H2: a scan uses a head after its barrier and after decoding the tail, at or above the timestamps of
//     the load and of all runs, and with the base that the head names. copies.Shard.Head has the rule.
//   - H3: whatever changes the shard's rows other than by a commit breaks the tail: retention, moves, merges
//     and Raft snapshots. A scan with another codec drops the head.
//     Dropping a head is always safe.
//   - H4: heads and tails share the budget store.SortedRows. A tail that does not fit breaks.
//   - H5: a write hides all earlier versions of its key, for readers at or above its commit. Locks order the
//     writes of a key. If a write may have overtaken another, the head is dropped.
//
// # When a shard gets a head
//
// Each scan that a head would speed up earns the shard credit, which is counted in rows. Loading and each
// later write cost one for each row. So a single query loads no head, and a head that is written much more
// than it is read is dropped. The price doubles whenever a head is lost before it has paid.
//
// # Why heads are not stored
//
// The rows of a part are in the order of their IDs, and there are at most 4,096. Sorted parts would need
// new IDs, to which locks, index entries and change feeds refer, or a second format. They would also pass
// through the log once for each merge. The price of a cache is its memory, and that the first queries
// after a restart or a change of leader read the store.
package head
