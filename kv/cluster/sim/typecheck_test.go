package sim

import (
	"bytes"
	"encoding/json"
	"errors"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// typeChecker finds the compile errors of mutants. It checks only the changed files, against the
// declarations of their packages, which takes milliseconds where a build takes many seconds.
type typeChecker struct {
	files    *token.FileSet
	importer types.Importer
	packages map[string]listedPackage // by directory
	// declarations has the unchanged files without the bodies of their functions, by path.
	declarations map[string]*ast.File
}

// listedPackage is a package as go list prints it. Export is the file with its compiled declarations.
type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

func newTypeChecker(t *testing.T) *typeChecker {
	require.NoError(t, gotest.DependOnSources())
	args := []string{"list", "-export", "-deps", "-json=ImportPath,Dir,Export,GoFiles"}
	for _, m := range allMutants {
		for _, e := range m.edits {
			args = append(args, filepath.Join("../../..", filepath.Dir(e.file)))
		}
	}
	list := exec.CommandContext(t.Context(), "go", args...)
	list.Stderr = t.Output()
	out, err := list.Output()
	require.NoError(t, err)
	c := &typeChecker{files: token.NewFileSet(), packages: map[string]listedPackage{}, declarations: map[string]*ast.File{}}
	exports := map[string]string{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		require.NoError(t, decoder.Decode(&p))
		c.packages[p.Dir], exports[p.ImportPath] = p, p.Export
	}
	c.importer = importer.ForCompiler(c.files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	return c
}

// check fails the test if a changed file does not compile. changed has the files' texts by their paths.
func (c *typeChecker) check(t *testing.T, changed map[string]string) {
	for path, text := range changed {
		file, err := parser.ParseFile(c.files, path, text, parser.SkipObjectResolution)
		require.NoError(t, err)
		p := c.packages[filepath.Dir(path)]
		require.Contains(t, p.GoFiles, filepath.Base(path))
		files := []*ast.File{file}
		for _, name := range p.GoFiles {
			if name != filepath.Base(path) {
				files = append(files, c.declarationsOf(t, filepath.Join(p.Dir, name)))
			}
		}
		// The other files have errors, such as unused imports, because they lack their bodies.
		var found []error
		config := types.Config{Importer: c.importer, Error: func(err error) {
			var e types.Error
			if !errors.As(err, &e) || c.files.Position(e.Pos).Filename == path {
				found = append(found, err)
			}
		}}
		_, _ = config.Check(p.ImportPath, c.files, files, nil) // Error has got all errors
		require.NoError(t, errors.Join(found...), "the mutant does not compile")
	}
}

func (c *typeChecker) declarationsOf(t *testing.T, path string) *ast.File {
	if file := c.declarations[path]; file != nil {
		return file
	}
	file, err := parser.ParseFile(c.files, path, nil, parser.SkipObjectResolution)
	require.NoError(t, err)
	for _, d := range file.Decls {
		if f, ok := d.(*ast.FuncDecl); ok {
			f.Body = nil
		}
	}
	c.declarations[path] = file
	return file
}
