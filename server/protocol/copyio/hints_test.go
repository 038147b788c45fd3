package copyio

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// TestHints loads files with common flaws. Each is refused, with a hint that names the flaw.
func TestHints(t *testing.T) {
	const csv, header = "format csv", "format csv, header"
	for _, c := range []struct{ options, data, want string }{
		{header, "n;s;f\n1;a;2,5\n", `DELIMITER ';'`},
		{csv, "1|\"a|b\"|2\n", `DELIMITER '|'`},
		{csv, "1\ta\t2\n", `DELIMITER E'\t'`},
		{"", "1,a,2\n", "FORMAT csv"},
		{"format csv, header match", "n;s;f\n", `DELIMITER ';'`},
		{csv, "\ufeff1,a,2\n", "byte order mark"},
		{"format csv, header match", "\ufeffn,s,f\n", "byte order mark"},
		{header, "\xff\xfen\x00,\x00", "UTF-16"},
		{header, "n\x00,\x00s\x00", "UTF-16"},
		{"format csv, encoding 'latin1'", "\xfe\xff\x00n\x00,", "UTF-16"},
		{csv, "\x1f\x8b\x08\x00", "compressed"},
		{csv, "1,M\xe1laga,2\n", "ENCODING"},
		{csv, "1,a,2\n\n3,b,4\n", "line is empty"},
		{csv, "1,a,2\r\n \r\n", "line is empty"},
		{header, "Readings\nn,s,f\n1,a,2\n", "title"},
		{header, "Readings,,\n,,x\nNumber,Name,Value\n", "title"},
		{header, "Readings\n\nn,s,f\n", "title"},
		{header, "Readings, 2024\nn,s,f\n", "title"},
		{csv, "Readings\n1,a,2\n", "title"},
		{csv, "N,S,F\n1,a,2\n", "option HEADER"},
		{header, "n,s,f\n1,a,2\nn,s,f\n", "second header"},
		{header, "s,n,f\na,1,2\n", "by position"},
		{header, "n,s,f,g\n1,a,2,3\n", "header has 4 fields"},
		{header, "n,f\n1,2\n", "header has 2 fields"},
		{header, "n,s,f,\n1,a,2,\n", "ends with a delimiter"},
		{csv, "1,a,NA\n", "NULL 'NA'"},
		{"format csv, delimiter ';'", "1;a;2,5\n", "decimal point"},
		{header, "n,s,f\n1,a;b;c,x\n", ""},
		{header, "n,s,f\n1,a\n", ""},
		{"format csv, header match", "n,s,g\n", ""},
	} {
		for _, pieceSize := range []int{1, 1 << 16} {
			_, _, err := readAll(optionsOf(t, c.options, true), columnsOf(t, "n int4, s text, f float8"), []byte(c.data), pieceSize)
			var e *sqlerr.Error
			require.ErrorAs(t, err, &e, "%q", c.data)
			require.Contains(t, e.Hint, c.want, "%q", c.data)
			require.Equal(t, c.want == "", e.Hint == "", "%q: %s", c.data, e.Hint)
		}
	}
}

// TestWarnings: data that PostgreSQL stores although it is probably misread is stored too, but
// not silently.
func TestWarnings(t *testing.T) {
	for _, c := range []struct{ options, data, want string }{
		{"format csv", "\ufeffx,y\n", "byte order mark"},
		{"format csv, header", "\ufeffB,a\nx,y\n", `calls "B"`},
		{"format csv, header", "\ufeffa,b\nx,y\n", ""},
		{"format csv, header", "first,second\nx,y\n", ""},
	} {
		r, err := NewReader(source([]byte(c.data), 2), optionsOf(t, c.options, true), "e", columnsOf(t, "a text, b text"), value.Default())
		require.NoError(t, err)
		_, err = r.Next()
		require.NoError(t, err)
		if c.want == "" {
			require.Nil(t, r.Warning(), "%q", c.data)
		} else {
			require.Contains(t, r.Warning().Message, c.want)
		}
	}
}

// TestEncodedPieces cuts SJIS data everywhere. The second byte of 表 is a backslash.
func TestEncodedPieces(t *testing.T) {
	for size := 1; size < 8; size++ {
		o := optionsOf(t, "encoding 'sjis'", true)
		got, _, err := readAll(o, columnsOf(t, "s text"), []byte("\x95\x5cn\n\xb1\n"), size)
		require.NoError(t, err)
		require.Equal(t, "表n\nｱ\n", got)
		_, _, err = readAll(o, columnsOf(t, "s text"), []byte("a\nb\n\x95"), size)
		require.Equal(t, `22021 | invalid byte sequence for encoding "SJIS": 0x95 |  |  | COPY e, line 3`, describe(err))
	}
}
