package fastitest

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// verdict notes how a test would have ended.
type verdict struct {
	testing.TB
	outcome string
}

func (v *verdict) Skipf(string, ...any)  { v.outcome = "skipped" }
func (v *verdict) Fatalf(string, ...any) { v.outcome = "failed" }

// A missing program or library skips a test, unless the variable of CI is set. Then it fails the test.
func TestNeed(t *testing.T) {
	for value, want := range map[string]string{"": "skipped", "1": "failed"} {
		t.Setenv(requireVariable, value)
		present, program, library := &verdict{TB: t}, &verdict{TB: t}, &verdict{TB: t}
		Need(present, "sh")
		NeedToSucceed(present, "sh", "-c", "exit 0")
		Need(program, "sh", filepath.Join(t.TempDir(), "absent"))
		NeedToSucceed(library, "sh", "-c", "exit 1")
		require.Equal(t, []string{"", want, want}, []string{present.outcome, program.outcome, library.outcome})
	}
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
