// Package segment stores the rows of idle shards by column, and reads them.
//
// A segment holds the shards of one table that are in the same replication group and the same slice
// group (Block). For each shard it records the newest commit that it includes. If the shard has a
// newer commit, a reader must find the changes in the row versions.
//
// For a shard that still has its parts or versions, the segment is only a copy. Once the shard's
// parts are sealed (mvcc.Sealed), the segment is the only place that has its rows. All replicas
// have identical segments.
//
// # Format
//
// The header is stored under keys.Segment. Its integers are little-endian.
//
//	offset  bytes  field
//	0       2      magic "TS"
//	2       1      version 4; version 3 has no times, and version 2 no sorted shards or order either
//	3       1      flags, which earlier releases ignore and clear. Bit 0: a first order column of a
//	               type like uuid or numeric is sorted by value. Bit 1: Header.HasDefaults
//	4       4      generation
//	8       4      number of shards
//	12      2      number of columns
//	14      2      number of row groups
//	16      28·…   shards in order: ID in 16 bytes (keys.AppendShard), newest commit u64,
//	               rows u31, whether the rows are sorted u1
//	…       4·…    columns: ID u16, type u16; column 0 has the row IDs of a table without a
//	               primary key
//	…       10·…   row groups: rows u32, the generation that wrote it u32, its number within
//	               that generation u16
//	…       2+2·…  sort order: the number of columns, then the ID of each
//	…       17·…   times of the shards: whether they are known u8, the earliest i64, the latest i64
//	…       4      crc32c of all preceding bytes
//
// Rows are stored shard after shard, and are divided into row groups that may span shards. Each
// column of each row group is one chunk (package encoding), stored under keys.AppendColumn.
//
// A string column with no NULLs and few distinct values also has a domain: a chunk with its sorted
// distinct values, stored under row group number 65535. The domain may include values that no row
// has any more.
//
// # Summaries
//
// A Summary has the bounds of the keys that a shard has in one index, and a Bloom filter. It is stored
// under keys.KindSummary, whether or not the shard is in a segment, and counts only while the shard's
// newest commit is the one that it names.
//
//	offset  bytes  field
//	0       1      version 1
//	1       8      commit
//	9       4      length of the filter
//	13      1      number of columns, at most 4
//	14      …      for each column: the lengths of its least and its greatest value u8, then both values
//	…       …      the filter, if it has at most 256 bytes
//
// A larger filter is stored under keys.KindFilter, after the same commit. Each value sets six bits, which
// eachFilterBit derives from its xxHash64.
//
// # Writing
//
// A Writer keeps the row groups of unchanged shards and writes the others as a new generation, in
// several batches. One final batch writes the header and deletes the chunks that it no longer
// names. A reader with a snapshot therefore sees either the old or the new segment. The data store
// preserves the order of batches in a crash, so a header never survives without its chunks.
//
// # Reading
//
// Scans read chunks in place, in the store's memory. Lookups of single rows get chunks from a
// Cache, which all readers of a store share.
package segment
