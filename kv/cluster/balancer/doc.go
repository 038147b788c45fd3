// Package balancer moves replicas and leaders to where package placement wants them.
//
// The Manager runs on the leader of the system group. It polls every node, asks placement.Next for
// the next steps, stores the changed descriptors and requests handovers. It keeps nothing that a
// successor needs, except how long each node has been silent: that count starts again.
//
// An Agent runs on every node and follows the descriptors. It creates and deletes the node's
// replicas, and makes Raft's members equal to the descriptor in the groups that the node leads.
// The Reporter publishes the leader and the shard sizes of these groups.
//
// Every step can be repeated by any manager or leader. Two rules keep an outdated one harmless:
//
//   - Descriptors are written under the manager's fence, one generation at a time.
//   - A leader changes Raft's members only to those of a descriptor that it has read linearizably
//     in its present term. It therefore never undoes a later leader's change.
package balancer
