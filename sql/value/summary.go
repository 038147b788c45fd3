package value

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/summary"
)

// parseSummary reads the text of a toolkit summary, which is its encoding written as a bytea.
func parseSummary(t types.Type, text string, s *Settings) (vector.Datum, error) {
	b, err := ParseBytea(text, s.progress())
	if err != nil {
		return vector.NullDatum, err
	}
	if !summary.Valid(t.ID, b) {
		return vector.NullDatum, sqlerr.New(sqlerr.InvalidTextRepresentation, "invalid input syntax for type %s", t)
	}
	return vector.StringDatum(string(b)), nil
}

func parseSummaryBinary(t types.Type, b []byte) (vector.Datum, error) {
	if !summary.Valid(t.ID, b) {
		return vector.NullDatum, binaryFormat("invalid external %s value", t)
	}
	return vector.StringDatum(string(b)), nil
}
