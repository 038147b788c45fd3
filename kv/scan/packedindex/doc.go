// Package packedindex replaces the entries of an index in a packed shard by a position list, and reads
// indexes in either form.
//
// An entry repeats the indexed values and the row key, which the shard's segment already has. A
// position list stores only the positions of the shard's rows in that segment, in the order of the
// index. A Scanner turns those positions into ordinary entries again, so its callers see no difference.
// Writers and the garbage collector do not know about lists. They write and remove entries as always.
//
// CanPack says which indexes can have lists. Package seal decides when a shard gets one, and
// replica.Local.PackIndexes stores it.
//
// # The three states of a shard
//
// A mark says that a shard does not store all entries of an index. It stays as long as the shard and
// the index. A list comes and goes with the shard's copy in a segment.
//
//	the shard has              a Scanner reads
//	no mark                    the stored entries
//	a mark and a valid list    the list (list.go), merged with the stored entries
//	a mark and no valid list   the visible rows (rows.go), which it filters and sorts
//
// A lost list therefore costs time, but no rows. The third state follows a move, a merge, or the
// repacking of a changed shard, and lasts until the sealer has written the segment and a new list.
//
// A listed row may have changed since the segment was written. It then has a version, and its listed
// entry counts only if that version has the same indexed values (changes.go). Otherwise the writer has
// stored the row's new entry. The tombstone of the old entry is of no use, because it gets collected.
// A node remembers the outdated entries at the start of a range, which a queue's leases would pass (consumed.go).
//
// # Searching
//
// Reading the indexed values of one row may load a whole chunk of each column, so a search avoids
// rows that it does not return. A page has blocks of 64 positions, with a separator key between each two.
// In a block, each entry has a hint: the place of its key between the two separators, in up to 192
// steps. Only the entries that have the same hint as the search key must be read to compare them.
//
// # Format 1
//
// All keys are of kind keys.KindList, and begin with the shard and the index ID. Below, an entry is
// what follows that ID in the key of a stored entry: the indexed values and the row key.
//
// The key of a page ends with the page's last entry, and that of the last page with the byte FE. The
// key of the mark ends with FF, and its value is the byte 1. So one seek finds the page for a search key,
// or else the mark, or else nothing. A page has up to 1,024 positions:
//
//	bytes    field
//	1        format 1
//	8        the commit that the segment's header has for the shard, u64 LE
//	8        a commit of the shard at which no row differed from the segment, or 0, u64 LE
//	uvarint  the number of positions
//	…        the first entry, as a separator
//	…        the blocks, each followed by a separator; the last separator is the last entry
//
// A separator is the length of the prefix that it shares with the separator before it, the length of
// its rest, both as uvarints, and that rest. A separator between two blocks is above the entries before
// it, and not above those after it. A block is:
//
//	bytes    field
//	1        the width w of a position in bits, plus 128 if the block has hints
//	uvarint  the least position
//	0 or 32  the hints in unary code: bit h+i is set if entry i has the hint h
//	…        each position minus the least, in w bits, least significant bit first
//
// hintScale in page.go defines the hints. A block whose entries all have the same values has none.
//
// # Invariants
//
//   - L1: a shard that lacks the entry of a visible row has the mark. The mark is written in the same
//     batch that deletes the entries. It goes through the log if CREATE INDEX leaves the entries out.
//   - L2: entries are deleted only if the shard has had no commit since they were read, and if no
//     transaction reads an older state of the shard.
//   - L3: an entry is deleted only after Build has found it in the list.
//   - L4: a list is valid only for the copy of the shard that it names. The sealer deletes the pages
//     before it sorts that copy again, or replaces the shard's sealed parts with ordinary ones. So while
//     a list is valid, the shard's versions show all changes to its listed rows.
//   - L5: a move copies the marks, and a merged shard is marked if any source was. Neither copies pages.
//     A shard gets no mark while it is being copied.
//   - L6: a marked shard is not in the directory (package directory).
//   - L7: whatever needs all entries of a shard reads them through a Scanner.
package packedindex
