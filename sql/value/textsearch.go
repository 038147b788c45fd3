package value

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value/textsearch"
)

// The datum of a tsvector or a tsquery is its canonical text.

func tsvectorDatum(v textsearch.Vector, err error) (vector.Datum, error) {
	return vector.StringDatum(v.String()), err
}

func tsqueryDatum(q *textsearch.Query, err error) (vector.Datum, error) {
	if err != nil {
		return vector.NullDatum, err
	}
	text, err := q.Encode()
	return vector.StringDatum(text), err
}

// appendSearchBinary appends the binary form of a datum, which cannot fail to parse.
func appendSearchBinary(dst []byte, id types.ID, text string) []byte {
	if id == types.TSQuery {
		q, _ := textsearch.ParseQuery(text)
		return q.AppendBinary(dst)
	}
	v, _ := textsearch.ParseVector(text)
	return v.AppendBinary(dst)
}
