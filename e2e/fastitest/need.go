package fastitest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// deferredVariable names the environment variable that make test and make test-slow set. Its value
// is a file, which gets a line with the package and the name of each test that is left to make
// test-rest. No list of such tests has to be maintained, and none can be forgotten.
const deferredVariable = "TEST_DEFERRED"

// Need declares that a test needs programs other than Go and the base system. Under make test and
// make test-slow it skips the test, even if they are installed. Otherwise a missing program fails
// the test. Call it early and on the test's own goroutine.
func Need(t testing.TB, programs ...string) {
	t.Helper()
	if noteDeferred(t) {
		t.Skipf("needs %s; make test-all runs it", strings.Join(programs, ", "))
	}
	for _, program := range programs {
		_, err := exec.LookPath(program)
		require.NoError(t, err, "make deps installs the programs that the tests need")
	}
}

// Command calls Need for a program, and returns a command that is killed when the test ends.
func Command(t testing.TB, program string, args ...string) *exec.Cmd {
	t.Helper()
	Need(t, program)
	return exec.CommandContext(t.Context(), program, args...)
}

// RepeatWithRace makes make test-all run a test of e2e/clients again with the race detector. That
// is useful only if the test has a node in its own process.
func RepeatWithRace(t testing.TB) {
	t.Helper()
	noteDeferred(t)
}

// NeedLinux skips the test on other systems.
func NeedLinux(t testing.TB) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux")
	}
}

// noteDeferred adds the test to the list for make test-rest, and reports whether there is a list.
func noteDeferred(t testing.TB) bool {
	t.Helper()
	path := os.Getenv(deferredVariable)
	if path == "" {
		return false
	}
	dir, err := os.Getwd()
	require.NoError(t, err)
	pkg, err := filepath.Rel(root(), dir)
	require.NoError(t, err)
	// The whole test is listed, because a subtest may depend on those before it.
	name, _, _ := strings.Cut(t.Name(), "/")
	// All packages share the file. Appending a line with one write is atomic.
	list, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	require.NoError(t, err)
	_, err = fmt.Fprintf(list, "./%s %s\n", pkg, name)
	require.NoError(t, err)
	require.NoError(t, list.Close())
	return true
}

// Tool returns the path of a program that e2e/deps.sh installs below bin, or else its name for the PATH.
func Tool(program string) string {
	for _, folder := range []string{"tools", "tools-" + program} {
		if path, err := exec.LookPath("../../bin/" + folder + "/bin/" + program); err == nil {
			return path
		}
	}
	return program
}
