package value

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// nestedRowTypes returns the type (text, int4) and the type of a row with that row and a text.
func nestedRowTypes() (inner, outer types.Type) {
	text := types.Field{Name: "s", Type: types.Of(types.Text)}
	inner = types.OfDef(types.Record, &types.Def{OID: 20000, Name: "inner", Fields: []types.Field{text, {Name: "n", Type: types.Of(types.Int4)}}})
	outer = types.OfDef(types.Record, &types.Def{OID: 20001, Name: "outer", Fields: []types.Field{{Name: "row", Type: inner}, text}})
	return inner, outer
}

// TestRecordRoundTrip checks that nested rows read back from their text and binary forms, whatever
// punctuation their strings contain.
func TestRecordRoundTrip(t *testing.T) {
	inner, outer := nestedRowTypes()
	row := func(typ types.Type, fields ...vector.Datum) vector.Datum {
		enc := nested.AppendRecord(nil, len(fields))
		for i, d := range fields {
			enc = nested.AppendField(enc, typ.Def.Fields[i].Type.ID, d)
		}
		return vector.StringDatum(string(enc))
	}
	text := rapid.OneOf(rapid.Just(vector.NullDatum), rapid.Map(rapid.StringOf(rapid.RuneFrom([]rune("a ,()\"\\é\n"))), vector.StringDatum))
	rapid.Check(t, func(t *rapid.T) {
		want := row(outer, row(inner, text.Draw(t, "inner"), vector.IntDatum(int64(rapid.Int32().Draw(t, "n")))), text.Draw(t, "outer"))
		got, err := Parse(outer, Text(outer, want, Default()), Default())
		require.NoError(t, err)
		require.Equal(t, want, got)
		got, err = ParseBinary(outer, AppendBinary(nil, outer, want))
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}

// FuzzRecord checks that any input is refused, or is a row that reads back from its text.
func FuzzRecord(f *testing.F) {
	_, outer := nestedRowTypes()
	for _, s := range []string{`("(a,1)",b)`, `(,)`, `("(""a"""",1)",\`, "(", "\x00\x00\x00\x02\x00\x00\x4e\x20\xff\xff\xff\xff\x00\x00\x00\x19\x00\x00\x00\x00"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, input string) {
		d, err := ParseBinary(outer, []byte(input))
		if err != nil && utf8.ValidString(input) && !strings.Contains(input, "\x00") {
			d, err = Parse(outer, input, Default())
		}
		if err != nil {
			return
		}
		back, err := Parse(outer, Text(outer, d, Default()), Default())
		require.NoError(t, err)
		require.Equal(t, d, back)
	})
}
