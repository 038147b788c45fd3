package syscat

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// encodings are PostgreSQL's character sets by number.
func encodings() []string {
	return strings.Fields("SQL_ASCII EUC_JP EUC_CN EUC_KR EUC_TW EUC_JIS_2004 UTF8 MULE_INTERNAL LATIN1 LATIN2 LATIN3 LATIN4 LATIN5 " +
		"LATIN6 LATIN7 LATIN8 LATIN9 LATIN10 WIN1256 WIN1258 WIN866 WIN874 KOI8R WIN1251 WIN1252 ISO_8859_5 ISO_8859_6 ISO_8859_7 " +
		"ISO_8859_8 WIN1250 WIN1253 WIN1254 WIN1255 WIN1257 KOI8U SJIS BIG5 GBK UHC GB18030 JOHAB SHIFT_JIS_2004")
}

// encodingUTF8 is the number of the only encoding of Fasti.
const encodingUTF8 = 6

func encodingName(c *call) (vector.Datum, error) {
	if n := c.number(0); n >= 0 && n < int64(len(encodings())) {
		return vector.StringDatum(encodings()[n]), nil
	}
	return vector.StringDatum(""), nil
}

func encodingNumber(c *call) (vector.Datum, error) {
	return vector.IntDatum(int64(slices.IndexFunc(encodings(), sameEncoding(c.text(0))))), nil
}

// sameEncoding compares names of encodings as PostgreSQL does: by their letters and digits.
func sameEncoding(name string) func(string) bool {
	clean := func(s string) string {
		return strings.Map(func(r rune) rune {
			if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
				return r
			}
			return -1
		}, strings.ToLower(s))
	}
	want := clean(name)
	if want == "unicode" {
		want = "utf8"
	}
	return func(s string) bool { return clean(s) == want }
}

func encodingMaxLength(c *call) (vector.Datum, error) {
	switch n := c.number(0); {
	case n < 0 || n >= int64(len(encodings())):
		return vector.NullDatum, nil
	case n == encodingUTF8 || n == 4 || n == 7 || n == 39:
		return vector.IntDatum(4), nil
	case n == 1 || n == 2 || n == 3 || n == 5 || n == 40:
		return vector.IntDatum(3), nil
	case n >= 35:
		return vector.IntDatum(2), nil
	}
	return vector.IntDatum(1), nil
}

// toASCII is to_ascii. It reads the bytes of the text in a set of one byte a character, as
// PostgreSQL does in a database that is UTF8 too, where each letter with an accent becomes two.
func (c *call) toASCII() (vector.Datum, error) {
	number := encodingUTF8
	if len(c.args) == 2 {
		if c.sig.Args[1] == types.Int4 {
			if number = int(c.number(1)); number < 0 || number >= len(encodings()) {
				return vector.NullDatum, sqlerr.New(sqlerr.UndefinedObject, "%d is not a valid encoding code", number)
			}
		} else if number = slices.IndexFunc(encodings(), sameEncoding(c.text(1))); number < 0 {
			return vector.NullDatum, sqlerr.New(sqlerr.UndefinedObject, "%s is not a valid encoding name", c.text(1))
		}
	}
	letters := likeASCII(number)
	if letters == "" {
		return vector.NullDatum, sqlerr.New(sqlerr.FeatureNotSupported, "encoding conversion from %s to ASCII not supported", encodings()[number])
	}
	out := []byte(c.text(0))
	for i, b := range out {
		if b >= 0x80 {
			out[i] = letters[b-0x80]
		}
	}
	return vector.StringDatum(string(out)), nil
}

// likeASCII has what looks like the characters of an encoding from 0x80 to 0xf4, the last byte that
// UTF-8 has; "" when PostgreSQL has no such table.
func likeASCII(encoding int) string {
	return map[int]string{
		8:  "                                  cL Y  \"Ca  -R     'u .,      ?  AAAAACEEEEIIII NOOOOOxOUUUUYTBaaaaaaaceeeeiiii nooo",
		9:  "                                 A L LS \"SSTZ-ZZ a,l'ls ,sstz\"zz  AAALCCCEEEEIIDDNNOOOOxRUUUUYTBraaaalccceeeeiiddnnoo",
		16: "                                  cL YS sCa  -R     Zu .z   EeY?  AAAAACEEEEIIII NOOOOOxOUUUUYTBaaaaaaaceeeeiiii nooo",
		29: "  ' \"    %S<STZZ `'\"\".--  s>stzz   L A  \"CS  -RZ  ,l'u .,as L\"lz  AAALCCCEEEEIIDDNNOOOOxRUUUUYTBraaaalccceeeeiiddnnoo",
	}[encoding]
}
