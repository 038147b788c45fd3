package redact

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// TestStatement compares the results for statements with and without secrets. "" means unchanged.
func TestStatement(t *testing.T) {
	for text, want := range map[string]string{
		"SELECT 'a', 1 /* tag */":                                          "",
		"INSERT INTO crypto_prices VALUES ('https://example.com/a')":       "",
		"ALTER ROLE app SET log_statement = 'none'":                        "",
		"DO $$ BEGIN\nEXECUTE 'DROP TABLE t'; END $$":                      "",
		"CREATE TABLE users (password varchar(60))":                        "",
		"GRANT SELECT ON app.secrets TO reader":                            "",
		"create user a Password 'x' SUPERUSER -- was 'y'":                  "create user a Password $1 SUPERUSER",
		"ALTER ROLE a/* x */PASSWORD 'x'\n'y'":                             "ALTER ROLE a PASSWORD $1",
		"UPDATE u SET password = crypt('x', $2) WHERE id = $1":             "UPDATE u SET password = crypt($3, $2) WHERE id = $1",
		`UPDATE "u" SET "password" = "x"`:                                  `UPDATE "u" SET "password" = $1`,
		"SET app.api_token = 'x'":                                          "SET app.api_token = $1",
		"SET app.secret TO x":                                              "SET app.secret TO $1",
		"ALTER ROLE a SET app.pwd = 1234":                                  "ALTER ROLE a SET app.pwd = $1",
		"SELECT fasti.schedule_backups('s' || '3:/' || '/k:x@b')":          "SELECT fasti.schedule_backups($1 || $2 || $3)",
		`SELECT f("https://k:x@host")`:                                     "SELECT f($1)",
		"COMMENT ON TABLE t IS 'https://host/b?X-Amz-Signature=x'":         "COMMENT ON TABLE t IS $1",
		`SELECT run(E'\x41LTER ROLE a PASS\x57ORD ''x''')`:                 "SELECT run($1)",
		"SELECT run('ALTER USER a PASS' || 'WORD ''x''')":                  "SELECT run($1 || $2)",
		"DO $b$ BEGIN CREATE ROLE a PASSWORD 'x'; DROP TABLE t; END $b$":   "DO $$ BEGIN CREATE ROLE a PASSWORD $1; DROP TABLE t; END $$",
		"DO $$ BEGIN ALTER ROLE a PASSWORD x; END $$":                      "DO $1",
		"DO $$ BEGIN ALTR ROLE a PASSWORD x; END $$":                       "DO $1",
		"DO $$ BEGIN ALTER ROLE a PASSOWRD x; END $$":                      "DO $1",
		"DO $$ BEGIN ALTER ROLE a PASSWORD 'it's x'; END $$":               "DO $1",
		"DO $$ BEGIN ALTER ROLE a PASSWORD 'a'x'b'; END $$":                "DO $1",
		"CREATE FUNCTION f(pwd text = 'x') RETURNS text AS 'SELECT ''y'''": "CREATE FUNCTION f(pwd text = $1) RETURNS text AS $$ SELECT $2 $$",
		"ALTER ROLE a PASSWORD 'x":                                         "ALTER ROLE ...",
	} {
		if want == "" {
			want = text
		}
		require.Equal(t, want, Statement(text))
	}
}

// TestOtherTexts checks the functions for invalid SQL, for other languages and for errors.
func TestOtherTexts(t *testing.T) {
	require.Equal(t, "ALTER USER ...", Outline("/* x */ alter user password x"))
	require.Equal(t, "...", Outline("sesame"))
	require.Equal(t, "rate(up[1m])", Text("rate(up[1m])"))
	require.Equal(t, "...", Text(`up{password="x"}`))
	require.Equal(t, "division by zero", Message(sqlerr.New(sqlerr.DivisionByZero, "division by zero")))
	require.Equal(t, "syntax error", Message(sqlerr.New(sqlerr.SyntaxError, `syntax error at or near "'x'"`)))
}

// quotings are the ways of writing a string.
var quotings = []func(string) string{
	plain,
	func(s string) string { return "E" + plain(strings.ReplaceAll(s, `\`, `\\`)) },
	func(s string) string { return "E'" + eachRune(s, `\U%08x`) + "'" },
	func(s string) string { return "U&'" + eachRune(s, "!+%06x") + "' UESCAPE '!'" },
	func(s string) string {
		runes := []rune(s)
		return plain(string(runes[:len(runes)/2])) + "\n" + plain(string(runes[len(runes)/2:]))
	},
	func(s string) string {
		tag := "$q$"
		for strings.Contains(s+"$", tag) {
			tag = "$q" + tag[1:]
		}
		return tag + s + tag
	},
}

func plain(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

func eachRune(s, format string) string {
	var b strings.Builder
	for _, r := range s {
		fmt.Fprintf(&b, format, r)
	}
	return b.String()
}

var (
	// carriers take a quoted secret.
	carriers = []string{
		"CREATE ROLE a PASSWORD %s", "alter user a with encrypted/**/password %s valid until 'infinity'", "CrEaTe GrOuP \"a'\" PaSsWoRd\n%s LOGIN",
		"SELECT fasti.schedule_backups(place => %s)", "SELECT format('ALTER ROLE %%I PASSWORD %%L', 'a', %s)", "CALL set_password('a', %s)",
	}
	// wrappers take a quoted statement. Those with BEGIN are then quoted again, as the body of DO.
	wrappers = []string{"SELECT run(%s)", "DO %s", "BEGIN EXECUTE %s; END", "CREATE FUNCTION f() RETURNS void LANGUAGE sql AS %s"}
)

// carry returns a statement with a secret. choices selects the carrier, the quotings and the wrappers.
func carry(secret string, choices []byte) string {
	choose := func(n int) (i int) {
		if len(choices) > 0 {
			i, choices = int(choices[0])%n, choices[1:]
		}
		return i
	}
	quote := func(s string) string { return quotings[choose(len(quotings))](s) }
	text := fmt.Sprintf(carriers[choose(len(carriers))], quote(secret))
	for len(choices) > 0 {
		if text = fmt.Sprintf(wrappers[choose(len(wrappers))], quote(text)); strings.HasPrefix(text, "BEGIN") {
			text = "DO " + quote(text)
		}
	}
	return text
}

// checkIndependent requires the same result for any secret, which can then reveal nothing of it.
func checkIndependent(t require.TestingT, secret string, choices []byte) {
	text := carry(secret, choices)
	require.Equal(t, Statement(carry("other", choices)), Statement(text), text)
}

// TestResultIsIndependentOfSecret nests random secrets in random quotings.
func TestResultIsIndependentOfSecret(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		secret := rapid.StringOfN(rapid.RuneFrom([]rune("ab1 '\"\\$q;-/*\n%é")), 1, 12, -1).Draw(t, "secret")
		checkIndependent(t, secret, rapid.SliceOfN(rapid.Byte(), 2, 6).Draw(t, "choices"))
	})
}

// FuzzStatement uses its text as a secret, and as a statement, of which no string may survive Literals.
func FuzzStatement(f *testing.F) {
	f.Add("it's", []byte{0, 0})
	f.Add("DO $$ ALTER ROLE a PASSWORD 'x' $$", []byte{1, 2, 2, 5, 3})
	f.Add("SET a.pwd TO x -- y", []byte{3, 4, 1, 0})
	f.Fuzz(func(t *testing.T, text string, choices []byte) {
		if utf8.ValidString(text) && !strings.Contains(text, "\x00") && len(text) < 100 {
			checkIndependent(t, text, choices[:min(len(choices), 6)])
		}
		Statement(text)
		quotedNames := 0
		for _, token := range lex.Open(text).Toks {
			quotedNames += strings.Count(text[token.Pos:token.End], `"`)
		}
		if result := Literals(text); quotedNames == 0 && !strings.Contains(text, `\`) && !strings.Contains(text, "&") {
			require.NotContains(t, result, "'")
		}
	})
}
