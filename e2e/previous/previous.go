package previous

import (
	_ "embed"
	"os"
	"strings"
	"testing"
)

//go:embed corrected.txt
var corrected string

// IsCorrected reports whether corrected.txt names a statement.
func IsCorrected(sql string) bool { return names(corrected, sql) }

func names(list, sql string) bool {
	sql = strings.Join(strings.Fields(sql), " ")
	for line := range strings.SplitSeq(list, "\n") {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' && strings.Contains(sql, line) {
			return true
		}
	}
	return false
}

// Sources returns the directory with the files of the earlier release. It skips the test if there is none.
func Sources(t testing.TB) string { return fromMake(t, "TEST_EARLIER_SOURCES") }

// Binary returns the program of the earlier release. It skips the test if there is none.
func Binary(t testing.TB) string { return fromMake(t, "TEST_EARLIER_BINARY") }

func fromMake(t testing.TB, variable string) string {
	path := os.Getenv(variable)
	if path == "" {
		t.Skip("needs an earlier release; run by make previous or make regressions")
	}
	return path
}
