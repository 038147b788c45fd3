// Package rpc connects the nodes of a cluster. It runs one gRPC server on the node's RPC address
// and keeps connections to the other nodes.
//
// Peers implements replica.Transport, which carries Raft messages and snapshots, and wire.Network,
// which carries the calls of all other packages. Those packages register their handlers in the
// Server's wire.Mux. The standard health service (grpc.health.v1.Health) tells a supervisor whether
// the node is serving.
//
// # Streams
//
// Raft uses one connection to each other node, with these streams:
//
//	/fasti.Raft/Urgent     heartbeats and elections, so that they never queue behind log entries
//	/fasti.Raft/Log        all other Raft messages
//	/fasti.Raft/Snapshot   one stream for each snapshot
//
// The metadata of a stream names the cluster and the destination node. A node refuses a stream that
// is meant for another cluster or node, and the caller then dials again (link.go). The frames are:
//
//	Urgent, Log   repeated: uvarint group │ uvarint length │ replica.Message as protobuf
//	Snapshot      one such message, then the snapshot's data in pieces; replica.Host writes the
//	              data and verifies its checksums
//
// All messages queued for a stream are sent as one frame. Messages are dropped when the queue is
// full or the node is unreachable. Raft is notified and sends them again.
//
// The frames of Log prefer a direct connection of their own (direct_log.go). The gRPC stream remains
// for nodes of earlier releases. Either is open only while Urgent is.
//
// # Calls
//
// The calls and streams of package wire use /fasti.Raft/Call. Each of the two kinds has its own
// connection, so that rows delay neither small calls nor Raft. A call borrows an idle gRPC stream,
// because opening one costs more than the call itself. Each gRPC message is a packet: one byte for
// its kind, then its body. packet.go lists the kinds. A long body is split into several packets.
//
// To save latency, a call prefers an idle direct connection, which carries the same packets
// without gRPC (direct.go). Its first packet names the cluster and the destination node. A node
// opens a few of them on demand, and uses gRPC when they are busy. A brief stream (wire.Brief) counts as a call.
//
// # Relays
//
// When a node answers no call for a moment, the caller probes it directly and through other nodes
// (relay.go). If only a relay gets an answer, new calls go through that relay until the direct path
// works again, and the calls that hang fail with wire.ErrBroken. Raft's messages are not relayed,
// because a group of three keeps its majority without any one link.
//
// # Security
//
// The listener passed to Serve decides whether connections use TLS. With TLS, a Raft stream
// requires a client certificate that the listener has verified.
//
// # Concurrency
//
// All exported methods are safe for concurrent use.
//
// # Why there are direct connections
//
// A read by key makes two calls, one to the oracle and one for the row. Through gRPC each call wakes
// four more goroutines, which takes longer than the read itself. The calls cannot be saved: leader
// leases would make safety depend on clocks, and a read that does not ask the oracle could miss
// another node's REVOKE. gRPC's pings detect a lost node for both kinds of connection.
package rpc
