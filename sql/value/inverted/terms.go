package inverted

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value/json"
)

// The kinds of step that extend a hash. The numbers are part of the stored terms.
const (
	stepKey byte = iota + 1
	stepNull
	stepString
	stepNumber
	stepFalse
	stepTrue
	stepElement
	stepLexeme
	stepPrefix
)

// Key is one key of an inverted index.
type Key struct {
	// Position is the key's place in the index, and Type is jsonb, tsvector or an array type.
	Position int
	Type     types.Type
	// PathsOnly stands for the operator class jsonb_path_ops.
	PathsOnly bool
}

// KeyOf returns key i of an inverted index of t.
func KeyOf(t *schema.Table, x *schema.Index, i int) Key {
	return Key{Position: i, Type: t.KeyType(x, i), PathsOnly: x.Keys[i].Class == schema.PathClass}
}

// AppendTerms appends the terms of a value that is not NULL in key i of an inverted index of t. It
// may append a term more than once.
func AppendTerms(dst []int64, t *schema.Table, x *schema.Index, i int, value []byte) []int64 {
	return KeyOf(t, x, i).appendTerms(dst, value)
}

// appendTerms appends the terms of scalars before those of keys, because the former are rarer.
func (k Key) appendTerms(dst []int64, value []byte) []int64 {
	if k.Type.ID == types.TSVector {
		return k.appendLexemes(dst, value)
	}
	if k.Type.ID != types.JSONB {
		return k.appendElements(dst, value)
	}
	v := json.Value(value)
	dst = appendScalars(dst, k.root(), v)
	if v.Kind() == json.Object && !k.PathsOnly {
		for i := range v.Len() {
			dst = append(dst, k.topLevelString(v.KeyAt(i)))
		}
	}
	return dst
}

// root is the hash of the empty path.
func (k Key) root() int64 { return int64(k.Position) }

func (k Key) topLevelString(s []byte) int64 { return extend(k.root(), stepString, s) }

func (k Key) appendElements(dst []int64, value []byte) []int64 {
	a, err := nested.OpenArray(value)
	if err != nil {
		return dst // every operator fails on a malformed array, and reports it
	}
	var buf [64]byte
	elem := k.Type.Elem()
	for i := range a.Len() {
		if !a.IsNull(i) {
			dst = append(dst, extend(k.root(), stepElement, keys.Append(buf[:0], elem, a.Peek(i))))
		}
	}
	return dst
}

// appendScalars appends a term for each scalar in v, which is found at a path. The recursion is
// bounded by json.MaxDepth.
func appendScalars(dst []int64, path int64, v json.Value) []int64 {
	switch v.Kind() {
	case json.Object:
		for i := range v.Len() {
			dst = appendScalars(dst, extend(path, stepKey, v.KeyAt(i)), v.Elem(i))
		}
		return dst
	case json.Array:
		for i := range v.Len() {
			dst = appendScalars(dst, path, v.Elem(i))
		}
		return dst
	case json.String:
		return append(dst, extend(path, stepString, v.Bytes()))
	case json.Number:
		var buf [32]byte
		return append(dst, extend(path, stepNumber, decimal.AppendKey(buf[:0], v.Bytes())))
	case json.Bool:
		if v.Truth() {
			return append(dst, extend(path, stepTrue, nil))
		}
		return append(dst, extend(path, stepFalse, nil))
	default:
		return append(dst, extend(path, stepNull, nil))
	}
}

// extend returns the hash of a path that is one step longer.
func extend(path int64, step byte, data []byte) int64 {
	var buf [17]byte
	binary.BigEndian.PutUint64(buf[:], uint64(path))
	binary.BigEndian.PutUint64(buf[8:], xxhash.Sum64(data))
	buf[16] = step
	return int64(xxhash.Sum64(buf[:]))
}
