package parse

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/sql/syntax/lex"
)

func TestNormalize(t *testing.T) {
	for source, want := range map[string]string{
		"SELECT 1, 'a', 2.5e3, B'01', true, NULL":                           "SELECT $1, $2, $3, $4, $5, $6",
		"SELECT a FROM t WHERE b = $2 AND c = 7 /* why */ AND d":            "SELECT a FROM t WHERE b = $2 AND c = $3 /* why */ AND d",
		"SELECT -1, a - 1, (a) -1, 2 * - 3 WHERE a BETWEEN -1 AND -2":       "SELECT $1, a - $2, (a) -$3, $4 * $5 WHERE a BETWEEN $6 AND $7",
		"SELECT a IS NULL, b IS NOT TRUE, c = false":                        "SELECT a IS NULL, b IS NOT TRUE, c = $1",
		"SELECT a, 5 GROUP BY 1, f(2, 3), 2 ORDER BY 2 DESC, 1 + a LIMIT 9": "SELECT a, $1 GROUP BY 1, f($2, $3), 2 ORDER BY 2 DESC, $4 + a LIMIT $5",
		"SELECT a GROUP BY 1 UNION SELECT b, 4":                             "SELECT a GROUP BY 1 UNION SELECT b, $1",
		"SELECT 1::numeric(10, 2), interval '1h'":                           "SELECT $1::numeric(10, 2), interval $2",
		"INSERT INTO t VALUES (1, NULL), (2, E'\\'')":                       "INSERT INTO t VALUES ($1, $2), ($3, $4)",
		"CREATE TABLE t (a varchar(5) NOT NULL DEFAULT 'x')":                "CREATE TABLE t (a varchar(5) NOT NULL DEFAULT $1)",
		"ALTER ROLE r PASSWORD $q$sesame$q$ CONNECTION LIMIT 3":             "ALTER ROLE r PASSWORD $1 CONNECTION LIMIT 3",
		"ALTER ROLE r PASSWORD 'ses'\n'ame'":                                "ALTER ROLE r PASSWORD $1",
	} {
		require.Equal(t, want, Normalize(source, 1000))
	}
	require.Equal(t, "SELECT \"...", Normalize(`SELECT "ééé"`, 9))
}

func TestFingerprint(t *testing.T) {
	// The statements of one line have the same fingerprint, and different lines have different ones.
	seen := map[uint64]string{}
	for _, script := range []string{
		`SELECT a FROM t WHERE b = 1; select "a" /* c */ from T where b=-2.5; SELECT a FROM t WHERE b = 'x'`,
		"SELECT a FROM t WHERE b > 1",
		"SELECT a FROM u WHERE b = 1",
		"SELECT a, b FROM t ORDER BY 1",
		"SELECT a, b FROM t ORDER BY 2",
		"SELECT ab c FROM t",
		"SELECT a bc FROM t",
		"ALTER ROLE r PASSWORD 'one'; ALTER ROLE r PASSWORD 'two'",
	} {
		list, err := Parse(script, Options{})
		require.NoError(t, err)
		for _, s := range list {
			require.Equal(t, list[0].Fingerprint, s.Fingerprint, s.Source)
		}
		require.NotContains(t, seen, list[0].Fingerprint, script)
		seen[list[0].Fingerprint] = script
	}
}

// No part of a password is left, however it is quoted and wherever the text is cut.
func TestNormalizeHidesPasswords(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		password := strings.Repeat("z", rapid.IntRange(1, 200).Draw(t, "length"))
		quotes := rapid.SampledFrom([][2]string{{"'", "'"}, {"E'\\'", "'"}, {"U&'", "'"}, {"$q$", "$q$"}, {"'z'\n'", "'''"}}).Draw(t, "quotes")
		source := "CREATE ROLE r PASSWORD " + quotes[0] + password + quotes[1] + " LOGIN"
		require.NotContains(t, Normalize(source, rapid.IntRange(1, 70).Draw(t, "limit")), "z")
	})
}

func FuzzNormalize(f *testing.F) {
	f.Add("SELECT -1, 'é' FROM t WHERE a = $1 ORDER BY 1", uint8(20))
	f.Add(") - 1 'open", uint8(200))
	f.Add("", uint8(0))
	f.Fuzz(func(t *testing.T, source string, limit uint8) {
		text := Normalize(source, int(limit))
		require.LessOrEqual(t, len(text), int(limit)+len("..."))
		require.True(t, utf8.ValidString(text) || !utf8.ValidString(source))
		fingerprint(lex.Open(source).Toks)
	})
}
