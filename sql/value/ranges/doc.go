// Package ranges implements the values of PostgreSQL's built-in range types: their canonical form,
// their set operations and their encoding. Package value has their text and wire forms.
//
// # Format
//
// The bytes of two ranges compare as PostgreSQL orders the ranges, so sorting, hashing and indexes
// need not know about them.
//
//	range = 0x00 (empty) | 0x01 lower upper
//	lower = 0x00 (unbounded) | 0x01 value 0x00 (inclusive) | 0x01 value 0x01 (exclusive)
//	upper = 0x02 (unbounded) | 0x01 value 0x00 (exclusive) | 0x01 value 0x01 (inclusive)
//
// A value is a big-endian int64 with its sign bit flipped, or the key form of a numeric. That form
// does not tell 1.5 from 1.50, so a numrange ends with the scales of its two bounds, each a big-endian
// uint16. The scales take no part in comparisons; see [Key].
package ranges
