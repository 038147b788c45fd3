package layering

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var testFunction = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\(`)

// testsOf returns the names of a package's tests, which it finds without compiling them.
func testsOf(t *testing.T, pkg string) (names []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("../..", pkg, "*_test.go"))
	require.NoError(t, err)
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range testFunction.FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names
}

// Each name in the list of slow tests matches a test, so a renamed test cannot change sides unnoticed.
func TestListOfSlowTests(t *testing.T) {
	list, err := os.ReadFile("../slow-tests.txt")
	require.NoError(t, err)
	words := map[string]string{}
	for line := range strings.Lines(string(list)) {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		require.Greater(t, len(fields), 2, line)
		pkg, word := fields[0], fields[1]
		require.Contains(t, []string{"only", "except"}, word, line)
		words[pkg] = cmp.Or(words[pkg], word)
		require.Equal(t, words[pkg], word, "the lines of %s disagree", pkg)
		tests := testsOf(t, pkg)
		for _, name := range fields[2:] {
			top, _, _ := strings.Cut(name, "/") // subtests get their names only when they run
			if !slices.ContainsFunc(tests, regexp.MustCompile("^("+top+")$").MatchString) {
				t.Errorf("%s has no test %s", pkg, top)
			}
		}
	}
}

// The script runs each test in exactly one half. Its subject is this test's own binary.
func TestSelectTests(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(root, "e2e"), 0o700))
	script, err := os.ReadFile("../select-tests.sh")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(root, "e2e/select-tests.sh"), script, 0o600))
	self, err := os.Executable()
	require.NoError(t, err)
	run := func(half, list string) (names string) {
		require.NoError(t, os.WriteFile(filepath.Join(root, "e2e/slow-tests.txt"), []byte(list), 0o600))
		cmd := exec.CommandContext(t.Context(), "bash", "select-tests.sh", half, self, "-test.v", "-test.run=^TestSample$", "-test.skip=TestSample/never")
		cmd.Dir = filepath.Join(root, "e2e")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		for _, match := range regexp.MustCompile(`--- PASS: TestSample/(\w+)`).FindAllSubmatch(out, -1) {
			names += string(match[1]) + " "
		}
		return strings.TrimSpace(names)
	}
	for list, want := range map[string][2]string{
		"e2e/other only TestSample\n":                        {"a ab b", ""},
		"e2e only TestSample\n":                              {"", "a ab b"},
		"e2e only TestSample/a\n":                            {"ab b", "a"},
		"e2e only TestSample/a\ne2e only TestSample/b\n":     {"ab", "a b"},
		"# e2e only TestSample\ne2e except TestSample/a.*\n": {"a ab", "b"},
	} {
		require.Equal(t, want, [2]string{run("quick", list), run("slow", list)}, list)
	}
}

// TestSample only has subtests for TestSelectTests to choose from.
func TestSample(t *testing.T) {
	for _, name := range []string{"a", "ab", "b", "never"} {
		t.Run(name, func(*testing.T) {})
	}
}
