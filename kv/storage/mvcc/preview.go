package mvcc

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// Preview is a part that is read in place, in the store's memory. A scan uses it to skip the part, or
// to copy a few rows out of it. That avoids the copy of the part and the decoding of its row IDs,
// which cost far more than those rows.
type Preview struct {
	part Part
	last vector.Vector // the last row ID
	end  []byte
}

// Preview shows the part that Next would return, in v, which is valid until p moves. The range must
// end with a whole shard. ok is false at the end, for a part that begins before the range, and for parts
// that are sealed or have a primary key.
func (p *Parts) Preview(v *Preview) (ok bool, err error) {
	for p.valid {
		b, err := p.it.ValueAndErr()
		if err != nil || len(b) <= partValueLen {
			return false, err
		}
		if schema.Timestamp(binary.LittleEndian.Uint64(b)) > p.at {
			p.valid = p.it.Next()
			continue
		}
		if b[partValueLen] != partFormat {
			if hasSkipped, err := p.skipSealedBefore(b[partValueLen:]); !hasSkipped {
				return false, err
			}
			continue
		}
		key, part := p.it.Key(), &v.part
		part.Locator = append(part.Locator[:0], key[:len(key)-1]...)
		part.Locator[kindOffset] = byte(keys.KindRow)
		part.buf, part.n = b[partValueLen:], 0
		if part.rows = partRows(part.buf); part.rows == 0 {
			return false, &CorruptError{0, "no part"}
		}
		if _, err := part.listColumn(part.buf, partHeader); err != nil {
			return false, err
		}
		if p.after == nil || bytes.Compare(part.Locator, p.after) >= 0 {
			p.after = nil
			return true, nil
		}
		// This part begins before the range. It is skipped if it also ends there.
		if err := v.findEnd(); err != nil || bytes.Compare(v.end[:len(v.end)-1], p.after) > 0 {
			return false, err
		}
		// Seek has found it backward, and Pebble can read many blocks to turn around for a Next.
		v.end[kindOffset] = byte(keys.KindPart)
		p.valid = p.it.SeekGE(v.end)
	}
	return false, nil
}

// skipSealedBefore moves past the part under the iterator if that is sealed and ends before the range. A scan of
// the rows that follow a segment begins at such a part. If Next skipped it, Next would also load the part after it.
func (p *Parts) skipSealedBefore(stored []byte) (hasSkipped bool, err error) {
	if p.after == nil || !isSealed(stored) {
		return false, nil
	}
	if ok, err := p.load(true); !ok || err != nil || bytes.Compare(p.part.last(), p.after) >= 0 {
		return false, err
	}
	p.met.add(&p.part)
	p.after, p.valid = nil, p.it.Next()
	return true, nil
}

// column is Part.column. It lists the columns only as far as the wanted one, because each of their
// headers costs a cache miss, and most parts are skipped after a look at their times.
func (v *Preview) column(id schema.ColumnID) (*encoding.Chunk, error) {
	p := &v.part
	for i := 0; p.cols[i].id != id && p.cols[i].to < len(p.buf); i++ {
		if i+1 < p.n {
			continue
		}
		if _, err := p.listColumn(p.buf, p.cols[i].to); err != nil {
			return nil, err
		}
	}
	return p.column(id)
}

// Skip moves past the part that Preview has shown.
func (p *Parts) Skip(v *Preview) {
	// The store steps through deleted keys one by one until it is flushed. A part that the sealer has
	// made of many small ones is followed by their keys, so it is left with a seek. Such a part has
	// gaps between its row IDs, whereas the consecutive IDs of an insert take almost no space.
	const seekRows, rowsPerByte = 512, 4
	if part := &v.part; part.rows >= seekRows && part.n > 0 && (part.cols[0].to-part.cols[0].from)*rowsPerByte > part.rows {
		if v.findEnd() == nil { // else a reader of the rows reports the corruption
			v.end[kindOffset] = byte(keys.KindPart)
			p.valid = p.it.SeekGE(v.end)
			return
		}
	}
	p.valid = p.it.Next()
}

// Unchanged reports whether no row of a previewed part has a version, which would override the row.
func (p *Parts) Unchanged(v *Preview) (bool, error) {
	if err := v.findEnd(); err != nil {
		return false, err
	}
	p.key = keys.AppendEnd(append(p.key[:0], v.part.Locator...))
	return p.noneStored(p.key, v.end)
}

// findEnd sets end to the bound of row keys after the part's last row.
func (v *Preview) findEnd() error {
	part := &v.part
	ids, err := v.column(0)
	if err != nil {
		return err
	}
	if ids == nil || ids.Kind() != vector.Int64 || len(part.Locator) != keys.RowOffset+RowIDLen {
		return &CorruptError{partHeader, "part without row ids"}
	}
	ids.Decode(part.rows-1, part.rows, &v.last)
	last := uint64(v.last.I64[0])
	if last < part.firstID() || last > math.MaxInt64 {
		return &CorruptError{partHeader, "row ids out of order"}
	}
	v.end = keys.AppendEnd(binary.BigEndian.AppendUint64(append(v.end[:0], part.Locator[:keys.RowOffset]...), last+1))
	return nil
}

// FirstVersion returns the bound of row keys at which the versions begin, after Alone has found some.
// A scan that starts there does not step through the deleted versions before it again.
func (p *Parts) FirstVersion() []byte {
	if p.journaled != nil {
		return p.journaled
	}
	key := p.versions.Key()
	return keys.AppendEnd(bytes.Clone(key[:max(0, len(key)-keys.VersionLen)]))
}

// Rows returns the number of rows, 1 … PartRows.
func (v *Preview) Rows() int { return v.part.rows }

// Shard returns the shard that has the part.
func (v *Preview) Shard() schema.ShardID {
	return keys.Shard(v.part.Locator[keys.RowOffset-keys.ShardLen:])
}

// Bounds returns limits, both inclusive, of an integer column's values in rows [from, to). They say
// nothing about NULLs. ok is false if the column's encoding has no bounds.
func (v *Preview) Bounds(id schema.ColumnID, from, to int) (lo, hi int64, ok bool, err error) {
	chunk, err := v.column(id)
	if chunk == nil || chunk.Kind() != vector.Int32 && chunk.Kind() != vector.Int64 {
		return 0, 0, false, err
	}
	least, most, ok := chunk.Bounds(from, to)
	return least.I, most.I, ok, nil
}

// Decode is Part.Decode for a column of the table; it does not take pseudo-columns.
func (v *Preview) Decode(c *Codec, ordinal, from, to int, out *vector.Vector) error {
	if _, err := v.column(c.table.Columns[ordinal].ID); err != nil {
		return err
	}
	return v.part.Decode(c, ordinal, from, to, out)
}

// DecodeRows decodes single rows, which ascend. ok is false if Decode of their whole range is cheaper.
func (v *Preview) DecodeRows(c *Codec, ordinal int, rows []uint16, out *vector.Vector) (ok bool, err error) {
	chunk, err := v.column(c.table.Columns[ordinal].ID)
	if chunk == nil || chunk.Kind() != c.cols[ordinal].kind { // Decode handles both
		return false, err
	}
	if chunk.DecodeRows(0, rows, out) {
		return true, nil
	}
	// Gather is slower for each row, but also takes raw floats, texts and NULLs.
	const sparse = 16
	if ok = len(rows) > 0 && sparse*len(rows) <= int(rows[len(rows)-1]-rows[0]); ok {
		chunk.Gather(rows, out)
	}
	return ok, nil
}
