package mvcc

// RecordKey orders the pieces of the records of one transaction (package feed). Its high half is the number
// of the record's last change, counted from 1. Its low half rises to all ones in the record's last piece.
type RecordKey uint64

const (
	// RecordKeyLen is the length of a RecordKey in a write, where it is big-endian.
	RecordKeyLen = 8
	// MaxChanges bounds the numbers, because each takes a timestamp. So many are a second's worth.
	MaxChanges = 1 << 28
)

// NewRecordKey returns the key of a piece that so many more follow.
func NewRecordKey(lastChange uint32, piecesLeft int) RecordKey {
	return RecordKey(lastChange)<<32 | RecordKey(^uint32(piecesLeft))
}

// LastChange returns the number of the record's last change.
func (k RecordKey) LastChange() uint32 { return uint32(k >> 32) }

// IsLastPiece reports whether the piece ends its record.
func (k RecordKey) IsLastPiece() bool { return ^uint32(k) == 0 }

// RecordBytes returns the size of the records in an encoded write set, from the block at an offset on.
func RecordBytes(ws []byte, offset int) (size int) {
	for offset < len(ws) {
		b, next, err := NextBlock(ws, offset)
		if err != nil {
			break
		}
		if b.Shard.Table == 0 {
			size += next - offset
		}
		offset = next
	}
	return size
}
