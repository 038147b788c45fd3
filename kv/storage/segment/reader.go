package segment

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Find returns the header of a segment, nil when there is none.
func Find(r store.Reader, id ID) (*Header, error) {
	v, closer, err := r.Get(keys.Segment(id.Group, id.Table, id.Block))
	if err != nil {
		if errors.Is(err, store.ErrNotFound) {
			return nil, nil
		}
		return nil, err
	}
	h, err := decodeHeader(v)
	return h, errors.Join(err, closer.Close())
}

// List calls f for each segment of a table in a group; the header is nil when it is damaged.
func List(r store.Reader, g schema.GroupID, t schema.TableID, f func(ID, *Header)) (err error) {
	from, to := keys.TableBounds(g, keys.KindSegment, t)
	it, err := r.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
		k, err := keys.Decode(it.Key())
		if err != nil {
			return err
		}
		v, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		h, _ := decodeHeader(v) // nil with an error
		f(ID{Group: g, Table: t, Block: k.Block}, h)
	}
	return it.Error()
}

// Reader reads chunks. It belongs to one goroutine.
type Reader struct {
	it *store.Iterator
	// snapshot is where a lazy Reader opens it.
	snapshot store.Reader
	key      []byte
	at       chunkKey // the chunk that was read last
	// version is the store.HeaderVersion of what it sees.
	version uint64
}

// NewReader returns a Reader over r, which the caller closes before r.
func NewReader(r store.Reader) (*Reader, error) {
	it, err := r.NewIter(nil)
	return &Reader{it: it, version: store.HeaderVersion(r)}, err
}

// NewLazyReader is NewReader for a snapshot. It opens no iterator as long as a Cache has what it is asked for.
func NewLazyReader(snapshot store.Reader) *Reader {
	return &Reader{snapshot: snapshot, version: store.HeaderVersion(snapshot)}
}

func (r *Reader) open() (err error) {
	if r.it == nil {
		r.it, err = r.snapshot.NewIter(nil)
	}
	return err
}

// ReaderOf returns a Reader that sees what it does, and owns it.
func ReaderOf(it *store.Iterator) *Reader { return &Reader{it: it} }

// header returns the stored header of a segment, valid until the next call; ErrCorrupt when there is
// none.
func (r *Reader) header(id ID) ([]byte, error) {
	if err := r.open(); err != nil {
		return nil, err
	}
	// A seek for one prefix skips most files by their filters, but no step can follow it.
	r.at = chunkKey{}
	if r.key = keys.Segment(id.Group, id.Table, id.Block); !r.it.SeekPrefixGE(r.key) || !bytes.Equal(r.it.Key(), r.key) {
		return nil, cmp.Or(r.it.Error(), ErrCorrupt)
	}
	return r.it.ValueAndErr()
}

// Close releases the Reader.
func (r *Reader) Close() error {
	if r.it == nil {
		return nil
	}
	return r.it.Close()
}

// Chunk is one column of one row group, with memory that is used again.
type Chunk struct {
	encoding.Chunk
	bytes []byte
}

// Read makes c the chunk of a column in row group g of the segment. It returns
// ErrCorrupt when that is not there, or is no chunk of the group's rows.
func (r *Reader) Read(id ID, h *Header, col schema.ColumnID, g int, c *Chunk) error {
	v, err := r.seek(id, h, col, g)
	if err != nil {
		return err
	}
	c.bytes = append(c.bytes[:0], v...)
	return c.open(c.bytes, h, g, true)
}

// Verify reads all chunks of a segment, and returns the first error.
func (r *Reader) Verify(id ID, h *Header) error {
	var c Chunk
	for _, col := range h.Columns {
		for g := range h.Groups {
			if err := r.Read(id, h, col.ID, g, &c); err != nil {
				return fmt.Errorf("column %d, row group %d: %w", col.ID, g, err)
			}
		}
	}
	return nil
}

// View is Read that copies nothing, and relies on the checksum of the store's block: the chunk is valid until
// the Reader's next call.
func (r *Reader) View(id ID, h *Header, col schema.ColumnID, g int, c *Chunk) error {
	v, err := r.seek(id, h, col, g)
	if err != nil {
		return err
	}
	return c.open(v, h, g, false)
}

// RowIDs returns the row IDs of row group g, in the memory of dst.
func (r *Reader) RowIDs(dst []int64, id ID, h *Header, g int) ([]int64, error) {
	v, err := r.seek(id, h, RowIDs.ID, g)
	if err != nil {
		return nil, err
	}
	if dst, err = encoding.DecodeIDs(dst, v); err != nil || len(dst) != int(h.Groups[g].Rows) {
		return nil, errors.Join(ErrCorrupt, err)
	}
	return dst, nil
}

func (r *Reader) seek(id ID, h *Header, col schema.ColumnID, g int) ([]byte, error) {
	if err := r.open(); err != nil {
		return nil, err
	}
	r.key = id.appendChunk(r.key[:0], h.Groups[g], col)
	// A column's chunks follow each other in the store, and a step costs less than a search.
	next := r.at == chunkKey{h, col, g - 1} && r.it.Next() && bytes.Equal(r.it.Key(), r.key)
	if !next && (!r.it.SeekGE(r.key) || !bytes.Equal(r.it.Key(), r.key)) {
		return nil, errors.Join(ErrCorrupt, r.it.Error())
	}
	r.at = chunkKey{h, col, g}
	return r.it.ValueAndErr()
}

func (c *Chunk) open(b []byte, h *Header, g int, verify bool) error {
	if err := c.Open(b, verify); err != nil {
		return errors.Join(ErrCorrupt, err)
	}
	if c.Rows() != int(h.Groups[g].Rows) {
		return ErrCorrupt
	}
	return nil
}
