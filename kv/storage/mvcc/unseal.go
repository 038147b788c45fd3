package mvcc

import (
	"bytes"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
)

// Unseal takes the key and the value of a stored part, and returns a value that needs no segment. It
// has the same rows, columns and commit timestamp. The codec must include the dropped columns.
func (p *Parts) Unseal(c *Codec, key, value []byte) ([]byte, error) {
	if len(value) <= partValueLen || !isSealed(value[partValueLen:]) {
		return value, nil
	}
	locator := bytes.Clone(key[:len(key)-1])
	locator[kindOffset] = byte(keys.KindRow)
	part, _, err := p.Find(locator)
	if err != nil {
		return nil, err
	}
	if part == nil || !bytes.Equal(part.Locator, locator) {
		return nil, &CorruptError{0, "sealed part without its first row"}
	}
	// Columns that were added later must not become part of the rows.
	stored, err := part.stored(c)
	if err != nil {
		return nil, err
	}
	older, ordinals, err := c.Prefix(stored)
	if err != nil {
		return nil, err
	}
	batch := vector.Batch{Len: part.rows}
	for _, o := range ordinals {
		column := new(vector.Vector)
		if err := part.Decode(c, o, 0, part.rows, column); err != nil {
			return nil, err
		}
		batch.Cols = append(batch.Cols, column)
	}
	rows, ids := make([]uint16, part.rows), make([]uint64, part.rows)
	for i := range rows {
		if rows[i] = uint16(i); c.rowID {
			ids[i] = uint64(part.ids.I64[i])
		}
	}
	encoder := NewEncoder(older)
	defer encoder.Release()
	encoder.LoadColumns(&batch)
	return encoder.AppendPart(bytes.Clone(value[:partValueLen]), rows, ids), nil
}
