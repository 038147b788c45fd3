package layering

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	// A ticker repeats by itself. The other calls do so in a loop.
	startsTicker = regexp.MustCompile(`^time\.(NewTicker|Tick)$`)
	waitsForTime = regexp.MustCompile(`^(time\.(After|Sleep|NewTimer)|tick\.\w+|(.*\.)?sleep|pause|.*[tT]imer\.Reset)$`)
)

// Periodic work belongs in kv/base/background. This test finds the server's functions that wait for a timer
// in a loop, and compares them with the list of exceptions.
func TestTimerLoopsAreJobs(t *testing.T) {
	list, err := os.ReadFile("timer-loops.txt")
	require.NoError(t, err)
	var allowed, found []string
	for line := range strings.Lines(string(list)) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			for _, name := range words[1:] {
				allowed = append(allowed, words[0]+" "+name)
			}
		}
	}
	root := os.DirFS("../..")
	for _, top := range []string{"meta", "kv", "sql", "planner", "executor", "server"} {
		require.NoError(t, fs.WalkDir(root, top, func(file string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case d.Name() == "node_modules" || d.Name() == "testdata" || file == "kv/base/background":
				return fs.SkipDir
			case path.Ext(file) != ".go" || strings.HasSuffix(file, "_test.go"):
				return nil
			}
			source, err := fs.ReadFile(root, file)
			for _, name := range timerLoops(t, source) {
				found = append(found, path.Dir(file)+" "+name)
			}
			return err
		}))
	}
	without := func(all, others []string) []string {
		return slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(others, name) })
	}
	require.Empty(t, without(found, allowed), "register a background.Job, or give the reason in timer-loops.txt")
	require.Empty(t, without(allowed, found), "remove these from timer-loops.txt")
}

// timerLoops returns the names of the functions in a file that wait for a timer repeatedly.
func timerLoops(t *testing.T, source []byte) (names []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	require.NoError(t, err)
	isLoop := func(n ast.Node) bool {
		_, isFor := n.(*ast.ForStmt)
		_, isRange := n.(*ast.RangeStmt)
		return isFor || isRange
	}
	for _, declaration := range file.Decls {
		f, ok := declaration.(*ast.FuncDecl)
		if !ok {
			continue
		}
		ast.PreorderStack(f, nil, func(n ast.Node, parents []ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok {
				callee := types.ExprString(call.Fun)
				if startsTicker.MatchString(callee) || slices.ContainsFunc(parents, isLoop) && waitsForTime.MatchString(callee) {
					names = append(names, f.Name.Name)
				}
			}
			return true
		})
	}
	return slices.Compact(names)
}
