package stored

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// TestColumnAliases changes the columns (a, b) of a relation. The aliases must keep the old names, and
// hide a new column whose name the text uses.
func TestColumnAliases(t *testing.T) {
	a, b := schema.Column{ID: 1, Name: "a"}, schema.Column{ID: 2, Name: "b"}
	for name, c := range map[string]struct {
		columns       []schema.Column
		aliases, want []string
	}{
		"harmless column": {columns: []schema.Column{a, b, {ID: 3, Name: "c"}}},
		"hiding column":   {columns: []schema.Column{a, b, {ID: 3, Name: "used"}}, want: []string{"a", "b", "column1"}},
		"rename":          {columns: []schema.Column{{ID: 1, Name: "x"}, b}, want: []string{"a"}},
		"rename to alias": {columns: []schema.Column{{ID: 1, Name: "x"}, b}, aliases: []string{"x"}},
		"drop":            {columns: []schema.Column{b}, aliases: []string{"x", "y"}, want: []string{"y"}},
	} {
		got, err := columnAliases(c.aliases, altered{oldColumns: []schema.Column{a, b}, columns: c.columns}, map[string]bool{"used": true}, false)
		require.NoError(t, err, name)
		require.Equal(t, c.want, got, name)
	}
}

// FuzzMentions checks that the filter of affected texts finds a name however it is quoted.
func FuzzMentions(f *testing.F) {
	for _, name := range []string{"t", "Two words", `a"b`, "it's", "\nx", "", "Größe"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		c := &Change{words: map[string]bool{}}
		c.touch(name)
		require.True(t, c.mentions("public."+format.Ident(name)))
		require.True(t, c.mentions(format.String(name)+"::mood"))
	})
}
