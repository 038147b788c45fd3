// Package readset records what a serializable transaction reads, and validates at commit that no
// other transaction has changed it. docs/commit-protocol.md explains why that is correct.
//
// A serializable transaction reads at one timestamp and records its reads as spans: ranges of row
// keys or index entries, with time bounds. The coordinator derives them from each scan's Spec, also
// when another node runs the scan. A span names no shard, so it covers absent keys and shards that
// do not exist yet.
//
// A Set holds spans of keys with time bounds (set.go). A Validator sends them to the leaders of the
// groups (validator.go), which look for versions that are newer than the snapshot (leader.go).
//
// Below, R is the read timestamp and C the commit timestamp.
//
// Validation takes two phases, even in one group:
//
//  1. The anchor marks the transaction as deciding and gets C, as always. It then calls the
//     coordinator back (DecideRequest.Validate).
//  2. The coordinator takes a timestamp, so that it knows every shard written before C. It sends
//     the spans to the leaders of the groups that may store them.
//  3. Each leader passes the read barrier at C − 1, for the transactions that write the table or
//     the keys. It skips the shards and times that have not changed since R, and looks for versions
//     in the rest. It also checks the row of each index entry. If that row is in another group, the
//     coordinator asks there in a second round. If a position list has replaced a shard's entries, the
//     leader finds those rows through the list.
//  4. If nothing has changed, the anchor writes the outcome record. Otherwise, or after 5 seconds,
//     it refuses the commit.
//
// Validating before C would not be enough. Another transaction could then change a validated row
// and commit below C.
//
// Two validators cannot wait for each other. The barrier of step 3 asks anchors with StatusAt,
// which does not wait for a transaction whose C is higher, so every wait leads to a lower
// timestamp.
//
// There are two exceptions. If a transaction has read only rows that it also changes, I6 already
// covers its reads, and it can commit in one phase. A transaction with DDL has its commit point
// before C, so it takes SHARE locks on the tables that it has read and validates before it
// prepares.
package readset
