package mvcc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

const (
	partFormat  = 1
	keyedFormat = 3 // of a table with a primary key
	partHeader  = 1 + 4
	partColumn  = 2 + 4 // before each column
	// PartRows bounds the rows of a part, so that a single one is found soon.
	PartRows = vector.MaxRows
)

// AppendPart appends the part of loaded rows, at most PartRows, whose row keys rise: in a table
// without a primary key row r has the id ids[r].
func (e *Encoder) AppendPart(dst []byte, rows []uint16, ids []uint64) []byte {
	format := byte(partFormat)
	if !e.codec.rowID {
		format = keyedFormat
	}
	dst = binary.LittleEndian.AppendUint32(append(dst, format), uint32(len(rows)))
	if e.codec.rowID {
		e.ids.Kind, e.ids.Len = vector.Int64, len(rows)
		picked := growTo(&e.ids.I64, len(rows))
		for i, r := range rows {
			picked[i] = int64(ids[r])
		}
		dst = e.appendPartColumn(dst, 0, &e.ids)
	} else {
		k := e.codec.PartKey(e.appendKey(nil, int(rows[len(rows)-1])))
		dst = k.append(dst)
	}
	first, dense := int(rows[0]), true // rows follow each other
	for i := 1; i < len(rows) && dense; i++ {
		dense = int(rows[i]) == first+i
	}
	for o, v := range e.cols {
		if dense {
			v = e.cut.Slice(v, first, first+len(rows))
		} else {
			v = e.cut.Select(v, rows)
		}
		col := &e.codec.table.Columns[o]
		if col.Type.ID == types.Numeric {
			if ints := e.ints.Scale(v, vector.Rows{N: v.Len}); ints != nil {
				v = ints
			}
		}
		dst = e.appendPartColumn(dst, col.ID, v)
	}
	if format == keyedFormat {
		dst = append(dst, make([]byte, encoding.Padding)...)
	}
	return dst
}

func (e *Encoder) appendPartColumn(dst []byte, id schema.ColumnID, v *vector.Vector) []byte {
	dst = binary.LittleEndian.AppendUint16(dst, uint16(id))
	dst = append(dst, 0, 0, 0, 0)
	at := len(dst)
	dst = e.chunks.Append(dst, v)
	dst = dst[:len(dst)-encoding.Padding]
	binary.LittleEndian.PutUint32(dst[at-4:], uint32(len(dst)-at))
	return dst
}

// partRows returns how many rows an encoded part has, 0 if it is none.
func partRows(b []byte) int {
	if len(b) < partHeader || b[0] != partFormat && b[0] != keyedFormat {
		return 0
	}
	if n := binary.LittleEndian.Uint32(b[1:]); n <= PartRows {
		return int(n)
	}
	return 0
}

// AppendPartValue appends what the store has of a part: the commit that wrote it, then the part.
func AppendPartValue(dst []byte, ts schema.Timestamp, part []byte) []byte {
	return append(binary.LittleEndian.AppendUint64(dst, uint64(ts)), part...)
}

// partValueLen is by how much the value in the store is longer than the part.
const partValueLen = 8

// Part is a view of rows that are stored column by column. It may be loaded again with
// another part, and belongs to one goroutine.
type Part struct {
	// Locator is the store key of the first row without its version.
	Locator []byte
	// TS is the commit that wrote the rows.
	TS schema.Timestamp

	rows   int
	buf    []byte // with Padding behind it, except in a Preview
	own    []byte // memory for buf
	cols   []partChunk
	n      int           // columns in cols
	ids    vector.Vector // rising; of a table without a primary key
	keyed  keyedRows     // of others
	sealed sealedRows
	// isCopy says that buf is a copy of what the open Parts has under Locator.
	isCopy bool
}

// partChunk is a column of a part: a chunk at [from, to) of buf.
type partChunk struct {
	id       schema.ColumnID
	from, to int
	open     bool
	chunk    *encoding.Chunk // nil until one is read: many small parts are scanned at once
	padded   []byte          // a copy of the chunk if no padding follows it, at the end of a Preview
}

// Load makes p the part that b encodes, which it copies.
func (p *Part) Load(b []byte) error {
	p.own = append(append(p.own[:0], b...), make([]byte, encoding.Padding)...)
	return p.view(p.own[:len(b)])
}

// view is Load without a copy, where Padding bytes follow b in its memory or, in a table with a
// primary key, end it.
func (p *Part) view(b []byte) error {
	p.rows, p.n, p.keyed.Columns, p.sealed.segments = partRows(b), 0, p.keyed.Columns[:0], nil
	if p.rows == 0 {
		return &CorruptError{0, "no part"}
	}
	at := partHeader
	if b[0] == keyedFormat {
		n := p.keyed.load(b[at:])
		if at += n; n == 0 || len(b)-at < encoding.Padding {
			return &CorruptError{partHeader, "short key of a part"}
		}
		b = b[:len(b)-encoding.Padding]
	}
	p.buf = b[:len(b)+encoding.Padding]
	for at < len(b) {
		var err error
		if at, err = p.listColumn(b, at); err != nil {
			return err
		}
	}
	if len(p.keyed.Columns) > 0 {
		return nil
	}
	ids, err := p.column(0)
	if err != nil {
		return err
	}
	if ids == nil {
		return &CorruptError{partHeader, "part without row ids"}
	}
	ids.Decode(0, p.rows, &p.ids)
	return p.checkIDs()
}

// listColumn adds the column that begins at an offset of the encoded part b, and returns its end.
func (p *Part) listColumn(b []byte, at int) (end int, err error) {
	if len(b)-at < partColumn {
		return 0, &CorruptError{at, "short column of a part"}
	}
	id, size := schema.ColumnID(binary.LittleEndian.Uint16(b[at:])), int(binary.LittleEndian.Uint32(b[at+2:]))
	if at += partColumn; size > len(b)-at {
		return 0, &CorruptError{at, "column longer than its part"}
	}
	if p.n == len(p.cols) {
		p.cols = append(p.cols, partChunk{})
	}
	c := &p.cols[p.n]
	c.id, c.from, c.to, c.open = id, at, at+size, false
	p.n++
	return c.to, nil
}

func (p *Part) checkIDs() error {
	if p.ids.Kind != vector.Int64 || p.ids.Nulls != nil {
		return &CorruptError{partHeader, "row ids of another kind"}
	}
	for i, id := range p.ids.I64[1:] {
		if id <= p.ids.I64[i] {
			return &CorruptError{partHeader, "row ids out of order"}
		}
	}
	return nil
}

// Rows returns the number of rows, 1 … PartRows.
func (p *Part) Rows() int { return p.rows }

// Weight returns how much of MorselBytes the part takes: its bytes or, since nobody knows those
// of a sealed one, as much as it has of a row group, whose bytes are bounded.
func (p *Part) Weight() int {
	r := &p.sealed
	if r.segments == nil {
		return len(p.buf)
	}
	row := r.first
	if len(r.rows) > 0 {
		row = int(r.rows[0])
	}
	group, _ := r.segments.near.Group(r.header, row)
	return MorselBytes / int(r.header.Groups[group].Rows) * p.rows
}

// column returns the chunk of a column, nil if the part has none.
func (p *Part) column(id schema.ColumnID) (*encoding.Chunk, error) {
	for i := range p.cols[:p.n] {
		c := &p.cols[i]
		if c.id != id {
			continue
		}
		if !c.open {
			if c.chunk == nil {
				c.chunk = new(encoding.Chunk)
			}
			b := p.buf[c.from:min(c.to+encoding.Padding, len(p.buf))]
			if missing := c.to + encoding.Padding - len(p.buf); missing > 0 {
				c.padded = append(append(c.padded[:0], b...), make([]byte, missing)...)
				b = c.padded
			}
			if err := c.chunk.Open(b, false); err != nil || c.chunk.Rows() != p.rows {
				return nil, errors.Join(&CorruptError{c.from, "damaged column of a part"}, err)
			}
			c.open = true
		}
		return c.chunk, nil
	}
	return nil, nil
}

// Decode gives rows [from, to) of a column of the codec's table, or a pseudo-column, in out,
// whose memory it uses again. Text and NULLs alias the part.
func (p *Part) Decode(c *Codec, ordinal, from, to int, out *vector.Vector) error {
	return p.decode(c, ordinal, from, to, (*encoding.Chunk).Decode, out)
}

// DecodeDecimals is Decode, but that floats may come in Form Scaled.
func (p *Part) DecodeDecimals(c *Codec, ordinal, from, to int, out *vector.Vector) error {
	return p.decode(c, ordinal, from, to, (*encoding.Chunk).DecodeDecimals, out)
}

func (p *Part) decode(c *Codec, ordinal, from, to int, decode func(*encoding.Chunk, int, int, *vector.Vector), out *vector.Vector) error {
	switch ordinal {
	case RowID:
		reset(out, vector.Int64, to-from)
		copy(growTo(&out.I64, to-from), p.ids.I64[from:to])
		return nil
	case Locator:
		if to-from > 1 {
			if err := p.allKeys(); err != nil {
				return err
			}
		}
		reset(out, vector.Bytes, to-from)
		out.Spans, out.Arena = out.Spans[:0], make([]byte, 0, (to-from)*len(p.Locator))
		for i := from; i < to; i++ {
			at := len(out.Arena)
			key, err := p.rowKey(i, nil)
			if err != nil {
				return err
			}
			out.Arena = append(append(out.Arena, p.Locator[:keys.RowOffset]...), key...)
			out.Spans = append(out.Spans, vector.Span{Off: uint32(at), Len: uint32(len(out.Arena) - at)})
		}
		return nil
	}
	col := &c.table.Columns[ordinal]
	if p.sealed.segments != nil && col.ID <= p.sealed.column {
		return p.decodeSealed(col.ID, c.cols[ordinal].kind, from, to, out)
	}
	chunk, err := p.column(col.ID)
	if err != nil {
		return err
	}
	if chunk == nil && c.cols[ordinal].inKey {
		return &CorruptError{0, "part without a column of the key"}
	}
	if chunk == nil {
		missing := c.stored[c.cols[ordinal].place].missing
		*out = *vector.ConstOf(c.cols[ordinal].kind, missing, to-from)
		return nil
	}
	decode(chunk, from, to, out)
	if out.Kind != c.cols[ordinal].kind {
		return &CorruptError{0, "column of another kind in a part"}
	}
	return nil
}

// stored returns how many columns of the codec's values the part has. The codec must know all
// of them: others would be lost where rows take the place of the part.
func (p *Part) stored(c *Codec) (n int, err error) {
	if c.rowID != (len(p.keyed.Columns) == 0) {
		return 0, &CorruptError{0, "part of a table with another key"}
	}
	place := func(id schema.ColumnID) error {
		at, ok := slices.BinarySearchFunc(c.stored, id, func(s storedColumn, id schema.ColumnID) int { return int(s.id) - int(id) })
		if !ok && slices.Contains(c.KeyIDs(), id) {
			n = max(n, at) // the values of rows do not have it
			return nil
		}
		if !ok {
			return &CorruptError{0, fmt.Sprintf("part with column %d, which the table does not have: the reader's descriptor is too old", id)}
		}
		n = max(n, at+1)
		return nil
	}
	if p.sealed.segments != nil {
		err = place(p.sealed.column)
		return n, err
	}
	for i := range p.cols[:p.n] {
		if id := p.cols[i].id; id != 0 {
			if err := place(id); err != nil {
				return 0, err
			}
		}
	}
	return n, nil
}

// LastColumn returns the id of the last column that the rows have.
func (p *Part) LastColumn() schema.ColumnID {
	last := p.sealed.column
	if p.sealed.segments == nil {
		last = 0
		for i := range p.cols[:p.n] {
			last = max(last, p.cols[i].id)
		}
	}
	return last
}

// IDs returns the ids of the rows, rising, valid as long as the part.
func (p *Part) IDs() []int64 { return p.ids.I64[:p.rows] }

// Sealed reports whether a segment has the rows.
func (p *Part) Sealed() bool { return p.sealed.segments != nil }

// unpacker turns rows of parts into locators and row values, with the columns that the part
// has: what was added later must not become part of them.
type unpacker struct {
	of       *Codec
	stored   int // columns of a value
	ordinals []int
	// only says which columns are needed, and needed lists them. The others get blanks, because one value
	// of a sealed part can cost reading a chunk of a megabyte.
	only    *headReader
	needed  []int
	blanks  [vector.Bytes + 1]*vector.Vector // by kind
	enc     *Encoder
	cols    []vector.Vector
	batch   []*vector.Vector
	ids     []uint64
	rows    []uint16
	ws      WriteSet
	keys    []byte
	locator vector.Vector
	one     [1]OverlayEntry // memory for a single row
}

// unpack returns rows [from, to) of a part. They are valid until the next call.
func (u *unpacker) unpack(c *Codec, p *Part, from, to int) ([]OverlayEntry, error) {
	stored, err := p.stored(c)
	if err != nil {
		return nil, err
	}
	if u.enc == nil || u.of != c || u.stored != stored {
		older, ordinals, err := c.Prefix(stored)
		if err != nil {
			return nil, err
		}
		u.of, u.stored, u.ordinals = c, stored, ordinals
		u.enc, u.cols = NewEncoder(older), make([]vector.Vector, len(ordinals))
	}
	n := to - from
	u.needed = slices.DeleteFunc(append(u.needed[:0], u.ordinals...), func(o int) bool { return !u.only.needs(c, o) })
	if n == 1 {
		if err := p.prefetch(c, u.needed, from); err != nil {
			return nil, err
		}
	}
	b := vector.Batch{Len: n, Cols: u.batch[:0]}
	needed := u.needed
	for i, o := range u.ordinals {
		if len(needed) == 0 || needed[0] != o {
			b.Cols = append(b.Cols, u.blank(c.cols[o].kind, n))
			continue
		}
		needed = needed[1:]
		if err := p.Decode(c, o, from, to, &u.cols[i]); err != nil {
			return nil, err
		}
		b.Cols = append(b.Cols, &u.cols[i])
	}
	u.batch, u.ids, u.rows = b.Cols, u.ids[:0], u.rows[:0]
	for i := range n {
		u.rows = append(u.rows, uint16(i))
		if c.rowID {
			u.ids = append(u.ids, uint64(p.ids.I64[from+i]))
		}
	}
	u.enc.Load(&b)
	_, size := u.enc.Fit(u.rows, 1<<31-1)
	u.ws.Reset()
	u.ws.Begin(keys.Shard(p.Locator[keys.RowOffset-keys.ShardLen:]), 0)
	u.enc.AppendWrites(&u.ws, Insert, None, u.rows, size, u.ids)
	u.keys = slices.Grow(u.keys[:0], n*len(p.Locator))
	entries, prefix := u.one[:0], p.Locator[:keys.RowOffset]
	entries = slices.Grow(entries, n)
	it := ReadWrites(u.ws.Bytes())
	for it.Next() {
		at := len(u.keys)
		u.keys = append(append(u.keys, prefix...), it.Write.Key...)
		entries = append(entries, OverlayEntry{Key: u.keys[at:len(u.keys):len(u.keys)], Value: it.Write.Value})
	}
	return entries, it.Err()
}

// blank returns n zero values of a kind.
func (u *unpacker) blank(kind vector.Kind, n int) *vector.Vector {
	if u.blanks[kind] == nil {
		u.blanks[kind] = vector.ConstOf(kind, vector.Datum{}, n)
	}
	u.blanks[kind].Len = n
	return u.blanks[kind]
}

// locators returns rows [from, to) of a part with a byte that is no value, valid until the next
// call.
func (u *unpacker) locators(p *Part, from, to int) ([]OverlayEntry, error) {
	if err := p.Decode(nil, Locator, from, to, &u.locator); err != nil {
		return nil, err
	}
	entries := make([]OverlayEntry, to-from)
	for i := range entries {
		entries[i] = OverlayEntry{Key: u.locator.Bytes(i), Value: noValue}
	}
	return entries, nil
}

// noValue stands for the value of a row that lies in a part, where nobody wants it.
var noValue = []byte{0}

// InPart reports whether a Seeker has found that a row lies in a part, and not its value.
func InPart(value []byte) bool { return len(value) == len(noValue) }

// Parts reads the parts of shards at one timestamp, in the order of their rows' keys. It
// belongs to one goroutine, and sees the store as it was when it was made.
type Parts struct {
	reader *View
	it     *store.Iterator
	at     schema.Timestamp
	valid  bool
	part   Part
	picked Part // the result of pick
	key    []byte
	// segments is opened when a sealed part is met.
	segments segments
	// after is, in a range that begins within a shard, where it does: parts before it do not count.
	after []byte

	// Of Find: the group that it is bounded to, as a prefix of row keys, and stretches of shards without parts.
	group []byte
	bare  []bare
	met   met
	// seeksLeft is for how many more parts stepTo does not try.
	seeksLeft int
	// No part has a row in [gapFrom, gapTo). A queue leaves such gaps when whole parts have been consumed.
	gapFrom, gapTo []byte

	versions *store.Iterator // nil for who only uses Find, Seek and Next
	// What is known of versions: the first at or behind the bound looked is the one under the
	// iterator, or there is none before the bound until.
	looked, until []byte
	more          bool
	dir           directory.Reader
	// journaled is where the range of the last Alone begins, if it has shards of the directory.
	journaled []byte
}

// bare are shards without parts: those of a group between two, both left out, as keys.AppendShard has them.
type bare struct {
	group         [kindOffset]byte
	after, before [keys.ShardLen]byte
}

// bareMost bounds the stretches that a reader knows: a table without parts has one in each group.
const bareMost = 16

func (b *bare) has(locator []byte) bool {
	shard := locator[kindOffset+1 : keys.RowOffset]
	return b.group == [kindOffset]byte(locator) && string(b.after[:]) < string(shard) && string(shard) < string(b.before[:])
}

// NewParts returns a reader of parts over r. The caller closes it before r.
func NewParts(r *View, at schema.Timestamp) (*Parts, error) {
	dir := r.directory()
	// In this order: what becomes a part meanwhile is in one of them at least.
	versions, err := r.NewIter(nil)
	if err != nil {
		return nil, err
	}
	p, err := partsBeside(r, at)
	if err != nil {
		return nil, errors.Join(err, versions.Close())
	}
	p.versions, p.dir = versions, dir
	return p, nil
}

// partsBeside returns a reader of parts for who reads versions by an iterator that is older.
func partsBeside(r *View, at schema.Timestamp) (*Parts, error) {
	p := new(Parts)
	return p, p.open(r, at)
}

// open is partsBeside in the memory of p, which is new or closed.
func (p *Parts) open(r *View, at schema.Timestamp) error {
	it, err := r.NewIter(nil)
	p.reader, p.it, p.at, p.valid, p.after = r, it, at, false, nil
	p.group, p.bare, p.seeksLeft = p.group[:0], p.bare[:0], 0
	return err
}

// Close releases the reader.
func (p *Parts) Close() error {
	p.met.reset()
	p.gapTo, p.part.isCopy = nil, false
	err := errors.Join(p.segments.close(), p.it.Close())
	if p.versions != nil {
		err = errors.Join(err, p.versions.Close())
	}
	return err
}

// Ahead says that Alone and Changed will be asked of ranges up to a bound of row keys, so that one look may
// serve many of them. They look no further: that would be a walk over all that was removed there lately.
func (p *Parts) Ahead(to []byte) {
	p.looked, p.until = nil, append(p.until[:0], to...)
	p.versions.SetBounds(nil, to)
}

// Alone reports whether no row has a version in the half-open range [from, to) of row keys:
// then parts have all of them. It is cheap for ranges in order.
func (p *Parts) Alone(from, to []byte) (bool, error) {
	if shard, _, _ := p.dir.Overlap(from, to, false); shard != nil {
		p.journaled = from
		return false, nil
	}
	p.journaled = nil
	return p.noneStored(from, to)
}

// noneStored is Alone for a range outside the directory.
func (p *Parts) noneStored(from, to []byte) (bool, error) {
	if bytes.Compare(to, p.until) > 0 {
		p.Ahead(to)
	}
	if p.looked == nil || bytes.Compare(from, p.looked) < 0 || p.more && bytes.Compare(p.versions.Key(), from) < 0 {
		p.looked = append(p.looked[:0], from...)
		p.more = p.seekVersion(from)
	}
	return !p.more || bytes.Compare(p.versions.Key(), to) >= 0, p.versions.Error()
}

// seekVersion moves to the first version from a bound on. The versions of a shard that is being written follow
// thousands that packing has deleted, so the reader of a snapshot steps over known gaps, and reports new ones.
func (p *Parts) seekVersion(from []byte) (found bool) {
	gaps := p.reader.empty
	if gaps.set == nil {
		return p.versions.SeekGE(from)
	}
	from, before := gaps.after(from, p.at), passedKeys(p.versions)
	// A gap after the last version would be cut to pieces by the next inserts.
	if found = p.versions.SeekGE(from); found && worthGap(passedKeys(p.versions)-before) {
		key := p.versions.Key()
		gaps.set.suspect(from, keys.AppendEnd(bytes.Clone(key[:max(0, len(key)-keys.VersionLen)])))
	}
	return found
}

// passedKeys returns how many keys an iterator has stepped through, including those of deleted ranges.
func passedKeys(it *store.Iterator) int {
	stats := it.Stats()
	return stats.ForwardStepCount[store.InternalIterCall] + int(stats.InternalStats.PointsCoveredByRangeTombstones)
}

// Changed appends the numbers of the rows of a part that have a version at or below the
// timestamp: the part does not count for them. It is cheap for parts in order.
func (p *Parts) Changed(dst []uint16, of *Part) ([]uint16, error) { return p.changed(dst, of, false) }

// ChangedWithin is Changed for the rows [first, end) of a part. Its cost does not depend on what has
// happened to the other rows.
func (p *Parts) ChangedWithin(dst []uint16, of *Part, first, end int) ([]uint16, error) {
	from, err := of.boundBefore(first)
	if err != nil {
		return dst, err
	}
	to, err := of.boundAfter(end - 1)
	if err != nil {
		return dst, err
	}
	p.key = from
	return p.changedUpTo(dst, of, to, false)
}

// changed is Changed. With leadingOnly it stops at the first row that has no version.
func (p *Parts) changed(dst []uint16, of *Part, leadingOnly bool) ([]uint16, error) {
	p.key = keys.AppendEnd(append(p.key[:0], of.Locator...))
	return p.changedUpTo(dst, of, of.end(), leadingOnly)
}

// changedUpTo is changed for the rows between the bounds p.key and to.
func (p *Parts) changedUpTo(dst []uint16, of *Part, to []byte, leadingOnly bool) ([]uint16, error) {
	if alone, err := p.noneStored(p.key, to); alone || err != nil {
		return dst, err
	}
	before := len(dst)
	for p.more && bytes.Compare(p.versions.Key(), to) < 0 {
		k := p.versions.Key()
		n := len(k) - keys.VersionLen
		if n <= keys.RowOffset {
			return dst, &CorruptError{0, "row key without version"}
		} else if binary.BigEndian.Uint64(k[n+1:]) <= uint64(p.at) {
			row, ok, err := of.lower(k[keys.RowOffset:n])
			if err != nil {
				return dst, err
			}
			if leadingOnly && row > len(dst)-before {
				p.looked = nil
				return dst, nil
			}
			if ok && (len(dst) == before || dst[len(dst)-1] != uint16(row)) {
				dst = append(dst, uint16(row))
			}
		}
		p.more = p.versions.Next()
	}
	p.looked = append(p.looked[:0], to...)
	return dst, p.versions.Error()
}

// Take gives the caller the part that Next has returned, for the memory of dst. dst must be
// new, or have been taken from p.
func (p *Parts) Take(dst *Part) { *dst, p.part = p.part, *dst }

// PartBound returns the bound of parts that stands for a bound, or a prefix, of row keys.
func PartBound(b []byte) []byte {
	b = bytes.Clone(b)
	b[kindOffset] += byte(keys.KindPart - keys.KindRow) // the end of a kind is the next one
	return b
}

// Seek begins the parts with rows in the half-open range [from, to) of row keys, which end as
// bounds do. Where it begins within a shard, the first part may have rows before it, and the last
// one rows behind it.
func (p *Parts) Seek(from, to []byte) {
	p.group, p.after = p.group[:0], nil
	lower := PartBound(from)
	if len(from) <= keys.RowOffset+1 {
		p.it.SetBounds(lower, PartBound(to))
		p.valid = p.it.First()
		return
	}
	p.after = from[:len(from)-1]
	p.it.SetBounds(keys.AppendEnd(lower[:keys.RowOffset:keys.RowOffset]), PartBound(to))
	// A list of keys comes to the same part many times. Pebble copies every value that it passes
	// backward, even a deleted one, and a part can have a megabyte.
	if m := p.met.around(p.after); m != nil {
		p.valid = p.it.SeekGE(keys.AppendEnd(PartBound(m.first)))
		return
	}
	p.valid = p.it.SeekLT(lower) || p.it.First()
}

// Next returns the next part, valid until the next call; nil at the end. With again it is the
// one that it has returned last.
func (p *Parts) Next(again bool) (*Part, error) {
	if again {
		return &p.part, nil
	}
	return p.next(true)
}

// NextRange is Next for a caller that needs only the part's range of keys, its size and its timestamp.
// It does not search a segment for the rows.
func (p *Parts) NextRange() (*Part, error) { return p.next(false) }

func (p *Parts) next(withRows bool) (*Part, error) {
	for ; p.valid; p.valid = p.it.Next() {
		ok, err := p.load(true)
		if err != nil {
			return nil, err
		}
		if ok && p.after != nil {
			p.met.add(&p.part)
			ok, p.after = bytes.Compare(p.part.last(), p.after) >= 0, nil
		}
		if ok && withRows {
			if err := p.part.locate(); err != nil {
				return nil, err
			}
		}
		if ok {
			p.valid = p.it.Next()
			return &p.part, nil
		}
	}
	return nil, p.it.Error()
}

// load takes the part under the iterator, with a copy if that is to move on; ok is false when it is
// newer than the timestamp.
func (p *Parts) load(keep bool) (ok bool, err error) {
	v, err := p.it.ValueAndErr()
	if err != nil {
		return false, err
	}
	if len(v) < partValueLen {
		return false, &CorruptError{0, "short part"}
	}
	ts := schema.Timestamp(binary.LittleEndian.Uint64(v))
	if ts > p.at {
		return false, nil
	}
	k := p.it.Key()
	if q := &p.part; q.isCopy && q.rows > 0 && bytes.Equal(q.Locator[:kindOffset], k[:kindOffset]) && bytes.Equal(q.Locator[kindOffset+1:], k[kindOffset+1:len(k)-1]) {
		return true, nil
	}
	p.part.isCopy = false
	p.part.Locator = append(p.part.Locator[:0], k[:len(k)-1]...)
	p.part.Locator[kindOffset] = byte(keys.KindRow)
	p.part.TS = ts
	if v = v[partValueLen:]; !isSealed(v) {
		if !keep && len(v) > 0 && v[0] == keyedFormat {
			return true, p.part.view(v)
		}
		err := p.part.Load(v)
		p.part.isCopy = err == nil
		return true, err
	}
	if err := p.segments.open(p.reader, p.it); err != nil {
		return false, err
	}
	return true, p.part.loadSealed(&p.segments, v)
}

// Find returns the part that has the row with a locator, and the row's number in it; nil if
// there is none. Both are valid until the next call.
func (p *Parts) Find(locator []byte) (*Part, int, error) {
	q, err := p.around(locator)
	if q == nil || err != nil {
		return nil, 0, err
	}
	return q.find(locator)
}

// find is Parts.Find in the part whose range of keys includes the locator.
func (p *Part) find(locator []byte) (*Part, int, error) {
	if err := p.locate(); err != nil {
		return nil, 0, err
	}
	row, ok, err := p.lower(locator[keys.RowOffset:])
	if !ok || err != nil {
		return nil, 0, err
	}
	return p, row, nil
}

// around returns the part whose range of keys includes a locator, or nil. It does not locate the rows.
func (p *Parts) around(locator []byte) (*Part, error) {
	q := &p.part
	if slices.ContainsFunc(p.bare, func(b bare) bool { return b.has(locator) }) ||
		bytes.Compare(locator, p.gapTo) < 0 && bytes.Compare(locator, p.gapFrom) >= 0 {
		return nil, nil
	}
	if !bytes.Equal(p.group, locator[:kindOffset+1]) {
		q.rows, p.group = 0, append(p.group[:0], locator[:kindOffset+1]...)
		p.it.SetBounds(keys.Bounds(PartBound(p.group)))
	}
	if q.rows == 0 || bytes.Compare(locator, q.Locator) < 0 || bytes.Compare(locator, q.last()) > 0 {
		if ok, err := p.moveTo(locator); !ok || err != nil {
			q.rows = 0
			return nil, err
		}
		if bytes.Compare(locator, q.last()) > 0 {
			return nil, nil
		}
	}
	if q.TS > p.at { // it was found for another timestamp
		return nil, nil
	}
	return q, nil
}

// moveTo loads the only part that may have the row with a locator, and reports whether there is one.
func (p *Parts) moveTo(locator []byte) (ok bool, err error) {
	if m := p.met.around(locator); m != nil && m.isSealed {
		p.part.become(m)
		return true, nil
	} else if m != nil {
		// Pebble copies the value when it seeks backward, and a part can have a megabyte.
		p.key = keys.AppendEnd(append(p.key[:0], m.first...))
		if p.key[kindOffset] = byte(keys.KindPart); p.it.SeekGE(p.key) && bytes.Equal(p.it.Key(), p.key) {
			return p.load(false)
		}
	}
	if p.stepTo(locator) {
		return true, nil
	}
	// Parts do not overlap: no other than the last that begins at or before the row can have it.
	p.key = keys.AppendAfter(p.key[:0], locator)
	p.key[kindOffset] = byte(keys.KindPart)
	if !p.it.SeekLT(p.key) || !bytes.Equal(p.shardAt(), locator[kindOffset+1:keys.RowOffset]) {
		return false, p.noteBare(locator)
	}
	if ok, err = p.load(false); ok && err == nil {
		if p.met.add(&p.part); !p.part.Sealed() && bytes.Compare(locator, p.part.last()) > 0 {
			return false, p.noteBare(locator)
		}
	}
	return ok, err
}

// shardAt returns the shard of the part under the iterator.
func (p *Parts) shardAt() []byte { return p.it.Key()[kindOffset+1 : keys.RowOffset] }

// noteBare remembers the shards behind the part under the iterator, if there is one, and before the next, when the
// shard of a locator is among them. It also remembers the gap from the locator to the next part.
func (p *Parts) noteBare(locator []byte) error {
	if err := p.it.Error(); err != nil {
		return err
	}
	b := bare{group: [kindOffset]byte(locator)}
	if p.it.Valid() {
		copy(b.after[:], p.shardAt())
	}
	vector.Fill(b.before[:], 0xff)
	p.gapFrom, p.gapTo = append(p.gapFrom[:0], locator...), p.gapTo[:0]
	if p.it.SeekGE(p.key) {
		copy(b.before[:], p.shardAt())
		next := p.it.Key()
		p.gapTo = append(append(p.gapTo, p.group...), next[kindOffset+1:len(next)-1]...)
	} else if p.it.Error() == nil {
		p.gapTo = append(append(p.gapTo, p.group...), b.before[:]...)
	}
	if err := p.it.Error(); err != nil || !b.has(locator) {
		return err
	}
	if len(p.bare) == bareMost {
		p.bare = p.bare[:0]
	}
	p.bare = append(p.bare, b)
	return nil
}
