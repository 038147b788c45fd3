package layering

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestLargeTypesDoNotGrow counts the methods of the types that attract every new feature. Lower a
// limit when you remove methods, and never raise it.
func TestLargeTypesDoNotGrow(t *testing.T) {
	for _, c := range []struct {
		pkg, name string
		limit     int
	}{
		{"planner/bind", "Binder", 354},
		{"kv/txn", "Txn", 114},
	} {
		t.Run(c.name, func(t *testing.T) {
			methods := countMethods(t, c.pkg, c.name)
			require.Positive(t, methods, "the type has been moved or renamed")
			require.LessOrEqual(t, methods, c.limit, "too many methods: give the new feature a type of its own")
		})
	}
}

// countMethods counts the exported and unexported methods that a package declares for a type, outside its tests.
func countMethods(t *testing.T, pkg, name string) (count int) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("../..", pkg, "*.go"))
	require.NoError(t, err)
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for _, decl := range parsed.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv != nil && strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*") == name {
				count++
			}
		}
	}
	return count
}
