// Package skel parses skeletons, the placeholder texts that sql/syntax/shape makes from SQL statements. It
// is the only package that imports the TiDB parser; other packages see only Tree.
//
// # Trees
//
// TiDB's syntax tree is immediately reduced to a Tree, which has only clauses, calls and the
// numbers of the placeholders tN and fN. A skeleton contains none of the user's names or literals,
// so all statements of the same shape can share one immutable Tree. Cache keeps the trees of recent
// skeletons.
//
// # Invariants
//
//   - I1: a skeleton uses only the characters of Alphabet. Parse checks this, so no other text ever
//     reaches TiDB.
//   - I2: an unexpected node in TiDB's tree is an internal error (XX000). It is never skipped,
//     because that could silently lose a clause.
//
// # Concurrency
//
// A Cache is safe for concurrent use, and a nil *Cache parses without caching. TiDB's parser reads
// the constructors of literals from global variables in its ast package. This package sets them
// once, before the first parse.
package skel
