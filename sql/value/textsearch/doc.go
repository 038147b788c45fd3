// Package textsearch implements the types tsvector and tsquery: it splits documents into lexemes,
// parses queries, matches the two and ranks the matches. It follows chapter 12 of PostgreSQL's manual,
// for the configurations simple and english. It wraps the Snowball stemmer.
//
// # Stored form
//
// Both types are stored as their output text. That text is canonical, so equal values have equal
// bytes. Vectors and gin indexes keep the lexemes that a configuration has produced, so a change to
// the tokenizer, the stop words or the stemmer makes stored rows miss later queries.
//
// # Limits
//
// As in PostgreSQL, a lexeme has at most 2,046 bytes and 256 positions, a position is at most 16,383,
// and the lexemes of a vector add up to at most 1 MiB. A query has at most 32,767 nodes and 1,000
// levels of parentheses.
package textsearch
