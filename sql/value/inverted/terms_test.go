package inverted

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value/json"
)

// Terms are stored. If this test fails, existing indexes would no longer find their rows.
func TestTermsNeverChange(t *testing.T) {
	document, err := json.Parse(nil, []byte(`{"a": [1.50, "x", true, false, null]}`), nil)
	require.NoError(t, err)
	stored := []int64{-3296949531004146888, -196999632881685033, -2061916427055062272, -7347499933931183479, -8520578842547041482, 2824914021524078339}
	require.Equal(t, stored, Key{Position: 1, Type: types.Of(types.JSONB)}.appendTerms(nil, document))
}

// A search finds every document for which its operator is true.
func FuzzSearch(f *testing.F) {
	f.Add(`{"a": {"b": [1.0, 2]}, "c": {}}`, `{"a": {"b": [1]}}`, "c")
	f.Add(`{"c": {}}`, `{"c": {}}`, "c")
	f.Add(`["a", [1e2], null]`, `[[100]]`, "a")
	f.Add(`["a", 0]`, `-0.0`, "a")
	f.Add(`"a"`, `"a"`, "a")
	f.Fuzz(func(t *testing.T, stored, wanted, name string) {
		if !utf8.ValidString(stored) || !utf8.ValidString(wanted) || strings.Contains(stored+wanted, "\x00") {
			return
		}
		document, err := json.Parse(nil, []byte(stored), nil)
		part, partErr := json.Parse(nil, []byte(wanted), nil)
		if err != nil || partErr != nil {
			return
		}
		for _, pathsOnly := range []bool{false, true} {
			key := Key{Type: types.Of(types.JSONB), PathsOnly: pathsOnly}
			have := key.appendTerms(nil, document)
			finds := func(s Search) bool {
				return slices.ContainsFunc(s, func(terms []int64) bool {
					return !slices.ContainsFunc(terms, func(term int64) bool { return !slices.Contains(have, term) })
				})
			}
			if contains, _ := json.Value(document).Contains(part, nil); contains {
				require.True(t, finds(key.Contains(part)))
			}
			if !pathsOnly && json.Value(document).Exists([]byte(name)) {
				require.True(t, finds(key.HasKey([]byte(name))))
			}
		}
	})
}
