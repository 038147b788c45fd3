// Package pgoutput prints changed rows as records for kv/cluster/feed, and turns those into the messages of
// PostgreSQL's output plugin pgoutput, in version 1 of its protocol.
//
// A record has finished messages, and describes its own tables. A reader therefore needs no history of the
// catalog. Values are text in UTF-8, with the time zone UTC and the default styles. A Stream prints them again
// for a consumer with another Style.
//
// # Format 1
//
// A record is the byte 1 and a body, or the byte 2 and a body that is compressed with MinLZ. A body has these
// fields, in the encoding of kv/column/wire:
//
//	database     its ID
//	tables       a list; for each its ID, the list of the IDs and names of the publications that want the change,
//	             and the list of its Type and Relation messages
//	kind         0 for rows; 1 plus the options of a Truncate message, which is one change for all the tables;
//	             5 or 6 for a logical message that is transactional or not, which has no tables
//	messages     the rest: Insert, Update and Delete messages of the only table, each after its length, u32 BE;
//	             or the prefix of a logical message, a zero byte and its content
//
// The name of a publication with publish_via_partition_root may be followed by a zero byte, the height and the ID
// of the root as u32 BE, and its schema and name, each with a zero byte. That and logical messages need level 13.
package pgoutput
