package fastitest

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestNeed checks that a test either runs, or is skipped and listed for later.
func TestNeed(t *testing.T) {
	list := filepath.Join(t.TempDir(), "list")
	for _, path := range []string{"", list} {
		t.Setenv(deferredVariable, path)
		hasRun := false
		t.Run("subtest", func(t *testing.T) {
			Need(t, "sh")
			hasRun = true
		})
		require.Equal(t, path == "", hasRun)
	}
	text, err := os.ReadFile(list)
	require.NoError(t, err)
	require.Equal(t, "./e2e/fastitest TestNeed\n", string(text))
}

// TestProgramsAreDeclared looks for files that start a program by name without calling Need. CI has
// all programs, so only a contributor without them would notice such a file.
func TestProgramsAreDeclared(t *testing.T) {
	start := regexp.MustCompile(`exec\.Command(?:\(|Context\([^,]+, )(?:fastitest\.PostgresProgram\()?"([^"]+)"`)
	need := regexp.MustCompile(`\bNeed\(`)
	base := []string{"go", "sh", "bash", "sort", "tar"}
	files, err := filepath.Glob("../*/*.go")
	require.NoError(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, m := range start.FindAllSubmatch(text, -1) {
			if !slices.Contains(base, string(m[1])) && !need.Match(text) {
				t.Errorf("%s starts %s; use fastitest.Command or fastitest.Need", file, m[1])
			}
		}
	}
}
