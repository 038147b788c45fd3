package fastitest

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/dejaq/fasti/internal/gotest"
)

// requireVariable names the environment variable that CI and make test-all set, so that no suite is
// skipped unnoticed there.
const requireVariable = "TEST_REQUIRE_PROGRAMS"

// Need declares that a test needs programs other than Go and the base system. A missing program skips
// the test, or fails it if TEST_REQUIRE_PROGRAMS is set. Call it early and on the test's own goroutine.
func Need(t testing.TB, programs ...string) {
	t.Helper()
	for _, program := range programs {
		_, err := exec.LookPath(program)
		skipIfMissing(t, program, err)
	}
}

// NeedToSucceed is Need for what is not a program, such as an interpreter's library. It counts as
// missing if the given command fails.
func NeedToSucceed(t testing.TB, command ...string) {
	t.Helper()
	skipIfMissing(t, strings.Join(command, " "), exec.CommandContext(t.Context(), command[0], command[1:]...).Run())
}

func skipIfMissing(t testing.TB, what string, err error) {
	t.Helper()
	if err == nil {
		return
	}
	stop := t.Skipf
	if os.Getenv(requireVariable) != "" {
		stop = t.Fatalf
	}
	stop("needs %s, which make deps provides: %v", what, err)
}

// Command calls Need for a program, and returns a command that is killed when the test ends.
func Command(t testing.TB, program string, args ...string) *exec.Cmd {
	t.Helper()
	Need(t, program)
	return exec.CommandContext(t.Context(), program, args...)
}

// NeedLinux skips the test on other systems.
func NeedLinux(t testing.TB) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux")
	}
}

// Tool returns the path of a program that e2e/deps.sh installs below bin, or else its name for the PATH.
func Tool(program string) string {
	for _, folder := range []string{"tools", "tools-" + program} {
		if path, err := exec.LookPath(filepath.Join(gotest.Root, "bin", folder, "bin", program)); err == nil {
			return path
		}
	}
	return program
}
