// Package decimal implements SQL's numeric type: exact decimal numbers with a display scale, plus
// NaN and the infinities. We do not use a decimal library, because libraries fix the precision of a
// result, while PostgreSQL fixes its scale. Result scales match PostgreSQL 15.
//
// A finite Decimal is coefficient / 10^scale. The coefficient is an Int128 if it fits, which is the
// fast path, and a big.Int otherwise. The scale, 0 to 16383, is also the number of digits printed
// after the point. So 1.10 and 1.1 compare equal but print differently.
//
// # Encoding
//
// Encode produces the form that vectors and rows store. It keeps the scale, and two Decimals that
// print the same have the same bytes.
//
//	offset  bytes  field
//	0       1      00..3f  finite, the scale itself
//	               40      finite, scale ≥ 64 in the next two bytes, big-endian
//	               80      NaN
//	               81      Infinity
//	               82      -Infinity
//	1 or 3  var    coefficient, two's complement, big-endian, as few bytes as
//	               hold it; none for zero
//
// Decoding the empty string gives 0, because vectors store it in place of a NULL.
//
// EncodeKey produces the order-preserving form. Values that compare equal have the same bytes, so
// the scale is lost. The encoding is self-terminating, so other key columns may follow it.
//
//	10                             -Infinity
//	20 ^exponent ^digits… ff       negative: all but the tag complemented
//	30                             0
//	40 exponent digits… 00         positive
//	50                             Infinity
//	60                             NaN, above all, as in PostgreSQL
//
// Here the value is 0.d1d2d3… × 10^exponent with d1 ≠ 0. The exponent takes 3 bytes, big-endian,
// biased by 2^23. Each digits byte holds a two-digit number plus one.
//
// # Invariants
//
//   - D1: the field big is nil exactly when the coefficient fits in an Int128.
//   - D2: a finite value has at most 131072 digits before the point and a scale of at most 16383.
//     An operation that would exceed either limit returns ErrOverflow.
//
// # Concurrency
//
// A Decimal is immutable and may be shared. The zero Decimal is 0.
package decimal
