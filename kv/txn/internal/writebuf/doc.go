// Package writebuf holds the uncommitted writes of a transaction, and lets its statements read them.
//
// A transaction has a Set, which has one Buffer for each group. A buffer is a sequence of chunks,
// and each chunk is an mvcc.WriteSet of at most 1 MiB or of one longer row. When a buffer's chunks in
// memory exceed Env.StageBytes, the oldest are staged: they are written to the group's Raft log, a
// few at a time, but stay invisible.
//
// A savepoint records a Position in each buffer. So does the start of a statement, because a
// statement sees only what was written before it began. A View has those writes for one table, and
// scans overlay it on the stored rows. After several scans have read the chunks, the buffer indexes
// them (sorted.go). The indexes of all transactions share Env.Space. An index also finds the rows of
// one series (series.go), and remembers the ranges that its deletions have emptied (cleared.go).
//
// A scan on another node needs the writes too. Set.Encode sends them, and Received holds them on
// that node, which is called a site (send.go, site_index.go).
//
// A Set belongs to one goroutine, except that its buffers may Finish concurrently. Views do not
// change, so any goroutine may read them.
package writebuf
