// Package meta is the folder of the catalog, and the layout of the cluster.
//
// The code in this folder may touch etcd, never rows.
//
//   - tick: lets the periodic jobs of a node wake up together.
//   - types: SQL types and their OIDs.
//   - schema: descriptors, IDs and their stored encoding.
//   - etcd/member, etcd/etcdserver: the contract for a member of the store; etcd's embedded server,
//     which only a node and some tests link.
//   - etcd: wraps etcd: when a member runs, the client that fails over between members,
//     transactions and watches.
//   - live: the live coordinators, their strong table locks, and their decisions to commit DDL with
//     rows.
//   - catalog: tables and other SQL objects, changed atomically by a catalog.Tx.
//   - cluster: nodes, groups, shards and the group of each new shard.
//   - placement: the pure functions that decide where replicas, leaders and shards move.
package meta
