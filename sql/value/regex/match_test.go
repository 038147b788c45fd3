package regex

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// What Go can say too, a regex matches as Go does: the leftmost, then the longest match.
func TestRegexMatchesAsGo(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, pattern := range []string{
		"", "a", "a*", "a+b", "(ab|a)(bc|c)?", "(a|b)*ab", "^a|b$", `\ba.`, "[^a]{2,3}", "((a*)b)+", "(?i)A.B", "x*|b+", "(?m)^b.*$", "a?a?aab?",
		"(a{2}|b){2,3}", "(a|ab)(c|bcd)*", "(a*)*", "(a?b?){2}", `(\w+)\s(\w+)`,
	} {
		re, err := regexp.Compile(pattern)
		require.NoError(t, err)
		re.Longest()
		ours, err := newRegex(pattern)
		require.NoError(t, err)
		for range 200 {
			text := make([]byte, r.IntN(12))
			for i := range text {
				text[i] = "aabbc \n"[r.IntN(7)]
			}
			ours.Reset(nil)
			found, err := ours.Match(text)
			require.NoError(t, err)
			got, err := ours.Find(text, 0)
			require.NoError(t, err)
			want := re.FindIndex(text)
			require.Equal(t, want != nil, found, "%q of %q", pattern, text)
			if want != nil {
				got = got[:2]
			}
			require.Equal(t, want, got, "%q of %q", pattern, text)
		}
	}
}

// Automata forget states, and go on, when there are too many: here as many as ways to put two
// letters in twenty places.
func TestRegexStatesAreBounded(t *testing.T) {
	re, err := newRegex("a[ab]{20}c")
	require.NoError(t, err)
	r := rand.New(rand.NewPCG(1, 1))
	text := make([]byte, 200_000)
	for i := range text {
		text[i] = "ab"[r.IntN(2)]
	}
	copy(text[150_000:], "a"+strings.Repeat("b", 20)+"c")
	m, err := re.Find(text, 0)
	require.NoError(t, err)
	require.Equal(t, []int{150_000, 150_022}, m)
	require.Less(t, re.states, 2*statesMax)
}

// Each class becomes thousands of bytes, so a pattern of the largest size would take a gigabyte.
func TestRegexOfManyClasses(t *testing.T) {
	_, err := Compile(strings.Repeat(`\w`, patternMax/2), Flags{})
	require.ErrorContains(t, err, "too complex")
	_, err = Compile(strings.Repeat(`\w`, 100), Flags{})
	require.NoError(t, err)
}

// A pattern that ignores case knows only the pairs of Unicode 15.0, in characters, classes and back references.
func TestRegexKeepsItsCases(t *testing.T) {
	for _, c := range []struct {
		pattern, text string
		matches       bool
	}{
		{`\W`, "\u0264", false},
		{`\w`, "\u0264", true},
		{"\u0390", "\u1fd3", false},
		{"\u0390+", "\u0390", true},
		{`\uFB05`, "\ufb06", false},
		{"[\u0264a]", "\ua7cb", false},
		{"[\u0264a]", "A", true},
		{"[^\u0264a]", "\ua7cb", true},
		{"[^\u0264a]", "A", false},
		{"***=\u019b", "\ua7dc", false},
		{`^(.)\1$`, "\u0264\ua7cb", false},
		{`^(.)\1$`, "éÉ", true},
		{"é{2}", "Éé", true},
	} {
		re, err := Compile(c.pattern, Flags{IgnoreCase: true})
		require.NoError(t, err)
		re.Reset(nil)
		matches, err := re.Match([]byte(c.text))
		require.NoError(t, err)
		require.Equal(t, c.matches, matches, "%q ~* %q", c.text, c.pattern)
	}
}
