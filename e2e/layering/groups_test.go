package layering

import (
	"go/build"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// importsOf returns what a package imports outside its tests.
func importsOf(t *testing.T, pkg string) []string {
	t.Helper()
	dir, err := build.ImportDir(filepath.Join("../..", pkg), 0)
	require.NoError(t, err)
	return dir.Imports
}

// The code map of ARCHITECTURE.md names the layers in their order, each with a link to its description.
func TestCodeMapNamesTheLayers(t *testing.T) {
	text, err := os.ReadFile("../../ARCHITECTURE.md")
	require.NoError(t, err)
	_, codeMap, _ := strings.Cut(string(text), "\n## Code map\n")
	var named []string
	for _, link := range regexp.MustCompile(`\[([\w/]+)\]\(([\w/]+)/\w+\.go\)`).FindAllStringSubmatch(codeMap, -1) {
		if link[1] == link[2] && slices.Contains(layers, link[1]) {
			named = append(named, link[1])
		}
	}
	require.Equal(t, layers[:len(layers)-1], named, "e2e is described in CONTRIBUTING.md")
}

// The readers of stored rows, with their tests, link neither Raft nor etcd.
func TestReadersNeedNoCluster(t *testing.T) {
	importers := map[string]string{} // through which each package was reached
	var visit func(importer string, imports []string)
	visit = func(importer string, imports []string) {
		for _, imp := range imports {
			if strings.HasPrefix(imp, "go.etcd.io/") {
				t.Errorf("%s imports %s", importer, imp)
			}
			if pkg, ok := strings.CutPrefix(imp, module); ok && importers[pkg] == "" {
				importers[pkg] = importer
				visit(importer+" → "+pkg, importsOf(t, pkg))
			}
		}
	}
	for _, pkg := range packages(t) {
		if strings.HasPrefix(pkg, "kv/scan/") {
			dir, err := build.ImportDir(filepath.Join("../..", pkg), 0)
			require.NoError(t, err)
			visit(pkg, append(append(dir.Imports, dir.TestImports...), dir.XTestImports...))
		}
	}
	require.Contains(t, importers, "kv/storage/store")
}
