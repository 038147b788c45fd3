// Package route lets a node use every replication group, whichever node is the group's leader.
//
// A Group has the operations of replica.Group. If this node leads the group, an operation is a
// plain method call. Otherwise it is sent to the leader through package wire, and the same Router
// serves such calls on the other side. Oracle does the same for timestamps.
//
// # Finding the leader
//
// A node that has a replica knows the leader from Raft. Any other node asks the replicas that the
// metadata lists, and remembers the answer with the highest term. A call that reaches the wrong
// node is repeated for up to five seconds, which covers an election. While a call is unanswered the
// router keeps asking the other replicas, and abandons the call as soon as they know a newer
// leader. So a frozen leader delays callers only until it has been replaced.
//
// # Bundles
//
// ForEach runs one step, such as a prepare, in several groups. The calls for the groups of one node
// then travel as one request, whatever their methods. Each call still has its own outcome, and is repeated
// by itself.
//
// # Outcomes
//
// An error that wraps replica.ErrUnknown means that the operation may have happened, or may still
// happen. Any other error means that it has not. Operations that can safely run twice are repeated
// after an unknown outcome. Commit, Stage and Unlock are not: a delayed copy of them could do harm,
// so package txn decides what to do.
package route
