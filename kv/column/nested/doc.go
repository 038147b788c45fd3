// Package nested encodes arrays and records as bytes, for both vectors and stored rows. It defines
// only that layout. Package sql/value has their text and wire formats, and kv/column/keys has their
// order-preserving encoding.
//
// # Arrays
//
//	bytes   field
//	1       number of dimensions (0 to 6) | the elements' Kind << 4; with 0 dimensions the
//	        array is empty and nothing follows
//	var     for each dimension: uvarint length ≥ 1, varint lower bound
//	1       1 if any element is NULL, else 0
//	(n+7)/8 only after a 1: bit i%8 of byte i/8 is set if element i is NULL
//	var     the n elements in row-major order, where n is the product of the lengths
//
// Fixed-width elements are little-endian and zero if NULL: bool takes 1 byte, Int32 4, Int64 and
// Float64 8, and Word128 16. For kind Bytes, n uint32 end offsets come first, followed by the
// elements' bytes. The offsets count from the start of those bytes.
//
// # Records
//
//	bytes   field
//	var     uvarint number of fields
//	var     for each field: uvarint types.ID; uvarint 0 for NULL, or the length + 1; the value,
//	        encoded like an array element
//
// # Invariants
//
//   - N1: two equal arrays have the same encoding if their elements do.
//   - N2: any element of an array can be found without reading the others.
//   - N3: OpenArray and OpenRecord validate their input, so the values that they return are safe to
//     read.
//
// # Concurrency
//
// An Array or a Record aliases the bytes that it was opened on and never changes. A builder is used
// by one goroutine.
package nested
