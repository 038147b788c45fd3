package charset

import (
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// The encodings that need no conversion.
const (
	UTF8     = "UTF8"
	SQLASCII = "SQL_ASCII"
)

// definition describes one of PostgreSQL's encodings.
type definition struct {
	name string
	// aliases are further names, in lower case and without punctuation.
	aliases string
	// table is nil if the encoding needs no conversion or is not supported.
	table  encoding.Encoding
	layout layout
}

// definitions must not be changed.
var definitions = []definition{
	{name: UTF8, aliases: "unicode"},
	{name: SQLASCII},
	{"LATIN1", "iso88591", charmap.ISO8859_1, iso8859},
	{"LATIN2", "iso88592", charmap.ISO8859_2, iso8859},
	{"LATIN3", "iso88593", charmap.ISO8859_3, iso8859},
	{"LATIN4", "iso88594", charmap.ISO8859_4, iso8859},
	{"LATIN5", "iso88599", charmap.ISO8859_9, iso8859},
	{"LATIN6", "iso885910", charmap.ISO8859_10, iso8859},
	{"LATIN7", "iso885913", charmap.ISO8859_13, iso8859},
	{"LATIN8", "iso885914", charmap.ISO8859_14, iso8859},
	{"LATIN9", "iso885915", charmap.ISO8859_15, iso8859},
	{"LATIN10", "iso885916", charmap.ISO8859_16, iso8859},
	{"ISO_8859_5", "", charmap.ISO8859_5, iso8859},
	{"ISO_8859_6", "", charmap.ISO8859_6, iso8859},
	{"ISO_8859_7", "", charmap.ISO8859_7, iso8859},
	{"ISO_8859_8", "", charmap.ISO8859_8, iso8859},
	{"KOI8R", "koi8", charmap.KOI8R, singleByte},
	{"KOI8U", "", charmap.KOI8U, singleByte},
	{"WIN866", "windows866 alt", charmap.CodePage866, singleByte},
	{"WIN874", "windows874", charmap.Windows874, singleByte},
	{"WIN1250", "windows1250", charmap.Windows1250, singleByte},
	{"WIN1251", "windows1251 win", charmap.Windows1251, singleByte},
	{"WIN1252", "windows1252", charmap.Windows1252, singleByte},
	{"WIN1253", "windows1253", charmap.Windows1253, singleByte},
	{"WIN1254", "windows1254", charmap.Windows1254, singleByte},
	{"WIN1255", "windows1255", charmap.Windows1255, singleByte},
	{"WIN1256", "windows1256", charmap.Windows1256, singleByte},
	{"WIN1257", "windows1257", charmap.Windows1257, singleByte},
	{"WIN1258", "windows1258 abc tcvn tcvn5712 vscii", charmap.Windows1258, singleByte},
	{"SJIS", "shiftjis mskanji win932 windows932", japanese.ShiftJIS, shiftJIS},
	{"EUC_JP", "", japanese.EUCJP, eucJP},
	{"GBK", "win936 windows936", simplifiedchinese.GBK, doubleByte},
	{"GB18030", "", simplifiedchinese.GB18030, gb18030},
	{"BIG5", "win950 windows950", traditionalchinese.Big5, doubleByte},
	// The library's EUC-KR is code page 949, which is UHC. EUC_KR and EUC_CN are the subsets of
	// UHC and GBK whose bytes are all above 0xa0.
	{"UHC", "win949 windows949", korean.EUCKR, doubleByte},
	{"EUC_KR", "", korean.EUCKR, euc},
	{"EUC_CN", "", simplifiedchinese.GBK, euc},
	{name: "EUC_TW"},
	{name: "EUC_JIS_2004"},
	{name: "SHIFT_JIS_2004"},
	{name: "JOHAB"},
	{name: "MULE_INTERNAL"},
}

// correction is the character that a byte stands for, or utf8.RuneError for none.
type correction struct {
	encoded byte
	decoded rune
}

// corrections returns the bytes for which the library, which follows web browsers, differs from
// PostgreSQL.
func corrections(name string) []correction {
	switch name {
	case "KOI8U":
		return []correction{{0xae, '╝'}, {0xbe, '╬'}}
	case "WIN1255":
		return []correction{{0xca, utf8.RuneError}}
	}
	return nil
}

// Name returns PostgreSQL's own spelling of an encoding's name. ok is false if there is no such
// encoding. Only letters and digits count, so asyncpg's 'utf-8', quotes included, is UTF8.
func Name(spelling string) (name string, ok bool) {
	want := lettersAndDigits(spelling)
	for _, d := range definitions {
		if lettersAndDigits(d.name) == want || slices.Contains(strings.Fields(d.aliases), want) {
			return d.name, true
		}
	}
	return "", false
}

func lettersAndDigits(s string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= 'A' && r <= 'Z':
			return r + 'a' - 'A'
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9':
			return r
		}
		return -1
	}, s)
}

// Lookup returns the encoding with a name that Name has returned. It returns nil for UTF8 and
// SQL_ASCII, and 0A000 (feature_not_supported) if there is no conversion table.
func Lookup(name string) (*Encoding, error) {
	if name == UTF8 || name == SQLASCII {
		return nil, nil
	}
	for _, d := range definitions {
		if d.name == name && d.table != nil {
			bytes, _ := d.table.(*charmap.Charmap)
			return &Encoding{name: name, table: d.table, bytes: bytes, layout: d.layout, corrections: corrections(name)}, nil
		}
	}
	return nil, sqlerr.NotSupported("encoding %s", name)
}
