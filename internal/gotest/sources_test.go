package gotest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// In a small module with a copy of this package, a cached pass ends with a change to a source that
// the test does not import, and outlasts changes to other files.
func TestDependOnSources(t *testing.T) {
	module := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(module, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	isCached := func() bool {
		cmd := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "./suite")
		cmd.Dir = module
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return strings.Contains(string(out), "(cached)")
	}
	sources, err := os.ReadFile("sources.go")
	require.NoError(t, err)
	write("go.mod", "module example\ngo 1.26\n")
	write("suite/sources.go", string(sources))
	write("suite/suite_test.go", `package gotest; import "testing"; func TestIt(t *testing.T) { if DependOnSources() != nil { t.Fail() } }`)
	write("server/deep/a.go", "package deep")
	write("notes.txt", "one")
	require.False(t, isCached())

	write("bin/program", "built")
	write(".git/index", "changed")
	require.True(t, isCached())

	for _, name := range []string{"server/deep/a.go", "server/deep/new.go", "notes.txt"} {
		write(name, "package deep // changed")
		require.False(t, isCached(), name)
	}
}
