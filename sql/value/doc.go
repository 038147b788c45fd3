// Package value converts SQL values to and from PostgreSQL 18's text and binary formats, for every
// type in meta/types. Casts to and from text, Bind parameters, result rows and COPY all use it, so
// a value looks the same everywhere.
//
//	text  ──Parse────▶ vector.Datum ──Append────────▶ text
//	bytes ──ParseBinary▶             ──AppendBinary──▶ bytes
//
// Parse and Append handle one value of any type. Code that runs for every row uses specialized
// functions instead, such as ParseTimestampFast, AppendFloat8 and TimestampWriter. Errors are
// *sqlerr.Error values whose codes and messages were taken from a running PostgreSQL 18.
//
// The package has no state. The caller passes the session's options and the current time in
// Settings, and the time zones in Zones.
//
// # Concurrency
//
// Settings and Zones may be shared. A TimestampWriter or a ZoneMemo caches its last value and is
// used by one goroutine.
//
// # Packages in this folder
//
// The code in this folder may touch values, never statements.
//
//   - charset: conversion between UTF-8 and the encodings of clients and files.
//   - json, json/path: json, jsonb and jsonpath.
//   - textsearch, trigram: tsvector and tsquery, wrapping the Snowball stemmer; the similarities of
//     pg_trgm.
//   - inverted: the terms under which gin indexes store values, and those that a search looks up.
//   - sketch: the sketches of percentile_agg.
//   - summary: the summaries of counter_agg, time_weight and stats_agg: their arithmetic and
//     encoding.
//   - ranges: the values of range types: their set operations and encoding.
//   - pghash: PostgreSQL's hash functions.
//   - regex, tochar: PostgreSQL's regular expressions, and the format language of to_char.
package value
