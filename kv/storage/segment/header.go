package segment

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// ID names a segment.
type ID struct {
	Group schema.GroupID
	Table schema.TableID
	Block int64 // as Block or Span gives
}

// blockSlices is how many neighbouring slices make a block.
const blockSlices = 96

// Block returns the block of a shard that begins at start: the start of 96 slices
// of the table, 0 for a keyed table.
func Block(t *schema.Table, start int64) int64 {
	const far = 1 << 60
	if !t.Sliced() {
		return 0
	}
	width := t.Width
	if width > far/blockSlices || start > far || start < -far || t.Origin > far || t.Origin < -far {
		return start // infinity, or slices of centuries
	}
	width *= blockSlices
	k := (start - t.Origin) / width
	if start-t.Origin < k*width {
		k--
	}
	return t.Origin + k*width
}

// Shard is the part of a shard in a segment.
type Shard struct {
	ID     schema.ShardID
	LastTS schema.Timestamp // of the shard's newest commit: what the segment holds
	Rows   uint32
	// Sorted says that the rows are sorted by the header's Order, NULLs anywhere.
	Sorted bool
	Times  Times
}

// RowIDs is the column of the row ids, which the segments of a table without a primary key
// have behind the others.
var RowIDs = Column{ID: 0, Type: types.Int8}

// Column is a column of a segment.
type Column struct {
	ID   schema.ColumnID
	Type types.ID
}

// Header describes a segment.
type Header struct {
	Generation uint32
	Shards     []Shard // in order
	Columns    []Column
	Groups     []RowGroup
	Order      []schema.ColumnID // by which shards may be sorted
	// HasDefaults says that rows which are older than a column have its schema.Column.Missing. Earlier
	// releases stored NULL there.
	HasDefaults bool
}

// Column returns the column with an ID, if the segment has it.
func (h *Header) Column(id schema.ColumnID) (_ Column, ok bool) {
	for _, c := range h.Columns {
		if c.ID == id {
			return c, true
		}
	}
	return Column{}, false
}

// RowGroup is a row group of a segment: Number is its own among those of the generation that
// wrote it, which may be an older one than the header's.
type RowGroup struct {
	Rows       uint32
	Generation uint32
	Number     uint16
}

// Group returns the number of the row group that has a row, and its first row.
func (h *Header) Group(row int) (group, first int) { return new(Cursor).Group(h, row) }

// Cursor finds the row groups of rows that lie near each other. The zero value is ready.
type Cursor struct {
	header       *Header
	group, first int
}

// Group is h.Group.
func (c *Cursor) Group(h *Header, row int) (group, first int) {
	if c.header == h {
		group, first = c.group, c.first
	}
	for row < first {
		group--
		first -= int(h.Groups[group].Rows)
	}
	for first+int(h.Groups[group].Rows) <= row {
		first += int(h.Groups[group].Rows)
		group++
	}
	*c = Cursor{h, group, first}
	return group, first
}

// ErrCorrupt is returned for bytes that are no header, and for chunks that are not
// there or do not fit it.
var ErrCorrupt = errors.New("segment: damaged segment")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const (
	headerLen = 16
	shardLen  = keys.ShardLen + 8 + 4
	groupLen  = 4 + 4 + 2
	magic     = 0x5354 // "TS"
	version   = 3
	// versionTimed ends with the times of the shards, in timesLen bytes each.
	versionTimed = 4
	timesLen     = 1 + 8 + 8
	// versionPlain has neither an order nor sorted shards.
	versionPlain = 2
	sortedFlag   = 1 << 31 // in the rows of a shard
	// byValueFlag says that the sorted shards are in the order of package keys; see needsValueSort.
	byValueFlag  = 1
	defaultsFlag = 2 // Header.HasDefaults
)

// needsValueSort reports whether earlier releases sorted the segment's first order column in a way
// that cannot be searched: by half of a uuid, or by the stored bytes of a value like 1.50.
func (h *Header) needsValueSort() bool {
	if len(h.Order) == 0 || !slices.Contains(h.Columns, RowIDs) { // a primary key has its own order
		return false
	}
	return slices.ContainsFunc(h.Columns, func(c Column) bool {
		kind, _ := vector.LookupKind(c.Type)
		return c.ID == h.Order[0] && (kind == vector.Word128 || !keys.Lossless(types.Type{ID: c.Type}))
	})
}

func (h *Header) encode() []byte {
	b := binary.LittleEndian.AppendUint16(nil, magic)
	flags := byte(0)
	if h.needsValueSort() {
		flags |= byValueFlag
	}
	if h.HasDefaults {
		flags |= defaultsFlag
	}
	b = append(b, version, flags)
	b = binary.LittleEndian.AppendUint32(b, h.Generation)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(h.Shards)))
	b = binary.LittleEndian.AppendUint16(b, uint16(len(h.Columns)))
	b = binary.LittleEndian.AppendUint16(b, uint16(len(h.Groups)))
	for _, s := range h.Shards {
		b = keys.AppendShard(b, s.ID)
		b = binary.LittleEndian.AppendUint64(b, uint64(s.LastTS))
		rows := s.Rows
		if s.Sorted {
			rows |= sortedFlag
		}
		b = binary.LittleEndian.AppendUint32(b, rows)
	}
	for _, c := range h.Columns {
		b = binary.LittleEndian.AppendUint16(b, uint16(c.ID))
		b = binary.LittleEndian.AppendUint16(b, uint16(c.Type))
	}
	for _, g := range h.Groups {
		b = binary.LittleEndian.AppendUint32(b, g.Rows)
		b = binary.LittleEndian.AppendUint32(b, g.Generation)
		b = binary.LittleEndian.AppendUint16(b, g.Number)
	}
	b = binary.LittleEndian.AppendUint16(b, uint16(len(h.Order)))
	for _, c := range h.Order {
		b = binary.LittleEndian.AppendUint16(b, uint16(c))
	}
	if slices.ContainsFunc(h.Shards, func(s Shard) bool { return s.Times.IsKnown }) {
		b[2] = versionTimed
		for _, s := range h.Shards {
			if b = append(b, 0); s.Times.IsKnown {
				b[len(b)-1] = 1
			}
			b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, uint64(s.Times.Min)), uint64(s.Times.Max))
		}
	}
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func decodeHeader(b []byte) (*Header, error) {
	if len(b) < headerLen+4 || binary.LittleEndian.Uint16(b) != magic || b[2] < versionPlain || b[2] > versionTimed {
		return nil, ErrCorrupt
	}
	h := &Header{Generation: binary.LittleEndian.Uint32(b[4:]), HasDefaults: b[3]&defaultsFlag != 0}
	shards, columns, groups := int64(binary.LittleEndian.Uint32(b[8:])), int64(binary.LittleEndian.Uint16(b[12:])), int64(binary.LittleEndian.Uint16(b[14:]))
	end := headerLen + shards*shardLen + columns*4 + groups*groupLen
	order := int64(0) // its bytes
	if b[2] >= version && end+2 <= int64(len(b)) {
		order = 2 * int64(binary.LittleEndian.Uint16(b[end:]))
		end += 2 + order
	}
	timesAt := end
	if b[2] == versionTimed {
		end += shards * timesLen
	}
	if end+4 != int64(len(b)) || crc32.Checksum(b[:end], castagnoli) != binary.LittleEndian.Uint32(b[end:]) {
		return nil, ErrCorrupt
	}
	flags, times, b := b[3], b[timesAt:end], b[headerLen:]
	var rows, grouped uint64
	h.Shards = make([]Shard, shards)
	for i := range h.Shards {
		h.Shards[i] = Shard{
			ID: keys.Shard(b), LastTS: schema.Timestamp(binary.LittleEndian.Uint64(b[keys.ShardLen:])),
			Rows: binary.LittleEndian.Uint32(b[keys.ShardLen+8:]) &^ sortedFlag, Sorted: b[keys.ShardLen+11]>>7 != 0,
		}
		if at := i * timesLen; at < len(times) && times[at] != 0 {
			h.Shards[i].Times = Times{int64(binary.LittleEndian.Uint64(times[at+1:])), int64(binary.LittleEndian.Uint64(times[at+9:])), true}
		}
		rows += uint64(h.Shards[i].Rows)
		b = b[shardLen:]
	}
	h.Columns = make([]Column, columns)
	for i := range h.Columns {
		h.Columns[i] = Column{schema.ColumnID(binary.LittleEndian.Uint16(b)), types.ID(binary.LittleEndian.Uint16(b[2:]))}
		b = b[4:]
	}
	h.Groups = make([]RowGroup, groups)
	for i := range h.Groups {
		h.Groups[i] = RowGroup{binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:]), binary.LittleEndian.Uint16(b[8:])}
		grouped += uint64(h.Groups[i].Rows)
		b = b[groupLen:]
	}
	if rows != grouped {
		return nil, ErrCorrupt
	}
	for ; order > 0; order -= 2 {
		b = b[2:]
		h.Order = append(h.Order, schema.ColumnID(binary.LittleEndian.Uint16(b)))
	}
	if flags&byValueFlag == 0 && h.needsValueSort() { // the sealer then sorts the shards again
		for i := range h.Shards {
			h.Shards[i].Sorted = false
		}
	}
	return h, nil
}
