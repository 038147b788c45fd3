// Package txnid has the IDs of transactions and of the sessions that own locks. Both the lock table
// and the replicated state use them.
package txnid
