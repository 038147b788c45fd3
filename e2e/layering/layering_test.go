// Package layering checks the import rules that ARCHITECTURE.md states.
package layering

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const module = "github.com/dejaq/fasti/"

// layers lists the folders, bottom first, which is also the order to read them in. A package belongs
// to the innermost listed folder that contains it, and may import its own layer and those before it.
// This is a statement of policy: do not edit it to make a build pass.
var layers = []string{
	"internal/gotest", "internal/optimization",
	"meta",
	"kv/base", "kv/column", "kv/storage", "kv/scan", "kv/replication", "kv/txn", "kv/cluster",
	"sql/sqlerr", "sql/value", "sql/syntax", "sql/function", "sql/expr", "sql/routine",
	"planner",
	"executor/base", "executor/eval", "executor/operator", "executor",
	"server/config", "server/protocol", "server/service", "server/session", "server/prom", "server/http", "server/node", "server/embedded",
	"cmd",
	"e2e",
}

// private lists the packages that only their own top-level folder may import. Several layers of that
// folder use each of them, so none can be below an internal folder of its layer.
var private = []string{
	"kv/storage/copies", "kv/storage/indexkey", "kv/storage/rowsort", "kv/storage/rowstore",
	"kv/scan/colscan", "kv/scan/head", "kv/scan/readtest", "kv/txn/cleanup",
	"server/session/maintenance", "server/session/statement",
}

// layerOf returns the position of a package's layer in layers, or -1.
func layerOf(pkg string) int {
	for ; pkg != "."; pkg = path.Dir(pkg) {
		if i := slices.Index(layers, pkg); i >= 0 {
			return i
		}
	}
	return -1
}

// goFiles returns the paths, from the repository's root, of all Go files outside test data.
func goFiles(t *testing.T) (files []string) {
	t.Helper()
	require.NoError(t, fs.WalkDir(os.DirFS("../.."), ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (slices.Contains([]string{"testdata", "bin", "node_modules"}, d.Name()) || file != "." && d.Name()[0] == '.'):
			return fs.SkipDir
		case path.Ext(file) == ".go":
			files = append(files, file)
		}
		return nil
	}))
	return files
}

// packages returns the folders that have Go files, sorted by name.
func packages(t *testing.T) (folders []string) {
	t.Helper()
	for _, file := range goFiles(t) {
		folders = append(folders, path.Dir(file))
	}
	slices.Sort(folders)
	return slices.Compact(folders)
}

// doors names, for each large dependency, the one package that imports it. Raft has a second one,
// which implements its storage, and parquet-go has one for reading and one for writing.
var doors = map[string]string{
	"go.etcd.io/etcd":                     "meta/etcd meta/etcd/member meta/etcd/etcdserver",
	"go.etcd.io/etcd/server/v3/embed":     "meta/etcd/etcdserver",
	"go.etcd.io/raft":                     "kv/replication/replica kv/replication/raftlog",
	"github.com/cockroachdb/pebble":       "kv/storage/store",
	"github.com/pingcap/tidb/pkg/parser":  "sql/syntax/skel",
	"github.com/jackc/pgproto3":           "server/protocol/pgwire",
	"github.com/parquet-go/parquet-go":    "server/protocol/parquetfile server/protocol/parquetenc",
	"github.com/xuri":                     "cmd/internal/workbook",
	"github.com/blevesearch/snowballstem": "sql/value/textsearch",
	"github.com/minio/minio-go":           "server/service/backup/place",
	"github.com/prometheus/prometheus":    "server/prom/query e2e/promql",
	"github.com/xdg-go/scram":             "server/protocol/auth",

	// Any other importer would link the server into most test binaries. Tests may start it.
	module + "meta/etcd/etcdserver": "kv/txn/txntest server/node/datadir server/node/recovery server/node",

	// Journals are the business of the row store alone.
	module + "kv/storage/directory": "kv/storage/directory kv/storage/mvcc kv/storage/rowstore",
}

// journalNames are the names that tell of journals, or read around the row store. Only tests and the
// packages that may import kv/storage/directory use them. The IsBusy without arguments is that of kv/base/admission.
var journalNames = regexp.MustCompile(`\.(IsBusy\b([^(]|\([^)])|NewSeeker\b)`)

// never lists imports that layers would allow and the architecture does not.
var never = map[string][]string{
	"planner": {"kv/storage/store", "kv/storage/mvcc", "kv/replication/replica", "kv/scan/read", "kv/txn"}, // planning touches no stored data
	"sql":     {"kv/storage/store", "kv/storage/mvcc", "kv/replication/replica", "kv/scan/read", "kv/txn", "meta/etcd", "meta/catalog", "meta/cluster"},
	"kv":      {"meta/catalog"},
}

// TestImportsPointDown parses the imports of every Go file, tests included, and
// compares them with layers, private, doors and never.
func TestImportsPointDown(t *testing.T) {
	fset := token.NewFileSet()
	for _, file := range goFiles(t) {
		pkg, isTest := path.Dir(file), strings.HasSuffix(file, "_test.go")
		if layerOf(pkg) < 0 {
			t.Errorf("%s: package %s is in no layer", file, pkg)
		}
		source, err := os.ReadFile("../../" + file)
		require.NoError(t, err)
		if strings.HasPrefix(pkg, "kv/") && !isTest && !slices.Contains(strings.Fields(doors[module+"kv/storage/directory"]), pkg) {
			if name := journalNames.Find(source); name != nil {
				t.Errorf("%s: uses %s: only the row store may", file, name)
			}
		}
		f, err := parser.ParseFile(fset, file, source, parser.ImportsOnly)
		require.NoError(t, err)
		for _, spec := range f.Imports {
			imp, err := strconv.Unquote(spec.Path.Value)
			require.NoError(t, err)
			if why := forbidden(pkg, imp, isTest); why != "" {
				t.Errorf("%s: imports %s: %s", file, imp, why)
			}
		}
	}
	require.Subset(t, packages(t), private)
}

// forbidden returns why pkg may not import imp, or "". A test may look up inside
// its own folder: the printer's test parses, a low package's test uses a helper.
func forbidden(pkg, imp string, test bool) string {
	for dep, door := range doors {
		if test && imp == module+"meta/etcd/etcdserver" {
			break
		}
		if strings.HasPrefix(imp, dep) && !slices.Contains(strings.Fields(door), pkg) {
			return "only " + door + " may"
		}
	}
	local, ok := strings.CutPrefix(imp, module)
	if !ok {
		return ""
	}
	folder, _, _ := strings.Cut(pkg, "/")
	sameFolder := strings.HasPrefix(local, folder+"/")
	switch {
	case layerOf(local) > layerOf(pkg) && (!test || !sameFolder):
		return "imports point down; see layers"
	case slices.Contains(private, local) && !sameFolder:
		return "see private"
	case slices.Contains(never[folder], local) && !test && !strings.HasSuffix(pkg, "test"): // only tests import such a helper
		return "see never"
	}
	return ""
}
