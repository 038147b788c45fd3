// Package node starts and stops a Fasti node. It is the only package that wires the layers
// together. The fasti command calls it, and so does a program that embeds a node (see
// docs/embedding.md):
//
//	n, err := node.Start(ctx, node.Options{Config: config.Default()})
//	…
//	conn, err := pgx.Connect(ctx, n.DSN())
//	…
//	err = n.Close(ctx)
//
// A node starts its components in this order and stops them in reverse:
//
//	always running                   listeners, stores, metadata, replicas, routing (routing.go)
//	while it leads the system group  the manager (manager.go)
//	until it is declared dead        the SQL coordinator (coordinator.go)
//
// Every node coordinates the transactions of its own clients, wherever the groups are led. A
// coordinator that the cluster has declared dead can commit nothing more. The node then closes its
// sessions and starts a new coordinator, while new connections wait briefly (door.go). The manager
// cleans up after dead coordinators (janitor.go).
//
// # Joining a cluster
//
// The nodes of a cluster share a secret, from which each derives the one TLS certificate that all
// of them trust. A node with a new data directory and --join opens its RPC port and asks the listed
// nodes for their status (join.go). Any running node of a cluster can admit it, by registering it in
// the metadata under an ID that is never reused (admit.go). If none of them has a cluster, it waits
// until Init tells one of them to found it (init.go).
//
// A new node is a client of the metadata store. The manager chooses up to five nodes with the meta
// role to be etcd members. A chosen node starts its etcd server as a learner, which has no vote.
// Once there are three members, the manager promotes the learners to voters (membership.go).
//
// # Why a join leaves etcd's members alone
//
// Two concurrent joins that each added a member would make each other fail. A node sends all its
// requests to one member that it probes, because the load balancing of etcd's own client also uses
// frozen members. While a lost voter is being replaced, etcd briefly has only two voters.
//
// A node with --join never founds a cluster by itself, even if nobody answers. Otherwise a node
// with an empty disk would found a second cluster during an outage.
//
// # Packages in this folder
//
// The code in this folder may touch everything.
//
//   - logsummary: the summaries of repeated warnings.
//   - peer, datadir: the TLS and the port between nodes; the data directory's lock, format and
//     identity.
//   - recovery: fasti recover: builds a cluster of one node from the directories that survive, or
//     from a damaged single node. fasti node recover shares its report and repairs.
package node
