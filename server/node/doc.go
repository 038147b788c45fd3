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
// A node has two sets of components. It starts them in this order and stops them in reverse:
//
//	always running              client listener, stores, metadata, replicas, timestamp oracle
//	while it leads all groups   manager's claim, catalog, txn.DB, sessions
//
// The second set is the SQL coordinator, called the service in the code. A statement needs the
// leaders of all groups on one node, so only that node runs the coordinator. The coordinator claims
// the metadata with an epoch above all earlier ones, finishes the work that its predecessor left,
// and only then accepts clients. It stops when its Raft term ends, even if statements are running.
//
// The other nodes proxy their client connections to the coordinator. While there is no coordinator,
// new connections wait briefly for one.
//
// # Joining a cluster
//
// The nodes of a cluster share a secret, from which each derives the one TLS certificate that all
// of them trust. A node with a new data directory and --join opens its RPC port and asks the listed
// nodes for their status (join.go). Any running node of a cluster can admit it, by registering it in
// the metadata under an ID that is never reused (admit.go). If none of them has a cluster, it waits
// until Init tells one of them to found it (init.go).
//
// A new node is a client of the metadata store. The manager appoints up to three nodes with the meta
// role as members. An appointed node starts its member, and the manager gives it a vote once there
// are three (membership.go).
package node
