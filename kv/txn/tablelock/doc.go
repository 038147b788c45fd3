// Package tablelock holds the table locks of one node, in the eight modes of PostgreSQL and one more.
// The locks keep transactions that write a table apart from those that change or drop it. Reading
// takes no lock, because a scan sees its snapshot whatever happens to the table.
//
// A lock is taken either by a Holder, which is a transaction of this node, or by a Claim, which is
// a cluster-wide lock that some node has stored in etcd. Every node grants conflicting claims in the
// order of their revisions. Package txn stores the claims and waits until all nodes have granted
// them; this package makes no remote calls.
//
// After its deadlock timeout, a waiter looks for a deadlock once a second.
// The search includes waits for row locks, because a
// cycle can have both kinds.
//
// # Why only strong locks are claims
//
// Every write takes a table lock, so a central table of locks would cost every writing transaction
// a network call. Modes up to ROW EXCLUSIVE do not conflict with each other, and can stay local. In
// return, DDL needs an answer from every live coordinator, and waits until a silent one is fenced.
package tablelock
