// Package hash assigns consecutive numbers to the distinct keys of rows. It is the hash table
// behind GROUP BY, DISTINCT and hash joins.
//
// A Table consists of several open-addressing tables. It first turns each key column into a fixed
// number of bits:
//
//	bool, int2, int4, date, oid    1 or 32 bits, plus one for NULL
//	int8, timestamp(tz), float     64 bits, plus one for NULL
//	text, bytea, numeric,          31 bits: the value's number in a separate table for that
//	uuid, interval                 column
//
// The packed size of a key selects the kind of table. A key of up to 64 bits goes into a word
// table, whose slots hold the keys themselves. A key of up to 128 bits goes into a pair table,
// whose slots hold a hash and the key's number; the keys are stored separately. A longer key takes
// several tables: one table assigns a number to the first columns, and the next table packs that
// number together with further columns. A key of a single column needs no packing. If its values
// are integers that lie close together or at even steps, they index an array instead of a hash table (directTable).
//
// The per-column tables work the same way. Values of up to 7 bytes go into a word table and values
// of up to 15 bytes into a pair table. Only longer values are compared in an arena. Each value of a
// dictionary vector is looked up once, and its codes then map directly to numbers.
//
// Sorted input has runs of equal keys. Table.Map looks up only the first row of each run, and
// Table.Runs reports where the runs end. Finding the runs is free if one key column is already
// run-length encoded (vector.Runs) and all other key columns are constant. Otherwise Map expands
// such a column to one value for each row.
//
// Keys are compared as in GROUP BY: NULL equals NULL, NaN equals NaN, -0 equals 0, 1.10 equals 1.1,
// and 24 hours equal one day. The first key seen represents its group.
//
// # Concurrency
//
// A Table is used by one goroutine. Find changes only scratch memory, so several goroutines can
// search one table if each has its own Finder.
package hash
