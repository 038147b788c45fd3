// Package placement decides where replicas and leaders belong. Next is a pure function from the
// stored descriptors and the nodes' latest reports to the next steps. Package kv/cluster/balancer
// collects the reports and carries the steps out. NextShardMoves decides in the same way which shards
// move to other groups, for package kv/cluster/move.
//
// # Priorities
//
// Each round first continues the moves that are under way. It then starts new work in this order:
//
//  1. Repair: replace the replicas of dead nodes, and of nodes that have been silent for
//     Policy.RepairAfter. Rebuild damaged replicas. Give each group its three or five replicas.
//  2. Empty the nodes that are being decommissioned, have lost their role or have a full disk.
//  3. Separate replicas that share a zone.
//  4. Seal large groups, remove sealed groups that are empty, and create new groups.
//  5. Give the manager a replica of the home group. Even out the number of open groups' replicas to
//     within one, as far as zones allow.
//  6. Even out bytes when a node is 20 % above the mean.
//  7. Take leaders from draining nodes, and hand the home group to the manager. Even out the number of
//     leaders to within one, then their bytes.
//
// The plan comes to rest, because each step improves its own measure and never worsens that of an
// earlier step. For example, step 6 swaps a large replica for a small one when a plain move would
// undo step 5.
//
// The system group takes part in steps 1 and 2 only, and belongs on the members of the metadata
// store. In a cluster of two nodes the second has learners only, because two voters tolerate no
// failure.
//
// # A move
//
// All progress is stored in the group's descriptor, so any manager can continue a move:
//
//  1. The descriptor lists a learner on the new node, which names the voter that it replaces.
//  2. When the learner has caught up, it becomes a voter and the old replica is marked as leaving.
//  3. When the leader reports that Raft agrees, the old replica is struck and its node deletes it.
//
// A descriptor changes only after the leader has reported its present generation. The one
// exception takes back a promotion that Raft cannot carry out because the new voters are down.
package placement
