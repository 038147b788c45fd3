package keys

import (
	"encoding/binary"
	"fmt"

	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/meta/schema"
)

// Kind is the byte after the group: what the key holds.
type Kind byte

const (
	KindApplied Kind = 0x01
	KindRow     Kind = 0x10
	KindIndex   Kind = 0x11
	KindPage    Kind = 0x14
	KindBody    Kind = 0x15
	KindPart    Kind = 0x20
	KindList    Kind = 0x21
	KindSegment Kind = 0x31
	KindColumn  Kind = 0x32
	KindSummary Kind = 0x33
	KindFilter  Kind = 0x34
	KindChunk   Kind = 'p'
	KindShard   Kind = 's'
	KindTxn     Kind = 'x'
)

// DataKinds returns the kinds that hold the data of tables. Their keys go on with the table's storage ID.
func DataKinds() []Kind {
	return []Kind{KindRow, KindIndex, KindPage, KindBody, KindPart, KindList, KindSegment, KindColumn, KindSummary, KindFilter}
}

// Sizes of the parts of a key, in bytes.
const (
	ShardLen = 16
	TxnLen   = 16
	// RowOffset is where the row key begins in a key of KindRow.
	RowOffset = 4 + 1 + ShardLen
	// EntryOffset is where the indexed values begin in a key of KindIndex or KindList.
	EntryOffset = RowOffset + 4
	// VersionLen is what AppendVersion appends: 00, timestamp, 09.
	VersionLen = 1 + 8 + 1
	suffixLen  = 9
)

// AppendPrefix appends the group and the kind.
func AppendPrefix(dst []byte, g schema.GroupID, k Kind) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(g)), byte(k))
}

// AppendShard appends the 16 bytes of s, whose byte order is ShardID.Compare.
func AppendShard(dst []byte, s schema.ShardID) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(s.Table))
	dst = binary.BigEndian.AppendUint64(dst, uint64(s.Start)^1<<63)
	dst = binary.BigEndian.AppendUint16(dst, s.PackedPartition())
	return binary.BigEndian.AppendUint16(dst, s.Sequence)
}

// Shard decodes what AppendShard appended; src has at least ShardLen bytes.
func Shard(src []byte) schema.ShardID {
	_ = src[ShardLen-1]
	partition, tier := schema.UnpackPartition(binary.BigEndian.Uint16(src[12:]))
	return schema.ShardID{
		Table:     schema.TableID(binary.BigEndian.Uint32(src)),
		Start:     int64(binary.BigEndian.Uint64(src[4:]) ^ 1<<63),
		Partition: partition,
		Tier:      tier,
		Sequence:  binary.BigEndian.Uint16(src[14:]),
	}
}

// AppendRowPrefix appends group, KindRow and shard: what a row key, AppendVersion
// or AppendEnd is to follow.
func AppendRowPrefix(dst []byte, g schema.GroupID, s schema.ShardID) []byte {
	return AppendShard(AppendPrefix(dst, g, KindRow), s)
}

// AppendIndexPrefix appends group, KindIndex and shard: what an entry's key and then
// AppendVersion or AppendEnd is to follow.
func AppendIndexPrefix(dst []byte, g schema.GroupID, s schema.ShardID) []byte {
	return AppendShard(AppendPrefix(dst, g, KindIndex), s)
}

// AppendIndex appends what the keys of one index in a shard begin with. kind is KindIndex or KindList.
func AppendIndex(dst []byte, g schema.GroupID, kind Kind, s schema.ShardID, index schema.TableID) []byte {
	return binary.BigEndian.AppendUint32(AppendShard(AppendPrefix(dst, g, kind), s), uint32(index))
}

// AfterEntries is a byte above the first byte of all indexed values.
const AfterEntries = 0xfe

// markByte ends the key of a mark, which thus follows all pages of its index.
const markByte = 0xff

// AppendMark appends the key which says that a shard does not store all entries of an index (package packedindex).
func AppendMark(dst []byte, g schema.GroupID, s schema.ShardID, index schema.TableID) []byte {
	return AppendEnd(append(AppendIndex(dst, g, KindList, s, index), markByte))
}

// MarkValue returns the value of a mark, which is only its format.
func MarkValue() []byte { return []byte{1} }

// IsMark reports whether a store key is one that AppendMark makes.
func IsMark(key []byte) bool {
	return len(key) == EntryOffset+2 && Kind(key[4]) == KindList && key[EntryOffset] == markByte && key[EntryOffset+1] == 0
}

// Group returns the group of a store key.
func Group(key []byte) schema.GroupID { return schema.GroupID(binary.BigEndian.Uint32(key)) }

// Index returns the index of a store key of KindIndex or KindList.
func Index(key []byte) schema.TableID {
	return schema.TableID(binary.BigEndian.Uint32(key[RowOffset:]))
}

// AppendVersion ends a key of KindRow or KindIndex with a timestamp, which is not 0. Seeking to
// it finds the newest version at or below ts.
func AppendVersion(dst []byte, ts schema.Timestamp) []byte {
	invariants.Check(ts != 0, "keys: version at timestamp 0")
	dst = append(dst, 0)
	dst = binary.BigEndian.AppendUint64(dst, uint64(ts))
	return append(dst, suffixLen)
}

// AppendEnd ends a key that has no timestamp. It sorts before all keys that the
// bytes before it are a prefix of, so it also ends a bound.
func AppendEnd(dst []byte) []byte { return append(dst, 0) }

// AppendAfter appends a bound above every key that begins with prefix, which must
// hold a byte below 0xff.
func AppendAfter(dst, prefix []byte) []byte {
	for n := len(prefix); n > 0; n-- {
		if prefix[n-1] != 0xff {
			dst = append(dst, prefix[:n]...)
			dst[len(dst)-1]++
			return append(dst, 0)
		}
	}
	panic("keys: no key after 0xff…")
}

// Applied is the key of a group's applied state.
func Applied(g schema.GroupID) []byte { return AppendEnd(AppendPrefix(nil, g, KindApplied)) }

// ShardState is the key of a shard's state.
func ShardState(g schema.GroupID, s schema.ShardID) []byte {
	return AppendEnd(AppendShard(AppendPrefix(nil, g, KindShard), s))
}

// Txn is the key of a transaction's record or PREP.
func Txn(g schema.GroupID, txn [TxnLen]byte) []byte {
	return AppendEnd(append(AppendPrefix(nil, g, KindTxn), txn[:]...))
}

// Chunk is the key of a staged write set.
func Chunk(g schema.GroupID, txn [TxnLen]byte, chunk uint32) []byte {
	k := append(AppendPrefix(nil, g, KindChunk), txn[:]...)
	return AppendEnd(binary.BigEndian.AppendUint32(k, chunk))
}

// Bounds returns the half-open range of all keys that begin with the prefix.
func Bounds(prefix []byte) (from, to []byte) {
	n := len(prefix) + 1
	both := make([]byte, 2*n)
	return AppendEnd(append(both[:0:n], prefix...)), AppendAfter(both[n:n], prefix)
}

// GroupBounds returns the half-open range of a group.
func GroupBounds(g schema.GroupID) (from, to []byte) {
	return Bounds(binary.BigEndian.AppendUint32(nil, uint32(g)))
}

// KindBounds returns the half-open range of one kind in a group.
func KindBounds(g schema.GroupID, k Kind) (from, to []byte) {
	return Bounds(AppendPrefix(nil, g, k))
}

// AppendPart appends the key of a part: rows of a shard whose first has the row key, an id.
func AppendPart(dst []byte, g schema.GroupID, s schema.ShardID, rowKey []byte) []byte {
	return AppendEnd(append(AppendShard(AppendPrefix(dst, g, KindPart), s), rowKey...))
}

// Segment is the key of the header of a segment: the columnar copy of the shards of
// a table whose ranges lie in one block, named by its start.
func Segment(g schema.GroupID, t schema.TableID, block int64) []byte {
	return AppendEnd(AppendBlock(nil, g, KindSegment, t, block))
}

// AppendColumn appends the key of one column of one row group of a segment in its
// generation gen.
func AppendColumn(dst []byte, g schema.GroupID, t schema.TableID, block int64, gen uint32, c schema.ColumnID, rows uint16) []byte {
	dst = binary.BigEndian.AppendUint32(AppendBlock(dst, g, KindColumn, t, block), gen)
	dst = binary.BigEndian.AppendUint16(dst, uint16(c))
	return AppendEnd(binary.BigEndian.AppendUint16(dst, rows))
}

// ColumnBounds returns the half-open range of the columns of a segment in its
// generations [from, to).
func ColumnBounds(g schema.GroupID, t schema.TableID, block int64, from, to uint32) (lo, hi []byte) {
	bound := func(gen uint32) []byte {
		return AppendEnd(binary.BigEndian.AppendUint32(AppendBlock(nil, g, KindColumn, t, block), gen))
	}
	return bound(from), bound(to)
}

// AppendBlock appends the prefix of the keys of one kind that belong to a block.
func AppendBlock(dst []byte, g schema.GroupID, k Kind, t schema.TableID, block int64) []byte {
	dst = binary.BigEndian.AppendUint32(AppendPrefix(dst, g, k), uint32(t))
	return binary.BigEndian.AppendUint64(dst, uint64(block)^1<<63)
}

// TableBounds returns the half-open range of a table's keys in a group, for KindShard or one of
// DataKinds.
func TableBounds(g schema.GroupID, k Kind, t schema.TableID) (from, to []byte) {
	return Bounds(binary.BigEndian.AppendUint32(AppendPrefix(nil, g, k), uint32(t)))
}

// ShardBounds returns the half-open range of a shard's rows.
func ShardBounds(g schema.GroupID, s schema.ShardID) (from, to []byte) {
	return Bounds(AppendRowPrefix(nil, g, s))
}

// ChunkBounds returns the half-open range of a transaction's staged chunks.
func ChunkBounds(g schema.GroupID, txn [TxnLen]byte) (from, to []byte) {
	return Bounds(append(AppendPrefix(nil, g, KindChunk), txn[:]...))
}

// Key is a decoded key. Which fields count depends on Kind.
type Key struct {
	Group schema.GroupID
	Kind  Kind
	Shard schema.ShardID   // KindRow, KindIndex, KindPart, KindList, KindShard
	Row   []byte           // KindRow and KindPart: the row key, KindIndex and KindList: the entry's; aliases the key
	TS    schema.Timestamp // KindRow, KindIndex
	Txn   [TxnLen]byte     // KindTxn, KindChunk
	Chunk uint32           // KindChunk
	Table schema.TableID   // KindSegment
	Block int64            // KindSegment
	Index schema.TableID   // KindSummary and KindFilter, which also have Shard, Table and Block
}

// FormatError says why bytes are no key or no value of a key.
type FormatError struct {
	Reason string
	Bytes  []byte // what was decoded; aliases the caller's slice
}

func (e *FormatError) Error() string { return fmt.Sprintf("keys: %s in %x", e.Reason, e.Bytes) }

// Decode takes a whole key apart. It returns a *FormatError for bytes that are none
// of those that doc.go draws.
func Decode(key []byte) (Key, error) {
	bad := func(reason string) (Key, error) { return Key{}, &FormatError{reason, key} }
	if len(key) < 6 {
		return bad("short key")
	}
	k := Key{Group: schema.GroupID(binary.BigEndian.Uint32(key)), Kind: Kind(key[4])}
	body := key[5:]
	if k.Kind == KindRow || k.Kind == KindIndex {
		n := len(body) - VersionLen
		if n <= ShardLen {
			return bad("short row key")
		}
		if body[n] != 0 || body[len(body)-1] != suffixLen {
			return bad("row key without version")
		}
		k.Shard, k.Row = Shard(body), body[ShardLen:n]
		k.TS = schema.Timestamp(binary.BigEndian.Uint64(body[n+1:]))
		return k, nil
	}
	if body[len(body)-1] != 0 {
		return bad("key without end")
	}
	body = body[:len(body)-1]
	want := 0
	switch k.Kind {
	case KindApplied:
	case KindShard:
		want = ShardLen
	case KindPart:
		want = ShardLen + 8
	case KindList:
		want = max(len(body), ShardLen+4+1)
	case KindTxn:
		want = TxnLen
	case KindChunk:
		want = TxnLen + 4
	case KindSegment:
		want = 4 + 8
	case KindColumn:
		want = 4 + 8 + 4 + 2 + 2
	case KindSummary, KindFilter:
		want = 4 + 8 + 4 + ShardLen
	default:
		return bad("unknown kind")
	}
	if len(body) != want {
		return bad("wrong length")
	}
	switch k.Kind {
	case KindShard:
		k.Shard = Shard(body)
	case KindPart, KindList:
		k.Shard, k.Row = Shard(body), body[ShardLen:]
	case KindSummary, KindFilter:
		k.Index, k.Shard = schema.TableID(binary.BigEndian.Uint32(body[12:])), Shard(body[16:])
		fallthrough
	case KindSegment:
		k.Table, k.Block = schema.TableID(binary.BigEndian.Uint32(body)), int64(binary.BigEndian.Uint64(body[4:])^1<<63)
	case KindTxn:
		copy(k.Txn[:], body)
	case KindChunk:
		copy(k.Txn[:], body)
		k.Chunk = binary.BigEndian.Uint32(body[TxnLen:])
	}
	return k, nil
}
