package json

import (
	"bytes"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
)

// Goal: no text breaks the parser, and what it makes of a text is canonical:
// its own text reads back as the same bytes, found by every key and index.
// Method: fuzzing from the texts of the oracle test.
func FuzzParse(f *testing.F) {
	for _, s := range texts() {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 {
			t.Skip()
		}
		b, err := Parse(nil, text, nil)
		if err != nil {
			return
		}
		require.NoError(t, Validate(text, nil))
		v := Value(b)
		out := v.AppendText(nil)
		again, err := Parse(nil, out, nil)
		require.NoError(t, err)
		require.Equal(t, b, again)
		require.Equal(t, AppendKey(nil, types.Of(types.JSONB), v, nil), AppendKey(nil, types.Of(types.JSONB), again, nil))
		text, err = v.PrintPretty(nil, nil)
		require.NoError(t, err)
		pretty, err := Parse(nil, text, nil)
		require.NoError(t, err)
		require.Equal(t, b, pretty)
		found, err := v.Contains(v, nil)
		require.NoError(t, err)
		require.True(t, found)
		for i := range v.Len() {
			if v.Kind() == Object {
				got, ok := v.Get(v.KeyAt(i))
				require.True(t, ok)
				require.Equal(t, v.Elem(i), got)
			} else {
				got, ok := v.At(i - v.Len())
				require.True(t, ok)
				require.Equal(t, v.Elem(i), got)
			}
		}
	})
}
