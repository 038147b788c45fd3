package indexkey

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// termKey is the only key of an inverted index's entries.
func termKey() Field { return Field{Column: -1, Type: types.Of(types.Int8)} }

// AppendTerm appends the ID of an inverted index and a term, which is how its entries begin.
func (x *Index) AppendTerm(dst []byte, term int64) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(x.ID))
	return keys.AppendIndexedDatum(dst, x.Fields[0].Type, x.Fields[0].Order, vector.IntDatum(term))
}

// SameSources reports whether a row has the same indexed values in two batches.
func (x *Index) SameSources(a, b []*vector.Vector, row int) bool {
	return x.Holds(a, row) == x.Holds(b, row) && !slices.ContainsFunc(x.Sources, func(c int) bool {
		if a[c].IsNull(row) || b[c].IsNull(row) {
			return a[c].IsNull(row) != b[c].IsNull(row)
		}
		return !bytes.Equal(a[c].Bytes(row), b[c].Bytes(row))
	})
}
