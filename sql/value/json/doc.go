// Package json implements SQL's json and jsonb types: a strict parser with PostgreSQL's error
// messages, the binary form of jsonb, and the operators and functions of both types. A json value
// is stored as its original text. A jsonb value is a Value.
//
//	text ──Reader──▶ events ──Builder──▶ Value ──AppendText──▶ text
//
// # Binary form
//
// A value starts with a tag byte. It does not store its own length; the column or the enclosing
// container does.
//
//	tag  value
//	00   null
//	01   string: the remaining bytes, UTF-8 without a zero byte
//	02   number: a finite value in the encoding of kv/column/decimal
//	03   false
//	04   true
//	w5   array:  n, end offset of each element, elements
//	w6   object: n, end offset of each key, end offset of each value, keys, values
//
// The high four bits w of a container's tag are 0, 1 or 2. The count n and the offsets take 1<<w
// bytes each, little-endian. Offsets are exclusive and count from the start of the first element,
// key or value. A member can therefore be found without reading the earlier ones, and a key by
// binary search. A member is itself a Value, so extracting it copies nothing.
//
// # Invariants
//
//   - J1: an object's keys are distinct and sorted by length, then by bytes. If the input repeats a
//     key, the last value wins.
//   - J2: w is the smallest width that holds the offsets, so values that print the same have the
//     same bytes.
//   - J3: a key or a string has at most MaxSize bytes. The same limit applies to the total contents
//     of an object or an array.
//   - J4: containers are nested at most MaxDepth deep.
//
// # Order
//
// AppendKey encodes a value so that byte order matches PostgreSQL's order of jsonb. Values compare
// first by kind (null < string < number < bool < array < object). Arrays and objects then compare
// by their number of members, and then member by member. 1.0 equals 1. Keys and strings compare by
// bytes, as in the C collation.
//
// # Concurrency
//
// A Value is immutable and may be shared. A Reader or a Builder is used by one goroutine. A Builder
// reuses its memory for each value.
package json
