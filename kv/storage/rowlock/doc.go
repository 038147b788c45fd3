// Package rowlock is the table of row locks that the leader of a group keeps in memory. The locks
// are lost when its term ends. Package replica does the waiting and searches for deadlocks.
//
// A key is locked by its 64-bit hash, so a lock costs 30 to 50 bytes, or 8 in a large request.
// Two keys with the same hash
// conflict needlessly, which happens once in 10⁷ transactions of 3 million rows and does no harm.
//
// A lock is owned either by a request or by a transaction. A request, which is a commit or a
// prepare, takes all its locks at once or none, so it holds none while it waits. A transaction
// takes locks one by one as its statements run, and keeps them until it unlocks them. When the
// transaction later sends a commit or prepare request, that request takes over the transaction's
// locks instead of waiting for them.
//
// The waiters for a key form a queue, first come first served. A new request that conflicts with no
// holder passes them, unless it KeepsOrder.
package rowlock
