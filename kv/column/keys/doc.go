// Package keys defines the key space of a node's data store. It also encodes column values so that
// their byte order matches their SQL order.
//
// # Key space
//
// Every key begins with its group ID, so each group is one contiguous range. Every key ends with
// the suffix that Pebble's cockroachkvs comparer expects: a zero byte, optionally followed by an
// 8-byte timestamp and the length 9. The comparer orders the prefixes before the zero byte
// bytewise, and equal prefixes by descending timestamp. Bloom filters are built on the prefix.
//
//	group   kind    rest of the key                       suffix        value
//	u32 BE  0x01                                          00            applied state
//	u32 BE  0x10    shard 16 │ row key                    00 ts u64 09  row version
//	u32 BE  0x11    shard 16 │ index u32 BE │ entry       00 ts u64 09  index entry version
//	u32 BE  0x14    shard 16 │ position u64 BE            00            journal page
//	u32 BE  0x15    shard 16 │ position │ number u32 BE   00            body of a long row
//	u32 BE  0x20    shard 16 │ first row key              00            part
//	u32 BE  0x21    shard 16 │ index u32 BE │ last entry  00            page of a position list
//	u32 BE  0x21    shard 16 │ index u32 BE │ FF          00            mark of a packed index
//	u32 BE  0x31    table u32 BE │ block 8                00            segment header
//	u32 BE  0x32    table │ block │ generation u32 BE
//	                │ column u16 BE │ row group u16 BE    00            column chunk
//	u32 BE  0x33    table │ block │ index u32 BE │ shard  00            key summary
//	u32 BE  0x34    table │ block │ index u32 BE │ shard  00            large filter of a summary
//	u32 BE  'p'     transaction 16 │ chunk u32 BE         00            staged write set
//	u32 BE  's'     shard 16                              00            shard state
//	u32 BE  'x'     transaction 16                        00            transaction outcome
//
//	offset  bytes   field of a shard ID
//	0       4       table, u32 BE
//	4       8       start of the slice: µs since 2000-01-01, i64 BE with the sign bit flipped
//	12      2       partition, u16 BE; for rows with a time, bits 12 to 14 are the schema.Tier
//	14      2       overflow number (sequence), u16 BE
//
// A block (slice group) is encoded like the start of a slice. A version with an empty value is a
// tombstone.
//
// Other packages define the values. Package mvcc defines row versions and parts, segment and
// encoding define segments and chunks, txn defines index entries, directory defines pages and
// bodies, packedindex defines marks and lists, and replica defines the rest.
// Package replica may add the kinds 0x02 to 0x0f and letters, and has a separate key space for the
// Raft log's store. The unused kinds from 0x20 to 0x3f are reserved for columnar data.
//
// # Column values
//
//	type                            bytes   encoding
//	boolean                         1       0 or 1
//	int2, int4, date                4       BE, sign bit flipped
//	int8, timestamp, timestamptz    8       BE, sign bit flipped
//	float4, float8                  8       IEEE 754 bits BE; all bits inverted if negative, else
//	                                        the sign bit flipped; -0 as 0; one NaN, sorted last
//	uuid                            16      unchanged
//	interval                        16      its length in µs (a month is 30 days) as i128 BE,
//	                                        sign bit flipped
//	text, varchar, name, bytea      n+2…    00 escaped as 00 FF, terminated by 00 01
//	numeric                         1…      see decimal.EncodeKey
//
// A nullable column starts with a marker byte: 01 if a value follows, or 02 for NULL, which sorts
// last. An index column always has a marker, and uses 00 for a NULL that sorts first. In a
// descending column the bytes of the value are inverted.
//
// # Invariants
//
//   - K1: no encoded value is a prefix of another value of the same type. Rows therefore compare
//     like their columns, and no row key is a prefix of another key of its table.
//   - K2: bytes.Compare(encode(a), encode(b)) gives the SQL order of a and b, with text in the C
//     collation. Equal values have equal bytes. Lossless reports whether decoding restores the
//     exact value.
//   - K3: decoding never panics, whatever the input.
package keys
