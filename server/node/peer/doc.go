// Package peer authenticates the nodes of a cluster to each other, and serves the one port on which
// they talk.
//
// The nodes share a Secret. Each derives the same self-signed certificate from it, and trusts only
// that certificate and those signed with it. During a rotation a node has two Secrets, and a client
// chooses between them with the server name of its handshake; see Keyring. A Port accepts the
// connections of other nodes, and sorts them by the protocol that they negotiate with ALPN:
//
//	h2          gRPC: Raft messages and calls between nodes (kv/replication/rpc)
//	fasti-meta  the client API of the metadata store (meta/etcd)
//	any other   HTTP/1.1: the traffic between etcd's members, and requests to join
//
// # Why the nodes share a secret
//
// Starting a cluster must not require a certificate authority. A certificate for each node would
// protect nothing more, because every node may read and write everything. The price is that anyone
// who can read a data directory can join the cluster. Each process signs a key of its own with the
// secret, so that a rotation can close the connections of outsiders without interrupting those of
// members.
package peer
