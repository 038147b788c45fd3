// Package indexkey encodes the entries of indexes, and decides in which shard each is stored. Writes,
// scans and the validation of serializable transactions share it.
//
// # Entries
//
// An index entry is a key of kind keys.KindIndex: the index ID (u32 BE), then the indexed values
// as keys.AppendIndexed encodes them. The row key follows if other rows may have the same values,
// that is, if the index is not unique or one of the values is NULL.
//
//	index                                  shard that stores the entry
//	not unique                             the row's shard
//	unique, includes the time column and   overflow number 0 of the row's slice and partition
//	the partition columns
//	any other unique index                 partition IndexPartition + hash(values) % 8
//
// The first byte of an entry's value says how to find the row:
//
//	1   the row is in this shard; a uvarint follows: the length of the row key that ends the entry
//	2   the row's locator follows; it is out of date if the row's shard has moved or merged
package indexkey
