package histories

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestTemplates expands every template over objects of all kinds. A misspelled placeholder would
// otherwise remove its statement from the histories unnoticed. Equal seeds must give equal text.
func TestTemplates(t *testing.T) {
	var parts, objects []*object
	for _, kind := range append([]string{"policy", "trigger", "constraint"}, families["column"]...) {
		parts = append(parts, &object{name: kind, labels: []string{"red"}})
	}
	for _, kinds := range [][]string{families["relation"], families["function"], families["type"], {"sequence", "index", "schema", "role"}} {
		for _, kind := range kinds {
			objects = append(objects, &object{name: kind, parts: parts, labels: []string{"red"}})
		}
	}
	first, second := newGenerator(1), newGenerator(1)
	first.objects, second.objects = objects, objects
	for _, s := range statements {
		for range 50 {
			first.chosen, second.chosen = map[string]*object{}, map[string]*object{}
			sql := first.expand(s.template)
			require.False(t, first.incomplete, s.template)
			require.NotRegexp(t, `[{}|@]|<[a-z]`, sql)
			require.Equal(t, sql, second.expand(s.template))
		}
	}
}
