package mvcc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Packs reports whether rows of the table may lie in parts: their keys are row ids alone, or
// the table is sliced and its key has no array or record.
func (c *Codec) Packs() bool {
	if c.rowID {
		return len(c.key) == 0
	}
	for _, k := range c.key {
		if keys.IsNested(k.typ) {
			return false
		}
	}
	return c.table.Sliced()
}

// PacksIn reports whether rows of a shard of such a table may lie in parts. With a primary key they may
// not where the shard begins at instant 0, as all of tables without a time column do: who checks a
// key there has no parts to look for.
func (c *Codec) PacksIn(s schema.ShardID) bool { return c.rowID || s.Start != 0 }

// KeyIDs returns the ids of the columns of the row key, in its order.
func (c *Codec) KeyIDs() []schema.ColumnID {
	ids := make([]schema.ColumnID, len(c.key))
	for i, k := range c.key {
		ids[i] = c.table.Columns[k.ordinal].ID
	}
	return ids
}

// HasTypedKey reports whether row keys can be made of the key's columns only by knowing their types.
func (c *Codec) HasTypedKey() bool {
	for _, k := range c.key {
		if !keys.Lossless(k.typ) && vector.KindOf(k.typ) != vector.Float64 {
			return true
		}
	}
	return false
}

// PartKey returns the PartKey of a part whose last row has a row key.
func (c *Codec) PartKey(last []byte) PartKey {
	k := PartKey{Columns: c.KeyIDs(), Last: last}
	if c.HasTypedKey() {
		for _, column := range c.key {
			k.Types = append(k.Types, column.typ.ID)
		}
	}
	return k
}

// typedKeyFlag is added to the encoded number of key columns if their types follow their IDs.
const typedKeyFlag = 0x80

// PartKey is what a part of a table with a primary key says of it.
type PartKey struct {
	Columns []schema.ColumnID // in the order of the key
	Last    []byte            // row key of the last row
	Types   []types.ID        // of Columns; empty unless Codec.HasTypedKey
}

// typeOf returns the type by which column i is encoded. The zero Type encodes a value by its kind.
func (k *PartKey) typeOf(i int) types.Type {
	if len(k.Types) == 0 {
		return types.Type{}
	}
	return types.Type{ID: k.Types[i]}
}

func (k *PartKey) append(dst []byte) []byte {
	if dst = append(dst, byte(len(k.Columns))); len(k.Types) > 0 {
		dst[len(dst)-1] |= typedKeyFlag
	}
	for _, id := range k.Columns {
		dst = binary.LittleEndian.AppendUint16(dst, uint16(id))
	}
	for _, id := range k.Types {
		dst = binary.LittleEndian.AppendUint16(dst, uint16(id))
	}
	return append(binary.LittleEndian.AppendUint32(dst, uint32(len(k.Last))), k.Last...)
}

// decode makes k what append appended at the front of b, which it aliases, and returns how many
// bytes that takes; 0 when there is no such thing.
func (k *PartKey) decode(b []byte) int {
	k.Columns, k.Types = k.Columns[:0], k.Types[:0]
	if len(b) == 0 {
		return 0
	}
	columns := int(b[0] &^ typedKeyFlag)
	typed := columns * int(b[0]/typedKeyFlag)
	if columns == 0 || len(b) < 1+2*(columns+typed)+4 {
		return 0
	}
	at := 1
	for range columns {
		k.Columns = append(k.Columns, schema.ColumnID(binary.LittleEndian.Uint16(b[at:])))
		at += 2
	}
	for range typed {
		stored := binary.LittleEndian.Uint16(b[at:])
		id := types.ID(stored)
		if _, ok := vector.LookupKind(id); !ok || uint16(id) != stored || keys.IsNested(types.Type{ID: id}) {
			return 0
		}
		k.Types = append(k.Types, id)
		at += 2
	}
	n := binary.LittleEndian.Uint32(b[at:])
	if at += 4; n == 0 || uint64(n) > uint64(len(b)-at) {
		return 0
	}
	k.Last = b[at : at+int(n)]
	return at + int(n)
}

// keyedRows are the row keys of a part in a table with a primary key.
type keyedRows struct {
	PartKey // without Columns: rows have ids
	// arena has the keys of all rows, which end at ends, once many were asked for.
	arena  []byte
	ends   []uint32
	finds  int
	key    []byte // made last
	text   []byte // of a column of the key that was looked for last
	value  vector.Vector
	memory []byte // for Last of a sealed part
}

// findsMost is how many rows of a part are found in its columns; then it is worth to make the keys of all.
const findsMost = 256

// load takes what is said of the key at the front of b, which it aliases, and returns how many
// bytes that takes; 0 when there is no such thing.
func (k *keyedRows) load(b []byte) int {
	k.ends, k.finds = k.ends[:0], 0
	return k.decode(b)
}

// take makes k the keys of a sealed part, or none.
func (k *keyedRows) take(of *PartKey) {
	k.ends, k.finds = k.ends[:0], 0
	k.Columns, k.Last = append(k.Columns[:0], of.Columns...), append(k.memory[:0], of.Last...)
	k.memory, k.Types = k.Last, append(k.Types[:0], of.Types...)
}

// rowKey returns the row key of a row, valid until the next call; where it differs from like, which may be
// nil, the columns behind that may be missing.
func (p *Part) rowKey(row int, like []byte) ([]byte, error) {
	k := &p.keyed
	if len(k.Columns) == 0 {
		k.key = binary.BigEndian.AppendUint64(k.key[:0], uint64(p.ids.I64[row]))
		return k.key, nil
	}
	if len(k.ends) > 0 {
		from := uint32(0)
		if row > 0 {
			from = k.ends[row-1]
		}
		return k.arena[from:k.ends[row]], nil
	}
	k.key = k.key[:0]
	for i, id := range k.Columns {
		if err := p.decodeKey(id, row, row+1, &k.value); err != nil {
			return nil, err
		}
		k.key = keys.AppendRow(k.key, k.typeOf(i), false, &k.value, 0)
		if like != nil && !bytes.HasPrefix(like, k.key) {
			break
		}
	}
	return k.key, nil
}

// decodeKey gives rows [from, to) of a column of the key.
func (p *Part) decodeKey(id schema.ColumnID, from, to int, out *vector.Vector) error {
	if r := &p.sealed; r.segments != nil {
		return r.segments.decode(r, id, anyKind, r.first+from, r.first+to, out)
	}
	chunk, _, err := p.keyChunk(id, from)
	if err == nil {
		chunk.Decode(from, to, out)
	}
	return err
}

// allKeys makes the keys of all rows.
func (p *Part) allKeys() error {
	k := &p.keyed
	if len(k.Columns) == 0 || len(k.ends) > 0 {
		return nil
	}
	cols := make([]vector.Vector, len(k.Columns))
	for i, id := range k.Columns {
		if err := p.decodeKey(id, 0, p.rows, &cols[i]); err != nil {
			return err
		}
	}
	k.arena = slices.Grow(k.arena[:0], p.rows*len(k.Last))
	for row := range p.rows {
		for i := range cols {
			k.arena = keys.AppendRow(k.arena, k.typeOf(i), false, &cols[i], row)
		}
		k.ends = append(k.ends, uint32(len(k.arena)))
	}
	return nil
}

// LastKey returns the row key of the last row, valid until the next call.
func (p *Part) LastKey() []byte { return p.last()[keys.RowOffset:] }

// last returns the locator of the last row, valid until the next call.
func (p *Part) last() []byte {
	k := &p.keyed
	k.key = append(k.key[:0], p.Locator[:keys.RowOffset]...)
	switch {
	case len(k.Columns) > 0:
		k.key = append(k.key, k.Last...)
	case p.Sealed():
		k.key = binary.BigEndian.AppendUint64(k.key, p.sealed.ref.Last)
	default:
		k.key = binary.BigEndian.AppendUint64(k.key, uint64(p.ids.I64[p.rows-1]))
	}
	return k.key
}

// end returns the bound of row keys behind the last row.
func (p *Part) end() []byte { return keys.AppendAfter(nil, p.last()) }

// Within returns which rows lie in the half-open range [from, to) of row keys, which end as bounds do.
func (p *Part) Within(from, to []byte) (first, end int, err error) {
	from, to = from[:len(from)-1], to[:len(to)-1]
	if end = p.rows; bytes.Compare(p.Locator, from) < 0 {
		first, _, err = p.lower(from[keys.RowOffset:])
	}
	if err == nil && bytes.Compare(p.last(), to) >= 0 {
		end, _, err = p.lower(to[keys.RowOffset:])
	}
	return first, end, err
}

// lower returns the number of the first row whose key is not below a row key, or the beginning of
// some; equal says that it is that.
func (p *Part) lower(key []byte) (row int, equal bool, err error) {
	if len(p.keyed.Columns) == 0 && len(key) == RowIDLen {
		row, equal = slices.BinarySearch(p.ids.I64[:p.rows], int64(binary.BigEndian.Uint64(key)))
		return row, equal, nil
	}
	if p.keyed.finds++; p.keyed.finds > findsMost {
		if err := p.allKeys(); err != nil {
			return 0, false, err
		}
	}
	lo, hi, equal, err := p.narrow(key)
	if equal || err != nil {
		return lo, equal, err
	}
	for lo < hi {
		mid := (lo + hi) / 2
		at, err := p.rowKey(mid, key)
		if err != nil {
			return 0, false, err
		}
		switch c := bytes.Compare(at, key); {
		case c == 0:
			return mid, true, nil
		case c < 0:
			lo = mid + 1
		default:
			hi = mid
		}
	}
	return lo, false, nil
}

// narrow returns rows before which all keys are below one, and behind which all are above it. It searches the
// columns as they are packed, one after the other, as far as they allow that; found says that they have led to the key.
func (p *Part) narrow(key []byte) (from, to int, found bool, err error) {
	k, to := &p.keyed, p.rows
	for i := 0; i < len(k.Columns) && len(k.ends) == 0 && from < to; i++ {
		below, equal := 0, 0
		var rest []byte
		for at := from; at < to; { // the rows of a sealed part may lie in several chunks
			chunk, shift, err := p.keyChunk(k.Columns[i], at)
			if err != nil {
				return 0, 0, false, err
			}
			var d vector.Datum
			ok := false
			switch kind := chunk.Kind(); {
			case kind == vector.Int32 && len(key) >= 4:
				d.I, rest, ok = int64(keys.Int32(key)), key[4:], true
			case kind == vector.Int64 && len(key) >= 8:
				d.I, rest, ok = keys.Int64(key), key[8:], true
			case kind == vector.Bytes && keys.Lossless(k.typeOf(i)):
				k.text, rest, ok = keys.AppendDecodedBytes(k.text[:0], key)
				d.S = string(k.text)
			}
			if !ok {
				return from, to, false, nil
			}
			end := min(to+shift, chunk.Rows())
			first, behind, ok := chunk.Search(at+shift, end, d)
			if !ok {
				return from, to, false, nil
			}
			below, equal, at = below+first-at-shift, equal+behind-first, end-shift
		}
		from, to, key = from+below, from+below+equal, rest
		found = equal == 1 && i == len(k.Columns)-1 && len(key) == 0
	}
	return from, to, found, nil
}

// keyChunk returns the chunk that has a row of a column of the key, and by how much the numbers of its rows are greater.
func (p *Part) keyChunk(id schema.ColumnID, row int) (_ *encoding.Chunk, shift int, err error) {
	if r := &p.sealed; r.segments != nil {
		group, first := r.segments.near.Group(r.header, r.first+row)
		c, err := r.segments.chunk(r, id, group)
		if err != nil {
			return nil, 0, err
		}
		return &c.Chunk, r.first - first, nil
	}
	chunk, err := p.column(id)
	if chunk == nil {
		return nil, 0, errors.Join(&CorruptError{0, "part without a column of the key"}, err)
	}
	return chunk, 0, nil
}

// boundBefore returns the bound of row keys that lies just before a row.
func (p *Part) boundBefore(row int) ([]byte, error) {
	if row == 0 {
		return keys.AppendEnd(bytes.Clone(p.Locator)), nil
	}
	key, err := p.rowKey(row, nil)
	return keys.AppendEnd(slices.Concat(p.Locator[:keys.RowOffset], key)), err
}

// boundAfter returns the bound of row keys that lies just after a row.
func (p *Part) boundAfter(row int) ([]byte, error) {
	if row == p.rows-1 {
		return p.end(), nil
	}
	before, err := p.boundBefore(row)
	return keys.AppendAfter(before[:0], before[:len(before)-1]), err
}
