// Package syntax is the folder of the lexer, the parsers and the syntax tree.
//
// The code in this folder may touch text, trees and TiDB's parser, never the catalog.
//
//   - lex, ast: the lexer; the syntax tree.
//   - shape, skel, translate: queries and DML: tokens to a skeleton; the wrapper of the TiDB
//     parser; its tree to our syntax tree.
//   - utility: the parser of DDL and session statements.
//   - parse, format: the entry point for parsing; syntax trees back to text.
//   - redact: removes passwords and keys from statements for the log.
//   - plsyntax: the parser of PL/pgSQL.
package syntax
