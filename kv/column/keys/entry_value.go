package keys

import "encoding/binary"

// The first byte of an index entry's value says how the rest names the row.
const (
	EntryHere    = 1 // a uvarint follows: how many bytes at the key's end are the row key
	EntryLocator = 2 // the row's locator follows
)

// AppendLocalValue appends the value of an index entry that is stored in the shard of its row. The key
// of that entry ends with a row key of the given length.
func AppendLocalValue(dst []byte, rowKeyLen int) []byte {
	return binary.AppendUvarint(append(dst, EntryHere), uint64(rowKeyLen))
}
