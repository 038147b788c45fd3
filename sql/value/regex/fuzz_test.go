package regex

import (
	"errors"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/sql/sqlerr"
)

var errSpent = errors.New("budget spent")

// steps is a Budget of so many steps.
type steps int

func (s *steps) Work(n int) error {
	if *s -= steps(n); *s < 0 {
		return errSpent
	}
	return nil
}

func (s *steps) Hold(n, _ int) error { return s.Work(n) }

// Any pattern is refused with one of the stated errors, or Match and Find agree on any text.
func FuzzCompile(f *testing.F) {
	for _, pattern := range []string{`(a|b)*\1c`, `(?i)\mA.{1,2}?\M`, `(?<=a)b(?!c)`, `[[:alpha:][.tab.]]+`, `***=a(`, `(a`, `$()|^\1`} {
		f.Add(pattern, "ab abbc")
	}
	f.Fuzz(func(t *testing.T, pattern, text string) {
		if !utf8.ValidString(pattern) || !utf8.ValidString(text) {
			t.Skip("SQL strings are valid UTF-8")
		}
		re, err := Compile(pattern, Flags{})
		if err != nil {
			require.Contains(t, []string{sqlerr.InvalidRegularExpression, sqlerr.FeatureNotSupported}, sqlerr.Code(err))
			return
		}
		budget := steps(1 << 20)
		re.Reset(&budget)
		found, matchErr := re.Match([]byte(text))
		match, findErr := re.Find([]byte(text), 0)
		if err := errors.Join(matchErr, findErr); err != nil {
			require.ErrorIs(t, err, errSpent)
			return
		}
		require.Equal(t, found, match != nil)
	})
}
