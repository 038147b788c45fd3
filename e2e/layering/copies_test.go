package layering

import (
	"errors"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// copyKeepers are the packages that make or read copies of a shard's rows. They test no two timestamps for equality.
var copyKeepers = []string{
	"kv/storage/segment", "kv/scan/read", "kv/scan/packedindex", "kv/replication/seal", "server/service/monitor", "kv/txn/internal/check",
	"kv/scan/head", "kv/scan/colscan", "kv/txn/internal/localscan",
}

// stamps are the fields that say as of which commit a copy was made. No package compares them at all.
var stamps = []string{
	"segment.Shard.LastTS", "segment.Summary.Commit", "packedindex.State.Listed", "packedindex.stamp.copied", "packedindex.stamp.exact",
	"head.head.base", "colscan.patch.commit", "colscan.changedShard.last",
}

// mayCompare lists the functions whose comparisons do not decide whether a copy is current.
var mayCompare = []string{
	"kv/storage/segment Find",   // whether a summary is the one that the cache already has
	"kv/storage/mvcc SealedEnd", // which generation of a segment a part refers to
	"kv/scan/head addVersion",   // whether two writes are of one commit
	"kv/replication/seal now",   // whether the clock has seen a newer timestamp
	"kv/scan/colscan shard",     // which versions are the changes of a segment
}

// Only package copies decides whether a copy of a shard's rows is current, because a wrong answer hides
// rows. The test type-checks the packages that can hold such a copy, and looks at their comparisons.
func TestOnlyCopiesComparesCommits(t *testing.T) {
	sources := sourceImporter{token.NewFileSet(), map[string]*types.Package{}}
	var found []string
	for _, pkg := range packages(t) {
		isKeeper := slices.Contains(copyKeepers, pkg)
		if pkg == "kv/storage/copies" || !isKeeper && !slices.ContainsFunc(importsOf(t, pkg), func(imp string) bool {
			return imp == module+"kv/storage/segment" || imp == module+"kv/scan/packedindex" || imp == module+"kv/scan/head"
		}) {
			continue
		}
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Selections: map[*ast.SelectorExpr]*types.Selection{}}
		_, files, err := sources.check(pkg, info)
		require.NoError(t, err)
		for _, file := range files {
			for _, declaration := range file.Decls {
				name := pkg
				if f, ok := declaration.(*ast.FuncDecl); ok {
					name += " " + f.Name.Name
				}
				for node := range ast.Preorder(declaration) {
					if e, ok := node.(*ast.BinaryExpr); ok && comparesCommits(info, e, isKeeper) {
						if found = append(found, name); !slices.Contains(mayCompare, name) {
							t.Errorf("%s: %s: ask kv/storage/copies instead", sources.files.Position(e.Pos()), types.ExprString(e))
						}
					}
				}
			}
		}
	}
	require.Subset(t, found, mayCompare, "remove from mayCompare what compares no more")
}

// comparesCommits reports whether e is a comparison that belongs in package copies. One with a constant does not.
func comparesCommits(info *types.Info, e *ast.BinaryExpr, isKeeper bool) bool {
	x, y := info.Types[e.X], info.Types[e.Y]
	if e.Op.Precedence() != token.EQL.Precedence() || x.Value != nil || y.Value != nil {
		return false
	}
	isTimestamp := func(t types.Type) bool { return t != nil && t.String() == module+"meta/schema.Timestamp" }
	if !isTimestamp(x.Type) && !isTimestamp(y.Type) {
		return false
	}
	if isKeeper && (e.Op == token.EQL || e.Op == token.NEQ) {
		return true
	}
	for node := range ast.Preorder(e) {
		if s, ok := node.(*ast.SelectorExpr); ok && info.Selections[s] != nil && isStamp(info.Selections[s].Obj()) {
			return true
		}
	}
	return false
}

// isStamp reports whether a field is one of the stamps.
func isStamp(field types.Object) bool {
	return field.Pkg() != nil && slices.ContainsFunc(stamps, func(stamp string) bool {
		names := strings.Split(stamp, ".")
		if field.Pkg().Name() != names[0] || field.Name() != names[2] {
			return false
		}
		listed, _, _ := types.LookupFieldOrMethod(field.Pkg().Scope().Lookup(names[1]).Type(), true, field.Pkg(), names[2])
		return listed == field
	})
}

// sourceImporter type-checks the module's packages from their sources, so that nothing has to be compiled.
// It leaves out all other packages, and ignores the errors that result.
type sourceImporter struct {
	files    *token.FileSet
	imported map[string]*types.Package
}

func (s sourceImporter) Import(path string) (_ *types.Package, err error) {
	pkg, ok := strings.CutPrefix(path, module)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	if s.imported[pkg] == nil {
		s.imported[pkg], _, err = s.check(pkg, nil)
	}
	return s.imported[pkg], err
}

// check type-checks a package. It skips the bodies of functions if info is nil.
func (s sourceImporter) check(pkg string, info *types.Info) (_ *types.Package, files []*ast.File, _ error) {
	dir, err := build.ImportDir(filepath.Join("../..", pkg), 0)
	if err != nil {
		return nil, nil, err
	}
	for _, name := range dir.GoFiles {
		file, err := parser.ParseFile(s.files, filepath.Join(dir.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, nil, err
		}
		files = append(files, file)
	}
	config := types.Config{Importer: s, IgnoreFuncBodies: info == nil, Error: func(error) {}}
	checked, _ := config.Check(module+pkg, s.files, files, info)
	return checked, files, nil
}
