package segment

import (
	"bytes"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// domainNumber is where the domain of a column is, in place of the number of a row group.
	domainNumber = math.MaxUint16
	// domainMax and domainBytes bound a domain.
	domainMax   = 4096
	domainBytes = 64 << 10
)

// domain collects the different values of a column of text while its row groups are written.
type domain struct {
	values map[string]struct{}
	size   int
	chunk  encoding.Chunk
	last   *vector.Dictionary
}

// add adds the values of a chunk, and reports whether they are still few, and none is NULL.
func (d *domain) add(chunk []byte) bool {
	if d.chunk.Open(chunk, false) != nil {
		return false
	}
	dict := d.chunk.Dictionary()
	if dict == nil {
		return false
	}
	if dict != d.last {
		d.last = dict
		return d.union(dict.Values)
	}
	return true
}

func (d *domain) union(v *vector.Vector) bool {
	for i := range v.Len {
		if _, ok := d.values[string(v.Bytes(i))]; !ok {
			d.values[string(v.Bytes(i))] = struct{}{}
			d.size += len(v.Bytes(i))
		}
	}
	return len(d.values) <= domainMax && d.size <= domainBytes
}

// writeDomains writes those that are known.
func (w *Writer) writeDomains(b *store.Batch) error {
	for i, d := range w.domains {
		if d == nil || len(d.values) == 0 {
			continue
		}
		v := vector.NewBuilder(vector.Bytes)
		for _, s := range slices.Sorted(maps.Keys(d.values)) {
			if err := v.AppendDatums([]vector.Datum{vector.StringDatum(s)}); err != nil {
				return err
			}
		}
		w.chunk = encoding.Append(w.chunk[:0], v.Columns()[0])
		w.key = w.id.appendDomain(w.key[:0], &w.header, w.header.Columns[i].ID)
		if err := b.Set(w.key, w.chunk, nil); err != nil {
			return err
		}
	}
	return nil
}

// takeDomains adds the values of the segment that row groups are taken over from: more than
// theirs, maybe.
func (w *Writer) takeDomains() error {
	var old Domain
	for i, d := range w.domains {
		if d == nil {
			continue
		}
		dict, err := w.reader.Domain(w.id, w.old, w.header.Columns[i].ID, &old)
		if err != nil {
			return err
		}
		if dict == nil || !d.union(dict.Values) {
			w.domains[i] = nil
		}
	}
	return nil
}

func (id *ID) appendDomain(dst []byte, h *Header, c schema.ColumnID) []byte {
	return keys.AppendColumn(dst, id.Group, id.Table, id.Block, h.Generation, c, domainNumber)
}

// Domain is what was read last by Reader.Domain: segments with the same one share it.
type Domain struct {
	bytes []byte
	dict  *vector.Dictionary
}

// Domain returns a dictionary that has all values of a column of the segment, and maybe others;
// nil when it is not known, or some are NULL. d is used again.
func (r *Reader) Domain(id ID, h *Header, col schema.ColumnID, d *Domain) (*vector.Dictionary, error) {
	if err := r.open(); err != nil {
		return nil, err
	}
	r.key = id.appendDomain(r.key[:0], h, col)
	if !r.it.SeekGE(r.key) || !bytes.Equal(r.it.Key(), r.key) {
		return nil, r.it.Error()
	}
	v, err := r.it.ValueAndErr()
	if err != nil || d.dict != nil && bytes.Equal(v, d.bytes) {
		return d.dict, err
	}
	*d = Domain{bytes: append(d.bytes[:0], v...)}
	var c encoding.Chunk
	if err := c.Open(slices.Clone(v), false); err != nil {
		return nil, errors.Join(ErrCorrupt, err)
	}
	values := new(vector.Vector)
	if c.Decode(0, c.Rows(), values); values.Kind != vector.Bytes || values.Form != vector.Flat || values.Nulls != nil {
		return nil, ErrCorrupt
	}
	d.dict = &vector.Dictionary{ID: encoding.NewDictionaryID(), Values: values, Sorted: true}
	return d.dict, nil
}
