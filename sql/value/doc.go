// Package value converts SQL values to and from PostgreSQL 15's text and binary formats, for every
// type in meta/types. Casts to and from text, Bind parameters, result rows and COPY all use it, so
// a value looks the same everywhere.
//
//	text  ──Parse────▶ vector.Datum ──Append────────▶ text
//	bytes ──ParseBinary▶             ──AppendBinary──▶ bytes
//
// Parse and Append handle one value of any type. Code that runs for every row uses specialized
// functions instead, such as ParseTimestampFast, AppendFloat8 and TimestampWriter. Errors are
// *sqlerr.Error values whose codes and messages were taken from a running PostgreSQL 15.
//
// The package has no state. The caller passes the session's options and the current time in
// Settings, and the time zones in Zones.
//
// # Concurrency
//
// Settings and Zones may be shared. A TimestampWriter or a ZoneMemo caches its last value and is
// used by one goroutine.
package value
