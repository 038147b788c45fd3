package fastitest

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// QueueRecipes returns the SQL of docs/queue-recipes.md: the statements that create its tables and
// indexes, and those that it prepares, by their names.
func QueueRecipes(t testing.TB) (schema []string, prepared map[string]string) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(gotest.Root, "docs", "queue-recipes.md"))
	require.NoError(t, err)
	prepared = map[string]string{}
	for _, m := range regexp.MustCompile(`(?ms)^(?:PREPARE (\w+) AS(.*?)|(CREATE .*?));$`).FindAllStringSubmatch(string(page), -1) {
		if m[1] == "" {
			schema = append(schema, m[3])
		} else {
			prepared[m[1]] = m[2]
		}
	}
	return schema, prepared
}
