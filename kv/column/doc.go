// Package column is the folder of columns, their encodings, and the key space.
//
// The code in this folder may touch values and bytes, never disks.
//
//   - decimal, nested: the numeric type; the encoding of arrays and records.
//   - vector: columns in memory.
//   - encoding: the compression of columns.
//   - keys: the key space.
//   - wire: calls and streams between nodes, independent of the transport.
package column
