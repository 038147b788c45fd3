// Package format prints syntax trees as PostgreSQL's SQL. Parsing the output gives the same tree
// again, apart from positions and any source text that the tree keeps.
//
// Every operator is parenthesized, so precedence never matters. Names are quoted like PostgreSQL's
// quote_identifier does. A few more words are quoted because our grammar would otherwise read them
// as keywords.
//
// View and Condition instead imitate PostgreSQL's ruleutils.c, whose output users and pg_dump see.
// They use its line breaks and indentation and, in pretty mode, only the parentheses that it
// prints.
//
// # Concurrency
//
// The functions are pure.
package format
