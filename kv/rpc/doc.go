// Package rpc connects the nodes of a cluster. It runs one gRPC server on the node's RPC address
// and keeps connections to the other nodes.
//
// Peers implements replica.Transport and carries Raft messages and snapshots. Other packages
// register their own services on the Server and call them through Peers.Conn. The standard health
// service (grpc.health.v1.Health) tells a supervisor whether the node is serving.
//
// # Streams
//
// A node has one connection to each node that it sends to, with these streams:
//
//	/fasti.Raft/Urgent     heartbeats and elections, so that they never queue behind log entries
//	/fasti.Raft/Log        all other Raft messages
//	/fasti.Raft/Snapshot   one stream for each snapshot
//
// The metadata of a stream names the cluster and the destination node. A node refuses a stream that
// is meant for another cluster or node. The frames are:
//
//	Urgent, Log   repeated: uvarint group │ uvarint length │ replica.Message as protobuf
//	Snapshot      one such message, then the snapshot's data in pieces; replica.Host writes the
//	              data and verifies its checksums
//
// All messages queued for a stream are sent as one frame. Messages are dropped when the queue is
// full or the node is unreachable. Raft is notified and sends them again.
//
// # Security
//
// The listener passed to Serve decides whether connections use TLS. With TLS, a Raft stream
// requires a client certificate that the listener has verified.
//
// # Concurrency
//
// All exported methods are safe for concurrent use.
package rpc
