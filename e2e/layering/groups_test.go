package layering

import (
	"go/build"
	"os"
	"path"
	"path/filepath"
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

// group is a table of the code map, with its position there.
type group struct {
	name     string
	position int
}

// readCodeMap returns the group of each package that has a row in the code map.
func readCodeMap(t *testing.T) map[string]group {
	text, err := os.ReadFile("../../ARCHITECTURE.md")
	require.NoError(t, err)
	_, codeMap, _ := strings.Cut(string(text), "\n## Code map\n")
	groups, current := map[string]group{}, group{}
	for line := range strings.Lines(codeMap) {
		if strings.HasPrefix(line, "#") {
			current = group{strings.Trim(line, "# \n"), current.position + 1}
		} else if cells := strings.Split(line, "|"); len(cells) > 2 && strings.Contains(cells[1], "/") {
			folder, _, _ := strings.Cut(strings.TrimSpace(cells[1]), "/")
			for name := range strings.SplitSeq(cells[1], ",") { // a later name may lack the folder
				groups[folder+"/"+strings.TrimPrefix(strings.TrimSpace(name), folder+"/")] = current
			}
		}
	}
	return groups
}

// A group of the code map imports only the groups before it, so no two import each other. A package without
// a row belongs to the group of its parent, or else to its top-level folder if that is a single group.
func TestGroupsImportEarlierGroups(t *testing.T) {
	groups := readCodeMap(t)
	for pkg := range groups {
		require.Contains(t, order, pkg, "the code map has a package that does not exist")
	}
	groups["planner"], groups["executor"] = groups["planner/bind"], groups["executor/op"]
	groupOf := func(pkg string) group {
		for ; groups[pkg].name == "" && pkg != "."; pkg = path.Dir(pkg) {
		}
		return groups[pkg]
	}
	for _, pkg := range order {
		if strings.HasPrefix(pkg, "e2e/") {
			continue
		}
		own := groupOf(pkg)
		if own.name == "" {
			t.Errorf("%s has no row in the code map", pkg)
			continue
		}
		for _, imp := range importsOf(t, pkg) {
			if other := groupOf(strings.TrimPrefix(imp, module)); strings.HasPrefix(imp, module) && other.position > own.position {
				t.Errorf("%s (%s) imports %s of a later group (%s)", pkg, own.name, imp, other.name)
			}
		}
	}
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
	for pkg, g := range readCodeMap(t) {
		if g.name == "Reading" {
			dir, err := build.ImportDir(filepath.Join("../..", pkg), 0)
			require.NoError(t, err)
			visit(pkg, append(append(dir.Imports, dir.TestImports...), dir.XTestImports...))
		}
	}
	require.Contains(t, importers, "kv/store", "the code map has no group Reading")
}
