package textsearch

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// The results are compared with PostgreSQL's in e2e/logictest/testdata/textsearch.slt.

func unlimited(int) error { return nil }

// checkAll gives a text to every parser and decoder. Whatever they accept must survive both stored forms.
func checkAll(t require.TestingT, text string) {
	checkShortcuts(t, text)
	var vectors []Vector
	for _, read := range []func(string) (Vector, error){
		ParseVector,
		func(s string) (Vector, error) { return DecodeVector([]byte(s)) },
		func(s string) (Vector, error) { return English.ToVector(unlimited, s) },
	} {
		if v, err := read(text); err == nil && !strings.Contains(v.String(), "\x00") { // SQL's text has no zero bytes
			again, err := ParseVector(v.String())
			require.NoError(t, err)
			again, err = DecodeVector(again.AppendBinary(nil))
			require.NoError(t, err)
			require.Equal(t, v.String(), again.String())
			vectors = append(vectors, v)
			var words []string
			for _, l := range v {
				words = append(words, l.Text)
			}
			require.Equal(t, words, slices.Collect(Words(v.String())))
		}
	}
	for _, read := range []func(string, Work) (*Query, error){
		func(s string, _ Work) (*Query, error) { return ParseQuery(s) },
		func(s string, _ Work) (*Query, error) { return DecodeQuery([]byte(s)) },
		English.ToQuery, English.PlainQuery, English.PhraseQuery, English.WebQuery,
	} {
		q, err := read(text, unlimited)
		if err != nil || strings.Contains(q.String(), "\x00") {
			continue
		}
		again, err := ParseQuery(q.String())
		if sqlerr.Code(err) == sqlerr.ProgramLimitExceeded {
			continue
		}
		require.NoError(t, err)
		again, err = DecodeQuery(again.AppendBinary(nil))
		require.NoError(t, err)
		require.Equal(t, q.String(), again.String())
		checkHeadlines(t, text, q)
		for _, v := range vectors {
			_, err = DefaultRanking().CoverDensity(v, q, unlimited)
			require.NoError(t, err)
		}
	}
}

// checkShortcuts checks that nextTokens agrees with the parser's rules at each character of a text.
func checkShortcuts(t require.TestingT, text string) {
	read := func(next func(string, func(string, bool) bool) (int, bool), s string) (all []any) {
		n, _ := next(s, func(token string, isWord bool) bool {
			all = append(all, token, isWord)
			return true
		})
		return append(all, n)
	}
	for at := range text {
		require.Equal(t, read(nextTokensByRules, text[at:]), read(nextTokens, text[at:]), text[at:])
	}
}

// Each word of a long text has its own positions, whether it is among the first lexemes or not.
func TestRepeatedWords(t *testing.T) {
	const words = "a b c d e f g h i j k l m n o p q r s t u v w x y z "
	v, err := Simple.ToVector(unlimited, strings.Repeat(words, maxPositions+1))
	require.NoError(t, err)
	require.Len(t, v, 26)
	for i, l := range v {
		require.Len(t, l.Positions, maxPositions-1, l.Text)
		require.Equal(t, []Position{Position(i + 1), Position(i + 27)}, l.Positions[:2], l.Text)
	}
}

// checkHeadlines also reads the text as options. Without marks, a headline of everything is the text itself.
func checkHeadlines(t require.TestingT, text string, q *Query) {
	const whole = `HighlightAll=on, StartSel="", StopSel=""`
	for _, written := range []string{whole, "MinWords=1 MaxWords=2", "MinWords=1 MaxWords=3 MaxFragments=2", whole + " MaxWords=-1 MaxFragments=1", text} {
		options, err := ParseHeadlineOptions(written)
		if err != nil && written == text {
			continue
		}
		require.NoError(t, err)
		headline, err := English.Headline(text, q, options, unlimited)
		require.NoError(t, err)
		if written == whole {
			require.Equal(t, text, headline)
		}
	}
}

// No input makes a parser panic, and accepted values round-trip.
func FuzzParsers(f *testing.F) {
	for _, seed := range []string{"a:1A,2 'b c'", "!(a <2> b:*C) | c", `"x y" or -z`, "http://a.bc/d ../e <b>", "\x00\x00\x00\x01a\x00\x00\x00"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if text == strings.ToValidUTF8(text, "") {
			checkAll(t, text)
		}
	})
}

// The same as FuzzParsers, on random sequences of the pieces that the grammars know.
func TestRandomTexts(t *testing.T) {
	pieces := strings.Split(`a,the,cats,é,1,e,com, ,:,*,A,',\,&,|,!,(,),<->,<2>,<,>,-,.,..,/,~,@,_,",or,;,=,StartSel=,://,a-b,1e5x`, ",")
	rapid.Check(t, func(t *rapid.T) {
		for _, words := range rapid.SliceOfN(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 10), 20, 20).Draw(t, "texts") {
			checkAll(t, strings.Join(words, ""))
		}
	})
}

// The stop words are found by binary search.
func TestStopWordsAreSorted(t *testing.T) {
	require.True(t, slices.IsSorted(englishStopWords))
	require.Len(t, englishStopWords, 127)
}

// Queries beyond the limits fail instead of exhausting the stack, and long work can be cancelled.
func TestLimits(t *testing.T) {
	for _, text := range []string{strings.Repeat("(", 5000), strings.Repeat("!", 5000) + "a", strings.Repeat("a&", 20000) + "a"} {
		_, err := ParseQuery(text)
		require.Equal(t, sqlerr.ProgramLimitExceeded, sqlerr.Code(err))
	}
	cancelled := errors.New("cancelled")
	_, err := Simple.ToVector(func(int) error { return cancelled }, "a b")
	require.ErrorIs(t, err, cancelled)
}
