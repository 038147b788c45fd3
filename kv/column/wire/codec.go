package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrCorrupt is returned for a message that cannot be decoded.
var ErrCorrupt = errors.New("wire: corrupt message")

// Writer builds a message. The zero value is an empty message.
type Writer struct{ B []byte }

// Uint appends an unsigned integer.
func (w *Writer) Uint(v uint64) { w.B = binary.AppendUvarint(w.B, v) }

// Int appends a signed integer.
func (w *Writer) Int(v int64) { w.B = binary.AppendVarint(w.B, v) }

// Len appends the length of a list. Reader.Len reads it.
func (w *Writer) Len(n int) { w.Uint(uint64(n)) }

// Bool appends a boolean.
func (w *Writer) Bool(v bool) {
	if v {
		w.B = append(w.B, 1)
	} else {
		w.B = append(w.B, 0)
	}
}

// Bytes appends a byte string and its length.
func (w *Writer) Bytes(b []byte) {
	w.Len(len(b))
	w.B = append(w.B, b...)
}

// String appends a string and its length.
func (w *Writer) String(s string) {
	w.Len(len(s))
	w.B = append(w.B, s...)
}

// Raw appends bytes whose length the reader knows.
func (w *Writer) Raw(b []byte) { w.B = append(w.B, b...) }

// Reader decodes a message. After the first error every method returns a zero value, so a caller
// can read all fields and check Done once.
type Reader struct {
	b   []byte
	err error
}

// NewReader returns a Reader of b. Byte strings that it returns alias b.
func NewReader(b []byte) *Reader { return &Reader{b: b} }

// Fail records that the message is invalid, unless an error is recorded already.
func (r *Reader) Fail(reason string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %s", ErrCorrupt, reason)
	}
	r.b = nil
}

// Uint reads an unsigned integer.
func (r *Reader) Uint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.Fail("invalid integer")
		return 0
	}
	r.b = r.b[n:]
	return v
}

// UintMax reads an unsigned integer that must not exceed limit.
func (r *Reader) UintMax(limit uint64) uint64 {
	v := r.Uint()
	if v > limit {
		r.Fail("integer out of range")
		return 0
	}
	return v
}

// Int reads a signed integer.
func (r *Reader) Int() int64 {
	v, n := binary.Varint(r.b)
	if n <= 0 {
		r.Fail("invalid integer")
		return 0
	}
	r.b = r.b[n:]
	return v
}

// Len reads the length of a list whose elements take at least one byte each.
func (r *Reader) Len() int {
	n := r.Uint()
	if n > uint64(len(r.b)) {
		r.Fail("length exceeds the message")
		return 0
	}
	return int(n)
}

// Bool reads a boolean.
func (r *Reader) Bool() bool { return r.UintMax(1) == 1 }

// Bytes reads a byte string.
func (r *Reader) Bytes() []byte { return r.Raw(r.Len()) }

// String reads a string.
func (r *Reader) String() string { return string(r.Bytes()) }

// Raw reads n bytes. It returns nil if fewer remain.
func (r *Reader) Raw(n int) []byte {
	if n > len(r.b) {
		r.Fail("message too short")
		return nil
	}
	out := r.b[:n:n]
	r.b = r.b[n:]
	return out
}

// Rest reads all remaining bytes.
func (r *Reader) Rest() []byte { return r.Raw(len(r.b)) }

// HasMore reports whether unread bytes are left, such as those of an optional last field.
func (r *Reader) HasMore() bool { return len(r.b) > 0 }

// Err returns the first error.
func (r *Reader) Err() error { return r.err }

// Done returns the first error, or an error if bytes remain.
func (r *Reader) Done() error {
	if len(r.b) > 0 {
		r.Fail("trailing bytes")
	}
	return r.err
}

// WriteList appends the length of a list and calls write for each element.
func WriteList[T any](w *Writer, list []T, write func(T)) {
	w.Len(len(list))
	for _, v := range list {
		write(v)
	}
}

// ReadList reads a list that WriteList wrote. An empty list is nil.
func ReadList[T any](r *Reader, read func() T) []T {
	var list []T
	for n := r.Len(); n > 0 && r.err == nil; n-- {
		list = append(list, read())
	}
	return list
}
