// Package mvcc stores rows as timestamped versions. It defines how a row is encoded, how a
// transaction's writes are encoded for the log, and how versions are found and scanned. It works on
// one replica's store and knows nothing about transactions, because only committed writes become
// versions.
//
// # Versions
//
// The versions of a row are keys of kind keys.KindRow that differ only in their timestamp, which is
// the commit timestamp of the writing transaction. A read at timestamp R sees the newest version at
// or below R. An empty value is a tombstone. Any other value is a row or a forwarding entry (stub).
//
// The recent versions of a busy shard are not under those keys, but in its journal (package
// directory). Scanners and Seekers merge both, so all reads of versions must go through them.
//
// # Row value
//
//	offset  bytes   field
//	0       2       u16 LE: bits 0–1 the width w of an end offset (0: 1 byte, 1: 2, 2: 4),
//	                bit 2 a null bitmap is present, bit 3 a stub, bits 4–15 the stored columns c
//	2       f       fixed-width columns, LE: boolean takes 1 byte, int2 2, int4, date and
//	                float4 4, uuid and interval 16, all others 8; zero if NULL
//	2+f     ⌈c/8⌉   null bitmap (only with bit 2): a set bit means NULL
//	…       w·v     the exclusive end offsets of the v variable-width columns, counted from the
//	                start of the first
//	…       …       the bytes of text, varchar, bytea and numeric columns
//
// Columns are stored in the order of their IDs. A column of the row key is left out if the key
// holds its exact value (keys.Lossless).
//
// Adding a column does not rewrite rows. New columns come last, so older columns keep their
// offsets, and a value with too few columns reads as schema.Column.Missing for the rest. A dropped
// column (schema.Table.Dropped) also keeps its place, and is NULL in rows written after the drop.
//
// A stub is the u16 LE value 8 followed by a 16-byte shard ID. It is stored in the shard where a
// primary key is checked for uniqueness, and names the shard that holds the row. That is an
// overflow shard of the same slice, or a shard of any slice if the key lacks the time column. Scans
// skip stubs.
//
// # Row key
//
// The row key consists of the primary key's columns, none of them nullable. In a table without a
// primary key it is a row ID, u64 BE, that is unique in the table. In tables created by earlier
// releases (schema.Table.OrderedKeys), the OrderBy columns precede the row ID and are all encoded
// as nullable.
//
// # Parts
//
// A part stores many rows of one shard by column, under one key. In a table without a primary key,
// a part holds the rows of one Insert, or rows that package seal has packed. In a time-partitioned
// table with a primary key it holds the rows of an idle shard, provided that each row's encoded key
// can be rebuilt from its primary key columns (Codec.Packs).
//
// A part counts as one version of each of its rows. A row that is updated or deleted later gets a
// separate version, which always overrides the part, whatever their timestamps. A tombstone must
// therefore be kept as long as the part. The part is removed when all its rows have versions.
//
// In the store, a part is preceded by its commit timestamp, u64 LE. Without a primary key, its
// format is:
//
//	offset  bytes   field
//	0       1       format 1
//	1       4       rows, u32 LE, 1 … PartRows
//	5       …       for each column: ID u16 LE, length u32 LE, chunk (package encoding) without
//	                its padding. Column 0 has the row IDs, ascending. A missing column was added
//	                to the table later.
//
// With a primary key, the key's columns replace the row IDs. The rows are in key order, and a
// lookup builds their row keys as it searches:
//
//	offset  bytes   field
//	0       1       format 3
//	1       4       rows, u32 LE, 1 … PartRows
//	5       1+2·k   k, then the IDs of the k key columns, u16 LE. If 128 is added to k, their
//	                types follow, u16 LE (Codec.HasTypedKey).
//	…       4+l     l, u32 LE, then the row key of the last row
//	…       …       columns as above, without column 0
//	…       64      zeros: the padding of the last chunk
//
// When the rows have moved into a segment (package segment), a sealed part (Sealed) points to them:
//
//	offset  bytes   field
//	0       1       format 2
//	1       4       rows, u32 LE, 1 … PartRows
//	5       8       the segment's slice group (block), i64 LE
//	13      8       ID of the last row, u64 LE; the first row's ID is in the key
//	21      4       position of the first row among the shard's rows in the segment, u32 LE;
//	                all ones if the rows are scattered and must be found by their IDs
//	25      2       the last column that the rows have, u16 LE; later ones were added since
//
// Format 5 is for scattered rows that index entries point to. It continues with the length of a chunk,
// u32 LE, that chunk with the row IDs, and a chunk with their positions among the shard's rows.
//
// If the rows at a stored position have other IDs, the segment has been sorted again, and the rows
// are found by their IDs.
//
// With a primary key, the segment is sorted by that key, and the sealed part is:
//
//	offset  bytes   field
//	0       1       format 4
//	1       4       rows, u32 LE, 1 … PartRows
//	5       8       the segment's slice group (block), i64 LE
//	13      4       position of the first row among the shard's rows in the segment, u32 LE
//	17      2       the last column that the rows have, u16 LE
//	19      …       the key columns and the last row key, as in format 3
//
// # Write set
//
// A write set lists a transaction's writes in one group, in order. A later write of a key overrides
// an earlier one. Raft entries and staged chunks carry write sets.
//
//	offset  bytes   field
//	0       1       format 1
//	1       …       blocks
//
//	offset  bytes   field of a block
//	0       16      shard, as keys.AppendShard
//	16      8       check timestamp, u64 LE
//	24      4       length of the writes, u32 LE
//	28      4       number of writes, u32 LE, ≥ 1
//	32      …       for each write: u8 kind | check << 4 | 0x80 for an index entry; uvarint key
//	                length; uvarint value length (absent for tombstones and locks); the row key
//	                or index entry; the value. For a part, the key is that of its first row.
//
// From cluster level 4, one of a block's writes may be a time hint (WriteSet.HintTimes): the byte
// 0x0f, the number of row writes after it that it covers, u32 LE, and their first and last time,
// i64 LE each. Iterators skip the hint and report it through Writes.Times.
//
// From cluster level 16, a write may have a prefix (WriteSet.NoteGrowth): the byte 0x0e and a varint.
//
// # Invariants
//
//   - M1: the result of a scan at R depends only on the versions at or below R. A Collector removes
//     no version that is visible at or above its timestamp, and gaps hide only ranges without
//     versions, or whose keys were all deleted at or below R.
//   - M2: decoding invalid bytes from a disk or a peer returns a *CorruptError. It never panics or
//     reads out of bounds.
//   - M3: a morsel's rows are ordered by shard and row key, and each row appears once.
//   - M4: the key ranges of a shard's parts do not overlap. An Insert takes all its row IDs from
//     the timestamp oracle at once, and rows are packed only when all future rows will have higher
//     IDs. Rows with primary keys arrive in any order, so they are packed a whole shard at a time,
//     and later rows are stored as versions.
//
// # Concurrency
//
// A Codec is immutable and may be shared. Encoders, write sets, scanners and morsels are used by
// one goroutine at a time.
//
// # Why a long row is one value
//
// Every reader, the garbage collector and the sealer would have to know about out-of-line values
// like PostgreSQL's TOAST. So a row of up to 16 MiB is one log entry, and morsels and parts are
// limited by bytes as well as by rows. The price is that the group's other commits wait behind such
// an entry, and that updating any column sends the whole row through the log.
package mvcc
