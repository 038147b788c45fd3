package charset

import (
	"math/rand/v2"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// TestNames: a name counts by its letters and digits. e2e/clients compares the conversions with
// PostgreSQL's.
func TestNames(t *testing.T) {
	for spelling, want := range map[string]string{
		"'utf-8'": UTF8, "Unicode": UTF8, "sql_ascii": SQLASCII, "ISO-8859-15": "LATIN9", "windows-1252": "WIN1252", "Shift_JIS": "SJIS", "": "", "utf16": "",
	} {
		name, ok := Name(spelling)
		require.Equal(t, want, name, spelling)
		require.Equal(t, want != "", ok, spelling)
	}
	_, err := Lookup("JOHAB")
	require.Equal(t, sqlerr.FeatureNotSupported, sqlerr.Code(err))
	latin1, err := Lookup("LATIN1")
	require.NoError(t, err)
	require.Equal(t, "\xe9 ? \xfc?", latin1.EncodeMessage("é € ü語"))
}

// checkDecode decodes arbitrary bytes. The result must be valid text, must not depend on where
// the input is cut, and must survive a round trip if the encoding can write it.
func checkDecode(t *testing.T, which, cut uint8, data []byte) {
	e, err := Lookup(definitions[int(which)%len(definitions)].name)
	if e == nil || err != nil {
		return
	}
	whole, wholeErr := e.Decode(nil, data)
	require.True(t, utf8.Valid(whole))
	require.NotContains(t, string(whole), "\x00")

	parts, used, err := e.DecodePart(nil, data[:int(cut)%(len(data)+1)], false)
	if err == nil {
		parts, err = e.Decode(parts, data[used:])
	}
	require.Equal(t, string(whole), string(parts), "%s % x", e.name, data)
	require.Equal(t, wholeErr, err, "%s % x", e.name, data)

	if encoded, err := e.Encode(nil, whole); err == nil {
		again, err := e.Decode(nil, encoded)
		require.NoError(t, err, "%s % x", e.name, data)
		require.Equal(t, string(whole), string(again), "%s % x", e.name, data)
	}
}

func TestRandomBytes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 20000 {
		data := make([]byte, random.IntN(7))
		for i := range data {
			data[i] = byte(random.Uint32())
		}
		checkDecode(t, uint8(random.Uint32()), uint8(random.Uint32()), data)
	}
}

func FuzzDecode(f *testing.F) {
	for which := range definitions {
		f.Add(uint8(which), uint8(2), []byte("a\x95\x5c\x81\x30\x81\x30\x8f\xb0\xa1"))
	}
	f.Fuzz(checkDecode)
}
