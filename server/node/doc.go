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
// of them trust. A new node sends its join request to any member, which redirects it to the
// coordinator. The coordinator assigns a node ID and adds the node to the metadata store. Once the
// node is running, it gets a replica of each group. Its replicas do not vote until the cluster has
// three nodes.
//
// A node's ID is also the ID of its replicas, and is never reused.
package node
