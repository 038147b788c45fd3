// Package monitor shows and controls the whole cluster from any node. The system views get their
// live rows from it, and requests to cancel a statement reach the session's node through it.
//
// Activity is the list of one node's sessions. Monitor answers questions about this node, and asks
// the others. It does not check privileges; its callers do.
//
// # Questions to nodes
//
// Sessions, locks, index builds and counters are in the memory of their nodes. All living
// coordinators are asked at once. One that does not answer within a second is left out and named in
// the result, because these views are needed most when a node is in trouble. The answers are not
// one snapshot. They are rare, so they travel as JSON.
//
// # Questions to groups
//
// Row counts, sizes and Raft positions come from the leader of each group, so each group counts
// once, whether or not this node has a replica. If a group's leader does not answer, the request
// fails, because a sum without that group would be wrong.
package monitor
