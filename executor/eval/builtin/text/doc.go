// Package text has the kernels over character strings, byte strings and bit strings, including
// LIKE, regular expressions, format, encodings and hashes.
//
// Text is UTF-8, and SQL counts lengths and positions in characters. lower, upper, initcap and
// ILIKE map each Unicode character to exactly one other. A bit string is stored with one byte, 0 or
// 1 in ASCII, for each bit.
package text
