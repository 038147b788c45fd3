package histories

import (
	"strings"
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

// TestNestedTemplates expands the recursive grammar. It must end, leave no placeholder, and nest subqueries.
func TestNestedTemplates(t *testing.T) {
	g := newNestedGenerator(1)
	var deepest string
	for range 500 {
		sql := g.statement("<statement>")
		require.NotEmpty(t, sql)
		require.NotRegexp(t, `[{}|@]|<[a-z]`, sql)
		require.NotContains(t, withLiterals(sql, g.arguments(sql)), "$")
		require.NotContains(t, withParameters(sql), parameter)
		if strings.Contains(sql, " t4 ") {
			deepest = sql
		}
	}
	require.NotEmpty(t, deepest)
}
