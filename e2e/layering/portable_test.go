package layering

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// inexact matches the functions of package math whose last bits depend on the processor.
var inexact = regexp.MustCompile(`^(A?([Ss]in|[Cc]os|[Tt]an)h?|Atan2|Sincos|Exp(2|m1)?|Log(2|10|1p)?|Pow|Cbrt|Hypot|Erfc?(inv)?|Gamma|Lgamma|[JY][01n])$`)

// mayBeInexact lists the packages in which the last bit of a float changes no result of SQL.
var mayBeInexact = []string{
	"kv/base/portable", // it asks package math only about special values
	"meta/cluster",     // one node chooses the group of a new shard, and stores its choice
	"planner/estimate", // costs
}

// An index on an expression needs the same value on every processor, so the server calls kv/base/portable
// instead of the inexact functions of package math. The test searches the syntax trees for them.
func TestFloatsArePortable(t *testing.T) {
	fset := token.NewFileSet()
	for _, pkg := range packages(t) {
		if slices.Contains(mayBeInexact, pkg) || strings.HasPrefix(pkg, "e2e/") || strings.HasPrefix(pkg, "cmd/") {
			continue
		}
		files, err := filepath.Glob(filepath.Join("../..", pkg, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
			tree, err := parser.ParseFile(fset, file, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for node := range ast.Preorder(tree) {
				if s, ok := node.(*ast.SelectorExpr); ok {
					if x, ok := s.X.(*ast.Ident); ok && x.Name == "math" && inexact.MatchString(s.Sel.Name) {
						t.Errorf("%s: math.%s differs between processors; use kv/base/portable", fset.Position(s.Pos()), s.Sel.Name)
					}
				}
			}
		}
	}
}
