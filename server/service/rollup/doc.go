// Package rollup keeps continuous aggregates (rollups), whose reads always equal their query.
//
// A continuous aggregate is a view with two hidden tables (schema.Rollup). The first has finished
// result rows, partitioned by bucket. The second has the state, which says for which times
// those rows equalled the query at one timestamp. Writes to the source do not touch either table.
//
// # Reading
//
// The planner turns a read into the stored rows of some ranges of time, UNION ALL the query over the
// other ranges (planner/bind/select_rollup.go). The plan asks [Functions] for the ranges each time it
// runs. They are the state at the statement's snapshot, less the buckets in which txn.Snapshot.ChangedSince
// reports a change after the state's timestamp.
//
// A continuous aggregate on top of another reads that one as a view. It takes its changes from the
// time-partitioned table at the bottom, so the levels can be refreshed in any order.
//
// # Joined tables
//
// txn.Snapshot.ChangedRows returns the old and new values of the rows that differ in the columns that the query
// reads. A trace (trace.go) follows them to the source, which gives the buckets, and to a grouping
// column, which gives the stale groups in those buckets. Wherever that fails, more becomes stale.
//
// Stale groups are never stored as such. A read computes them into a patch (patch.go), which replaces
// their stored rows, and which later reads bring forward like a stored state. A refresh replaces the
// stored rows (repair.go). Any other change of the state makes their buckets stale.
//
// # Refreshing
//
// A refresh is a series of ordinary REPEATABLE READ transactions. Each replaces the rows of some
// stale buckets and stores the state as of its own snapshot. The write conflict on the state's row
// serializes them across nodes, and a crash leaves nothing to repair.
//
// # Dropped slices
//
// Before retention or drop_chunks removes slices, [Service.BeforeDrop] refreshes their buckets and
// marks them as frozen. A read takes frozen buckets from the stored rows whatever has changed. Slices
// of a continuous aggregate's own table are dropped in the same way, which leaves frozen buckets
// without rows. Buckets that have not ended yet become stale instead. The source then refuses rows
// for the frozen buckets (gate.go), until the user thaws them with a refresh.
//
// A DELETE that purges old rows freezes their buckets in the same way, just before it commits (purge.go, erosion.go).
// TRUNCATE thaws those buckets again (truncate.go).
//
// The boundaries of buckets in a time zone can change with a release or with the time zone database, so
// a frozen span may end inside a bucket. The rest of that bucket then forms a bucket of its own.
//
// Dropped slices are gone for older snapshots too. A read therefore also looks at the newest state,
// and fails with 40001 (serialization_failure) if it would need their rows (read.go).
//
// # Changes
//
// A new query raises schema.Rollup.Revision, which outdates the state as TRUNCATE of the source does.
// Frozen rows stay. Users change those with INSERT, UPDATE and DELETE, through a [Writer].
//
// # Format
//
// The state is a record (schema.AppendRecord) of version 1 whose body consists of uvarints: the
// timestamp, the list of storage IDs, the list of current spans, and the list of frozen spans. A list
// is its length followed by its elements. A span is its first and last time, in two's complement.
// The row with the key 3 is a record of version 1 with the list of the spans that only purges have frozen.
// Earlier releases wrote a row with the key 2, which is not used.
package rollup
