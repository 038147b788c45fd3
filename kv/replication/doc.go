// Package replication is the folder of Raft groups, their logs, and calls between nodes.
//
// The code in this folder may touch Raft, the network and etcd.
//
//   - wal, raftlog: checksummed log files that are reused; the Raft logs of a node's replicas in
//     those files.
//   - replica: wraps Raft: groups and the leader's side of the commit protocol.
//   - rpc: gRPC and direct connections between nodes.
//   - tso: the timestamp oracle.
//   - route: finds the leader of a group, and calls it on this node or another.
//   - liveness: refuses the commits of fenced coordinators, and tells the groups which transactions
//     are abandoned.
//   - manager: the manager's services.
//   - seal: packs idle shards into parts and segments in the background.
package replication
