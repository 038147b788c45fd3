// Package vector holds rows in memory, by column. A Batch is a set of columns. Each column is a
// Vector with a physical type (Kind) and a representation (Form), such as flat, constant or
// dictionary. A batch's selection (Sel) lists the rows that are in use.
//
// # Invariants
//
//   - V1: the bits of Nulls at and beyond Len are zero, and the value slot of a NULL is zero.
//   - V2: Sel is strictly ascending, and every entry is below Len.
//   - V3: each span lies inside its arena, and each code inside its dictionary.
//
// The invariants hold only for the selected rows. Other rows may contain anything. A loop may
// compute on them if it cannot fail, but it must not follow their spans or codes.
//
// # Numerics
//
// A numeric is normally a Bytes value in the encoding of kv/column/decimal. If all values have the same
// scale, as in a numeric(p,s) column, the form Scaled stores only their 64-bit coefficients. That
// form can be kept all the way from a segment to the result encoder, and Scratch.Scale converts to
// it where possible. Code that does not handle it can flatten the vector, or call Bytes for a
// single row.
//
// # Ownership
//
// A batch and everything that it points to belong to its producer, and are valid until the
// producer's next call. A consumer that keeps rows must copy them with a Builder. Scratch and
// Window select, gather, slice or flatten rows without copying strings.
package vector
