// Package sequence hands out the values of sequences, so that all nodes together behave like one
// PostgreSQL server: no value is returned twice, and a later nextval returns a later value.
//
// Three layers take part:
//
//   - Session has what PostgreSQL keeps for a session: currval, lastval and the values of CACHE.
//   - Service is a node's access to the counters. It calls the manager, which may be the same node.
//     Concurrent calls of nextval share one request (shared.go).
//   - allocator runs on the manager. It knows the exact position of each sequence in memory.
//
// A provisional statement that runs again gets the values of its first attempt (rewind.go).
//
// # Durability
//
// The allocator reserves a block of values in the metadata store before it hands out the first of
// them. Its successor therefore starts after the block, and a crash costs a gap but never a
// duplicate. A block has 32 values, as many as PostgreSQL logs ahead. It grows while a sequence is
// busy, because each block costs a write. A manager that shuts down cleanly returns the unused
// values.
//
// # Changes of the manager
//
// A deposed manager must not keep handing out its reserved values after its successor has handed
// out later values or has executed setval. Each request therefore confirms that the node still
// leads the system group, or leaves that to its statement (Reliance). In addition, the metadata store refuses its writes once
// another node has become the manager.
package sequence
