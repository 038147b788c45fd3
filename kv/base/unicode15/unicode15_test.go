package unicode15

import (
	"hash/crc32"
	"strconv"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/unicode/norm"
)

// The sums are those of the packages unicode, strings and norm in Go 1.26, which has Unicode 15.0.
func TestEveryCharacter(t *testing.T) {
	in := func(tables ...*unicode.RangeTable) func(rune) string {
		return func(r rune) string { return strconv.FormatBool(In(r, tables...)) }
	}
	normal := func(f norm.Form) func(rune) string {
		return func(r rune) string {
			if r > 0x32000 { // no later character combines, and they would take seconds
				return ""
			}
			// The neighbours show how the character is ordered among marks, and what it combines with.
			s := []byte("a" + string(r) + "\u0323" + string(r) + "\u0307")
			return string(AppendNormal(nil, f, s)) + strconv.FormatBool(IsNormal(f, s[1:]))
		}
	}
	for _, p := range []struct {
		name string
		of   func(rune) string
		sum  uint32
	}{
		{"IsAssigned", func(r rune) string { return strconv.FormatBool(IsAssigned(r)) }, 0x31f567d3},
		{"IsLetterOrDigit", func(r rune) string { return strconv.FormatBool(IsLetterOrDigit(r)) }, 0x5d3c8ec5},
		{"ToUpper", func(r rune) string { return string(ToUpper(r)) }, 0x130c67ec},
		{"Lower", func(r rune) string { return Lower(string(r)) }, 0x270c0a49},
		{"LowerBytes", func(r rune) string { return string(LowerBytes([]byte(string(r)))) }, 0x270c0a49},
		{"alphabetic", in(unicode.L, unicode.Nl, OtherAlphabetic), 0x9669737d},
		{"upper", in(unicode.Lu, unicode.Lt, unicode.Other_Uppercase), 0x1fb745b2},
		{"lower", in(Ll, unicode.Lt, unicode.Other_Lowercase), 0xda156b54},
		{"marks", in(unicode.M), 0x3efb7bfa},
		{"graphic", in(unicode.L, unicode.M, unicode.N, unicode.P, unicode.S, unicode.Cf, unicode.Co), 0xd920ee1c},
		{"NFC", normal(norm.NFC), 0xfec76f40},
		{"NFKD", normal(norm.NFKD), 0x960f909d},
	} {
		t.Run(p.name, func(t *testing.T) {
			var all []byte
			for r := range rune(unicode.MaxRune + 1) {
				all = append(all, p.of(r)...)
			}
			require.Equal(t, p.sum, crc32.ChecksumIEEE(all))
		})
	}
}
