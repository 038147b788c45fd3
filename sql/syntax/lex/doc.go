// Package lex splits PostgreSQL's SQL into tokens, following the rules of PostgreSQL's scan.l with
// standard_conforming_strings on. It also accepts PostgreSQL 16's hexadecimal, octal and binary
// integers, and underscores between digits.
//
// # Tokens
//
// A Token records its byte range [Pos, End) in the source. Its Text shares the source's memory,
// except for case-folded names and strings with escapes. Names are folded to lower case (ASCII
// letters only) and truncated to 63 bytes at a character boundary. String literals separated only
// by a line break form one token.
//
// # Invariants
//
//   - I1: tokens are in source order and do not overlap. Only white space and comments lie between
//     them (FuzzLex).
//   - I2: the last token is EOF at len(src), or Bad where the lexer stopped. A Bad token's error is
//     reported only when the parser reaches it, so an earlier syntax error wins, as in PostgreSQL.
//   - I3: the running time is linear in the length of the source.
//
// # Keywords
//
// The keyword table, with the four keyword classes and the bare-label flag, is generated from
// PostgreSQL 15's pg_get_keywords() (testdata/keywords.txt).
//
// # Concurrency
//
// A Cursor is used by one goroutine. The package has no state.
package lex
