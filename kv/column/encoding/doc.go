// Package encoding compresses a column of up to RowsMax values into a chunk of bytes. Any range of
// rows can be decoded without decoding the rest.
//
// # Chunk format
//
// Integers are little-endian. Every chunk is followed by Padding zero bytes, so that decoders may
// read past its end.
//
//	offset  bytes  field
//	0       2      magic "TC"
//	2       1      version: 1; 2 if there are exceptions; 3 for the repeat encoding; 4 for words
//	3       1      vector.Kind
//	4       1      encoding, see below
//	5       1      flags: bit 0 is set if there are NULLs
//	6       1      exponent: a float8 or numeric value is integer / 10^exponent
//	7       1      0
//	8       4      rows
//	12      4      rows that are not NULL
//	16      4      length of the payload
//	20      4      number of exceptions (decimal encoding)
//	24      8      minimum integer, i64
//	32      8      step: an integer is minimum + step · packed value
//	40      4      crc32c of the whole chunk except this field
//	44      4      0
//	48      …      null bitmap, ⌈rows/64⌉ × u64 (only with flag bit 0), then the payload
//
//	encoding    kinds           payload
//	0 raw       Float64,        the values, 8 or 16 bytes each
//	            Word128
//	1 constant  Int32, Int64    none: every value is the minimum
//	2 packed    Int32, Int64    packed integers
//	3 decimal   Float64         exceptions in row order (row u16, the float's bits u64), then
//	                            packed integers
//	4 bitmap    Bool            ⌈rows/64⌉ × u64
//	5 text      Bytes           lengths as packed integers, then the bytes
//	6 dict      Bytes           u32 number of dictionary values, u32 size of their lengths, the
//	                            lengths as packed integers, the sorted values' bytes, then the
//	                            codes as packed integers
//	7 scaled    Bytes           packed integers: numerics whose common scale is the exponent
//	8 ramp      Int32, Int64    packed integers, each minus its row number
//	9 repeat    Int64           literals and matches, see below; no NULLs
//	10 words    Word128         u32 number of dictionary values, the sorted values, then the
//	                            codes as packed integers
//
// Packed integers use frame-of-reference encoding in blocks of 64 values. Each block has its own
// base and bit width, and the last block is padded with its own values. For nb blocks:
//
//	bytes        field
//	nb           the bit width of each block, 0 … 64
//	1            the size s of a base: 0, 1, 2, 4 or 8 bytes
//	nb · s       the bases: the smallest packed value of each block
//	8 · widths   the blocks in order: 64 values each, least significant bit first
//
// An exception is a float that no scaled integer represents, such as NaN, an infinity, -0 or 1/3.
// At most a sixteenth of the rows may be exceptions. The packed slot of a NULL or an exception
// repeats the previous value, so that it does not widen its block.
//
// The repeat encoding is only used for row IDs (Encoder.AppendIDs), and Open expands it to packed
// integers. Its payload alternates between a literal and a match until there are enough rows. A literal
// is one value, as a varint of its difference from the value before it, or from 0. A match is a length
// as a uvarint and, unless that is 0, a distance as a uvarint and an addend as a varint. Each of the
// next length values is the value distance rows before it plus the addend.
//
// Other columns have no run-length or delta encoding, because those cannot be decoded from an arbitrary row.
// Instead, a run of equal values becomes blocks of width zero, and so do evenly rising values in
// the ramp encoding. Strings are left to the block compression of the store.
//
// On amd64 with AVX2 and BMI2, assembly routines sum values, convert between floats and scaled
// integers, and find bounds. Other processors use equivalent Go code.
//
// # Invariants
//
//   - E1: decode(encode(v)) = v, bit for bit.
//   - E2: Open accepts a chunk only if all its lengths are consistent. Decoding never panics or
//     reads out of bounds.
//
// # Why the encoding doubles as an index
//
// The base and the bit width of a block bound its values. A scan skips rows by those bounds and by
// the dictionaries of strings. Minima, maxima or sums in a segment's header would be invalidated by
// any change to a row. The price is that a chunk must be fetched before it can be skipped, and that
// min and max read their column.
//
// An index that only repeats the table's sort order therefore needs no entries, which made loads
// five times and deletes ten times slower. It is accepted because most schemas have one, but a join
// cannot look up single values through it.
//
// The assembly makes sums and the decoding of floats about twice as fast. It is too short to repay
// a generator, and simd/archsimd needs GOEXPERIMENT.
package encoding
