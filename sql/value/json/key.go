package json

import (
	"encoding/binary"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value/ranges"
)

// Tags of the order-preserving form. A scalar at the top counts as an array of
// one element there, below an array of one: the order of PostgreSQL, in which
// the empty array is the least value of all.
const (
	keyNull byte = iota + 1
	keyString
	keyNumber
	keyBool
	keyArray
	keyObject
)

// AppendKey appends the order-preserving form of a jsonb, or of an array or a record, which
// may hold some: keys.AppendNested knows none. Keys compare by bytes as the values do
// (compareJsonbContainers), and equal values have equal keys. A key ends itself: others may
// follow. When p has ended the work, what was appended is no key.
func AppendKey(dst []byte, t types.Type, value []byte, p Progress) []byte {
	k := keyer{progress: p}
	return k.append(dst, t, value)
}

// keyer makes keys until progress returns an error.
type keyer struct {
	progress Progress
	work     int // values since progress was asked
	ended    bool
}

// ends counts a value and reports whether it is left out.
func (k *keyer) ends() bool {
	if k.work++; k.work >= progressNodes && k.progress != nil {
		k.work = 0
		k.ended = k.ended || k.progress(0) != nil
	}
	return k.ended
}

func (k *keyer) append(dst []byte, t types.Type, value []byte) []byte {
	if t.ID == types.JSONB {
		return k.root(dst, value)
	}
	if t.ID == types.NumRange {
		return keys.AppendBytes(dst, ranges.Key(t.ID, value))
	}
	return keys.AppendNested(dst, t, value, func(dst []byte, t types.Type, d vector.Datum) []byte {
		switch {
		case k.ends():
			return dst
		case t.ID == types.JSONB || t.ID == types.NumRange || keys.IsNested(t):
			return k.append(dst, t, []byte(d.S))
		}
		return keys.Append(dst, t, d)
	})
}

// root appends the key of a whole jsonb.
func (k *keyer) root(dst []byte, v Value) []byte {
	switch v.Kind() {
	case Object:
		return k.node(dst, v)
	case Array:
		dst = binary.BigEndian.AppendUint32(append(dst, keyArray), uint32(v.Len()))
		return k.elems(append(dst, 1), v)
	}
	return k.node(append(dst, keyArray, 0, 0, 0, 1, 0), v)
}

func (k *keyer) node(dst []byte, v Value) []byte {
	switch v.Kind() {
	case Null:
		return append(dst, keyNull)
	case String:
		return append(append(append(dst, keyString), v.Bytes()...), 0)
	case Number:
		return decimal.AppendKey(append(dst, keyNumber), v.Bytes())
	case Bool:
		return append(dst, keyBool, v[0]-tagFalse)
	case Array:
		return k.elems(binary.BigEndian.AppendUint32(append(dst, keyArray), uint32(v.Len())), v)
	}
	dst = binary.BigEndian.AppendUint32(append(dst, keyObject), uint32(v.Len()))
	for i := 0; i < v.Len() && !k.ends(); i++ {
		dst = append(append(append(dst, keyString), v.KeyAt(i)...), 0)
		dst = k.node(dst, v.Elem(i))
	}
	return dst
}

func (k *keyer) elems(dst []byte, v Value) []byte {
	n := v.Len()
	base := v.data(1 + n)
	for i, from := 0, base; i < n && !k.ends(); i++ {
		to := base + v.word(1+i)
		dst = k.node(dst, v[from:to])
		from = to
	}
	return dst
}
