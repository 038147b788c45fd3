// Package wire defines calls between nodes, independent of the transport that carries them.
//
// A node registers handlers by method name in a Mux. Other nodes reach them through a Network:
// package rpc provides the real one, and Loopback an in-process one. A call is one request and one
// response. A stream is a request followed by any number of messages in both directions.
//
// # Failures
//
// A call that does not succeed ends in one of three ways, and callers must tell them apart:
//
//   - ErrUnreachable: the handler did not run, so the request may be sent to another node.
//   - ErrBroken: the connection failed or the caller gave up. The handler may have run, may still be
//     running, or may run later.
//   - A *Failure: the handler ran and returned an error. Errors preserves its identity.
//
// # Encoding
//
// Writer and Reader encode messages by hand. Integers are varints, and byte strings and lists are
// preceded by their length. Reader checks every length against the bytes that remain, so a corrupt
// message cannot cause a large allocation.
package wire
