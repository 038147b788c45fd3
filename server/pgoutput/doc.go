// Package pgoutput prints changed rows as records for kv/feed, and turns those into the messages of
// PostgreSQL's output plugin pgoutput, in version 1 of its protocol.
//
// A record has finished messages, and describes its own tables. A reader therefore needs no history of the
// catalog. Values are text in UTF-8, with the time zone UTC and the default styles. A Stream prints them again
// for a consumer with another Style.
//
// # Format 1
//
// A record is the byte 1 and a body, or the byte 2 and a body that is compressed with MinLZ. A body has these
// fields, in the encoding of kv/wire:
//
//	database     its ID
//	tables       a list; for each its ID, the list of the IDs and names of the publications that want the change,
//	             and the list of its Type and Relation messages
//	truncation   0, or 1 plus the options of a Truncate message, which is one change for all the tables
//	messages     the rest: Insert, Update and Delete messages of the only table, each after its length, u32 BE
package pgoutput
