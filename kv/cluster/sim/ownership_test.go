package sim

import (
	"go/types"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// Only the row store and package mvcc can reach a journal, a gap or a row cache. Nothing that they export
// leads to one: no alias, field, embedded type or result, and no value of an empty interface.
// e2e/layering checks that no other package imports the directory.
func TestRowStoreHidesItsCaches(t *testing.T) {
	gotest.Slow(t)
	hidden := regexp.MustCompile(`kv/storage/directory\.|mvcc\.\w*[gG]ap|rowstore\.(rowCache|cachedRow|\w*[eE]nds)\b|\bany\b|interface\{\}`)
	checker := newTypeChecker(t)
	for _, name := range []string{"rowstore", "mvcc"} {
		dir, err := filepath.Abs("../../storage/" + name)
		require.NoError(t, err)
		pkg, err := checker.importer.Import(checker.packages[dir].ImportPath)
		require.NoError(t, err)
		seen := map[types.Type]bool{}
		var visit func(via types.Object, typ types.Type)
		visit = func(via types.Object, typ types.Type) {
			if typ = types.Unalias(typ); seen[typ] || via.Pkg() != pkg {
				return
			}
			seen[typ] = true
			switch x := typ.(type) {
			case *types.Signature:
				for result := range x.Results().Variables() {
					visit(via, result.Type())
				}
			case *types.Struct:
				for field := range x.Fields() {
					if field.Exported() || field.Embedded() {
						visit(field, field.Type())
					}
				}
			case interface{ Elem() types.Type }:
				visit(via, x.Elem())
			default:
				require.NotRegexp(t, hidden, typ.String(), "through %s", via)
				if named, ok := typ.(*types.Named); ok {
					visit(named.Obj(), named.Underlying())
					for method := range named.Methods() {
						if method.Exported() {
							visit(method, method.Type())
						}
					}
				}
			}
		}
		for _, name := range pkg.Scope().Names() {
			if o := pkg.Scope().Lookup(name); o.Exported() {
				visit(o, o.Type())
			}
		}
		require.Greater(t, len(seen), 50)
	}
}
