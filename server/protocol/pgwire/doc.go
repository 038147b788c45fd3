// Package pgwire implements the server side of PostgreSQL's wire protocol 3.0. It handles messages
// and knows nothing about SQL; a Handler gives the messages their meaning. It is the only package
// that imports github.com/jackc/pgproto3/v2.
//
//	client ─bytes→ frames ─checked frame→ pgproto3 decoder ─message→ conn.serve ─call→ Handler
//	client ←bytes─ out ←appended replies────────────────────────────────── Writer
//
// # Why messages are checked before they are decoded
//
// The decoders of pgproto3/v2 panic on some malformed input, in five message types that a client
// can send before it authenticates. Its reader also allocates whatever length a message announces.
// This package therefore reads each message (frame) itself. It limits the length by message type,
// grows the buffer only as bytes arrive, and validates the frame with guard before decoding it.
//
// # Memory
//
// A message above 64 KiB takes its memory from a pool that all connections share, before its body is
// read (budget.go). Parameters stay charged while the unnamed portal has them. A message that finds no
// room waits, and is finally dropped with an error. No message that large is read before the login.
//
// # Invariants
//
//   - P1: a pgproto3 decoder receives only complete frames that are within their size limit and
//     that the function guard has validated. A malformed body could make a decoder panic.
//   - P2: all output to the client passes through the type out, and only one goroutine writes it.
//   - P3: ReadyForQuery is sent only after the statement's transaction has ended, unless a
//     transaction block is open.
//   - P4: nothing decoded from a frame is kept after the next frame is read, except strings, which
//     are copies.
//
// # Concurrency
//
// Each connection is served by one goroutine. Other goroutines may only cancel its running
// statement (registry), end it (Startup.Interrupt, Server.Close), or wake it to deliver
// notifications (Startup.Wake). During CopyBoth, a second goroutine reads.
package pgwire
