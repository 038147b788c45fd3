package directory

import (
	"encoding/binary"
	"fmt"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file encodes pages and bodies. The package's documentation has their format.

const (
	pageFormat = 1
	// The bits of a version's first byte.
	pageIndex, pageInsert, pageBody, pageTimestamp = 1, 2, 4, 8
	// A reference to a body is the end of its key, followed by its length.
	bodyIDLen, bodyRefLen = 8 + 4, 8 + 4 + 4
	pageKeyLen            = keys.RowOffset + 8 + 1
)

// Write is one version of a row or an index entry.
type Write struct {
	// Key is the row key or the entry's key. An empty Value is a tombstone.
	Key, Value []byte
	TS         schema.Timestamp
	// Index is set for an index entry.
	Index bool
	// Insert says that the key has no value so far, so that nothing becomes garbage (J8).
	Insert bool

	hasBody bool // Value ends with a reference to a body
}

func (w *Write) kind() keys.Kind {
	if w.Index {
		return keys.KindIndex
	}
	return keys.KindRow
}

// pageWriter builds the next page of a shard.
type pageWriter struct {
	data      []byte
	ts        schema.Timestamp // of the last version
	bodies    uint32
	bodyBytes int
}

func (p *pageWriter) add(w *Write) {
	if len(p.data) == 0 {
		p.data = append(p.data, pageFormat)
	}
	var bits byte
	if w.Index {
		bits |= pageIndex
	}
	if w.Insert {
		bits |= pageInsert
	}
	if w.hasBody {
		bits |= pageBody
	}
	if w.TS == p.ts {
		p.data = append(p.data, bits)
	} else {
		p.data, p.ts = binary.LittleEndian.AppendUint64(append(p.data, bits|pageTimestamp), uint64(w.TS)), w.TS
	}
	p.data = binary.AppendUvarint(binary.AppendUvarint(p.data, uint64(len(w.Key))), uint64(len(w.Value)))
	p.data = append(append(p.data, w.Key...), w.Value...)
}

// pageReader iterates over the versions of a page.
type pageReader struct {
	rest []byte
	ts   schema.Timestamp
	err  error
}

func corrupt(format string, args ...any) error {
	return store.Corruption(fmt.Errorf("journal: "+format, args...))
}

func readPage(page []byte) pageReader {
	if len(page) == 0 || page[0] != pageFormat {
		return pageReader{err: corrupt("page of an unknown format")}
	}
	return pageReader{rest: page[1:]}
}

// next decodes a version, which aliases the page. It returns false at the end and after an error.
func (r *pageReader) next(w *Write) bool {
	if len(r.rest) == 0 {
		return false
	}
	bits, b := r.rest[0], r.rest[1:]
	if bits&pageTimestamp != 0 {
		if len(b) < 8 {
			return r.fail()
		}
		r.ts, b = schema.Timestamp(binary.LittleEndian.Uint64(b)), b[8:]
	}
	keyLen, n := binary.Uvarint(b)
	if n <= 0 {
		return r.fail()
	}
	valueLen, m := binary.Uvarint(b[n:])
	if m <= 0 {
		return r.fail()
	}
	b = b[n+m:]
	if bits >= 2*pageTimestamp || r.ts == 0 || keyLen == 0 || keyLen > uint64(len(b)) || valueLen > uint64(len(b))-keyLen ||
		bits&pageBody != 0 && (valueLen < bodyRefLen || bits&pageIndex != 0) {
		return r.fail()
	}
	*w = Write{
		Key: b[:keyLen], Value: b[keyLen : keyLen+valueLen], TS: r.ts,
		Index: bits&pageIndex != 0, Insert: bits&pageInsert != 0, hasBody: bits&pageBody != 0,
	}
	r.rest = b[keyLen+valueLen:]
	return true
}

func (r *pageReader) fail() bool {
	r.rest, r.err = nil, corrupt("invalid version %d bytes before the end of its page", len(r.rest))
	return false
}

// appendPosition appends the key of a page. With keys.KindBody, it appends the bound below the page's bodies.
func (id ID) appendPosition(dst []byte, kind keys.Kind, position uint64) []byte {
	return keys.AppendEnd(binary.BigEndian.AppendUint64(id.appendPrefix(dst, kind), position))
}

// kindRecord is the kind of the key that says that a shard has a journal.
const kindRecord keys.Kind = 'r'

// reserveBytes is how far a journal's record runs ahead of its pages, so that it is seldom written.
const reserveBytes = 256 << 10

func (id ID) recordKey() []byte { return keys.AppendEnd(id.appendPrefix(nil, kindRecord)) }

// bodyRef is the end of a value that has a body.
type bodyRef []byte

// splitValue returns the bytes of a value that precede its body, and the reference to the body.
func splitValue(value []byte) (head []byte, body bodyRef) {
	return value[:len(value)-bodyRefLen], value[len(value)-bodyRefLen:]
}

func (b bodyRef) position() uint64 { return binary.BigEndian.Uint64(b) }
func (b bodyRef) length() int      { return int(binary.BigEndian.Uint32(b[bodyIDLen:])) }

func (b bodyRef) appendKey(dst []byte, id ID) []byte {
	return keys.AppendEnd(append(id.appendPrefix(dst, keys.KindBody), b[:bodyIDLen]...))
}

// bodyReader reads bodies from the store.
type bodyReader struct {
	key, value []byte
}

// body returns a body, which is valid until the iterator moves. The iterator has no bounds.
func (r *bodyReader) body(it *store.Iterator, id ID, ref bodyRef) ([]byte, error) {
	r.key = ref.appendKey(r.key[:0], id)
	if !it.SeekPrefixGE(r.key) {
		if err := it.Error(); err != nil {
			return nil, err
		}
		return nil, corrupt("body %x is missing", r.key)
	}
	body, err := it.ValueAndErr()
	if err == nil && len(body) != ref.length() {
		err = corrupt("body %x has %d bytes instead of %d", r.key, len(body), ref.length())
	}
	return body, err
}

// wholeValue returns a value with its body in place of the reference. It is valid until the next call.
func (r *bodyReader) wholeValue(it *store.Iterator, id ID, value []byte) ([]byte, error) {
	head, ref := splitValue(value)
	body, err := r.body(it, id, ref)
	r.value = append(append(r.value[:0], head...), body...)
	return r.value, err
}
