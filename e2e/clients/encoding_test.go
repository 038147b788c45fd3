package clients

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/sql/value/charset"
)

// TestConversionTables compares our conversions with PostgreSQL's: every byte of the single-byte
// encodings, and a sentence in each of the others.
func TestConversionTables(t *testing.T) {
	gotest.Slow(t)
	pg, err := pgx.Connect(t.Context(), fastitest.StartPostgres(t))
	require.NoError(t, err)
	defer func() { require.NoError(t, pg.Close(t.Context())) }()
	_, err = pg.Exec(t.Context(), `CREATE FUNCTION decoded(b bytea, encoding name) RETURNS text LANGUAGE plpgsql AS
		'BEGIN RETURN convert_from(b, encoding); EXCEPTION WHEN OTHERS THEN RETURN SQLERRM; END'`)
	require.NoError(t, err)
	compare := func(name string, encoded []byte, want string) {
		e, err := charset.Lookup(name)
		require.NoError(t, err)
		text, err := e.Decode(nil, encoded)
		if err != nil {
			require.Contains(t, err.Error(), want, "%s % x", name, encoded)
			require.Contains(t, want, "byte sequence", "%s % x", name, encoded)
			return
		}
		back, err := e.Encode(nil, text)
		require.NoError(t, err, "%s % x", name, encoded)
		require.Equal(t, fmt.Sprintf("%+q % x", want, encoded), fmt.Sprintf("%+q % x", text, back), name)
	}
	for name := range strings.FieldsSeq("LATIN1 LATIN2 LATIN3 LATIN4 LATIN5 LATIN6 LATIN7 LATIN8 LATIN9 LATIN10 ISO_8859_5 ISO_8859_6 ISO_8859_7 " +
		"ISO_8859_8 KOI8R KOI8U WIN866 WIN874 WIN1250 WIN1251 WIN1252 WIN1253 WIN1254 WIN1255 WIN1256 WIN1257 WIN1258") {
		var texts []string
		require.NoError(t, pg.QueryRow(t.Context(),
			"SELECT array_agg(decoded(set_byte('x', 0, b), $1) ORDER BY b) FROM generate_series(0, 255) b", name).Scan(&texts))
		for b, want := range texts {
			compare(name, []byte{byte(b)}, want)
		}
	}
	for name, text := range map[string]string{
		"SJIS": "気温を表示ｼﾏｽ ①", "EUC_JP": "気温を表示ｼﾏｽ 丂", "GBK": "温度 溫度", "EUC_CN": "显示温度", "GB18030": "温度 ß 🌡",
		"BIG5": "許多溫度", "UHC": "온도 똠", "EUC_KR": "온도 표시",
	} {
		var encoded []byte
		require.NoError(t, pg.QueryRow(t.Context(), "SELECT convert_to($1, $2)", text, name).Scan(&encoded))
		compare(name, encoded, text)
	}
}
