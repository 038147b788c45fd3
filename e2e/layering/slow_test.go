package layering

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// make test-slow finds its tests by the call in their first line. Whatever -short leaves out in another
// way would run nowhere, so this test looks for such ways in all sources.
func TestSlowTestsCanBeFound(t *testing.T) {
	found := regexp.MustCompile(`(?m)^func (Test|Fuzz)\w*\(.*\{\n\tgotest\.Slow\(`)
	skips := regexp.MustCompile(`gotest\.Slow\(|testing\.Short\(`)
	for _, file := range goFiles(t) {
		if strings.HasPrefix(file, "internal/gotest/") {
			continue
		}
		source, err := os.ReadFile("../../" + file)
		require.NoError(t, err)
		if skips.Match(found.ReplaceAll(source, nil)) {
			t.Errorf("%s: only gotest.Slow, in the first line of a top-level test, may depend on -short", file)
		}
	}
}
