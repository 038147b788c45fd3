package inverted

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value/json"
	"github.com/dejaq/fasti/sql/value/json/path"
)

// grammar has the alternatives for each mark. The first one contains no mark that leads back to it.
var grammar = map[string][]string{
	"#document":  {"#scalar", `{"a": #document}`, `{"a": #document, "b": #document}`, "[#document, #document]"},
	"#scalar":    {"1", "1.0", `"x"`, "true", "false", "null"},
	"#steps":     {"", ".a#steps", ".a#steps", ".b#steps", "[*]#steps", "[0]#steps", ".*#steps", ".size()", " ? (#predicate)#steps"},
	"#start":     {"@", "@", "$"},
	"#predicate": {"#start#steps == #scalar", "#scalar == #start#steps", "#start#steps != #scalar", "(#predicate && #predicate)", "(#predicate || #predicate)", "!(#predicate)", "exists(#start#steps)"},
}

var grammarMark = regexp.MustCompile(`#[a-z]+`)

func expand(r *rand.Rand, text string, depth int) string {
	return grammarMark.ReplaceAllStringFunc(text, func(mark string) string {
		if depth <= 0 {
			return expand(r, grammar[mark][0], 0)
		}
		return expand(r, grammar[mark][r.IntN(len(grammar[mark]))], depth-1)
	})
}

// The search of a jsonpath finds every document for which its operator is true, and rules out many others.
func TestSearchOfPath(t *testing.T) {
	r, key := rand.New(rand.NewPCG(1, 2)), Key{Type: types.Of(types.JSONB), PathsOnly: true}
	documents := make([]json.Value, 100)
	for i := range documents {
		var err error
		documents[i], err = json.Parse(nil, []byte(expand(r, "#document", 4)), nil)
		require.NoError(t, err)
	}
	found, ruledOut := 0, 0
	for range 1000 {
		text := []string{"", "strict "}[r.IntN(2)] + expand(r, []string{"$#steps ? (#predicate)", "$#steps == #scalar", "exists($#steps)"}[r.IntN(3)], 3)
		p, err := path.Parse(text)
		require.NoError(t, err, text)
		for _, document := range documents {
			have := key.appendTerms(nil, document)
			check := func(isTrue bool, s Search) {
				isFound := slices.ContainsFunc(s, func(terms []int64) bool {
					return !slices.ContainsFunc(terms, func(term int64) bool { return !slices.Contains(have, term) })
				})
				require.True(t, isFound || !isTrue, text)
				if !isFound {
					ruledOut++
				} else if isTrue && !s.IsAll() {
					found++
				}
			}
			exists, _, err := p.Exists(&path.Env{Silent: true}, document)
			require.NoError(t, err)
			check(exists, key.HasPath([]byte(text)))
			matches, _, err := p.Match(&path.Env{Silent: true}, document)
			require.NoError(t, err)
			check(matches, key.MatchesPath([]byte(text)))
		}
	}
	require.Greater(t, found, 500)
	require.Greater(t, ruledOut, 10_000)
}
