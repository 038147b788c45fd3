// Package rowfile caches rows in temporary files, and finds them by a hash table in memory.
//
// A queue that has outgrown memory reads each message once, by a random key. Pebble has to ask every level
// for it, and then reads, checks and caches a whole block. A Cache needs one small read instead, and about
// ten bytes of memory for each row. Rows are appended in the order in which they leave memory, so a queue also
// reads the files roughly from beginning to end.
//
// A Cache may lose any row at any time, and nothing of it survives the process. Its owner removes a row before
// that row changes.
//
// # Files
//
// A Cache has an old file and a young one, to which it appends. When the young one has more records than the
// Cache has rows, the old one is deleted with the rows that are still in it, and a new young one begins. In a
// queue, those rows have been consumed by then. The files of a steady queue thus take up to two and a half times
// the size of its rows.
//
// A file is a sequence of records, each of which begins at a multiple of 8 bytes:
//
//	bytes   field
//	4       CRC-32C of the other fields, LE
//	2       the length of the store key, LE
//	2       the length of the value, LE
//	…       the store key with its timestamp, and the value
//
// # Concurrency
//
// One goroutine at a time changes a Cache. Find and Location.Read may be called at any time.
package rowfile
