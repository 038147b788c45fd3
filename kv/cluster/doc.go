// Package cluster is the folder of feeds, moves, repairs and the simulation of clusters.
//
// The code in this folder may touch all of kv, never SQL.
//
//   - feed: replication slots, and the reader of change records.
//   - move: moves shards between groups, merges old ones, closes full ones and removes emptied
//     ones.
//   - balancer: carries out meta/placement's plans: the manager's polling and each node's agent.
//   - heal: works around a node's own stalled, slow, full or corrupt disk, and verifies its files.
//   - salvage: makes a table readable after its store has lost keys, and says which rows that
//     affects.
//   - rescue: restarts the groups that have lost their majority, while the cluster runs.
//   - sim: deterministic simulation of clusters.
package cluster
