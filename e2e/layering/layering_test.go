// Package layering checks the import rules that ARCHITECTURE.md states.
package layering

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/dejaq/fasti/"

// order lists every package, bottom first, which is also the order to read them
// in. A package may import those before it. This is a statement of policy: do not
// edit it to make a build pass.
var order = []string{
	"meta/tick", "meta/types", "meta/schema", "meta/etcd/member", "meta/etcd/etcdserver", "meta/etcd", "meta/live", "meta/catalog", "meta/cluster", "meta/placement",

	"kv/invariants", "kv/portable", "kv/admission", "kv/background", "kv/batch", "kv/hashtable", "kv/decimal", "kv/vector", "kv/vector/vectortest", "kv/nested", "kv/encoding", "kv/keys", "kv/wire",
	"kv/store", "kv/directory", "kv/segment", "kv/mvcc", "kv/keysort", "kv/internal/storage/copies", "kv/internal/storage/rowstore", "kv/internal/storage/rowsort", "kv/layout",
	"kv/internal/storage/indexkey", "kv/writeindex", "kv/txnid", "kv/rowlock",
	"kv/read", "kv/internal/reading/readtest", "kv/internal/reading/head", "kv/internal/reading/colscan", "kv/packedindex",
	"kv/wal", "kv/raftlog", "kv/replica", "kv/rpc/rpctest", "kv/rpc", "kv/tso", "kv/route", "kv/liveness", "kv/manager",
	"kv/tablelock", "kv/seal", "kv/internal/transaction/txnerr", "kv/internal/transaction/lookahead", "kv/internal/transaction/writebuf", "kv/internal/reading/localscan", "kv/internal/reading/remotescan", "kv/internal/transaction/readset",
	"kv/internal/maintenance/check", "kv/internal/transaction/fill", "kv/internal/transaction/indexbuild", "kv/internal/maintenance/leadertask", "kv/internal/maintenance/cleanup",
	"kv/txn", "kv/txn/txntest", "kv/feed", "kv/move", "kv/balancer", "kv/heal", "kv/rescue", "kv/salvage", "kv/sim",

	"sql/sqlerr", "sql/charset", "sql/regex", "sql/json/jsontest", "sql/ranges", "sql/json", "sql/json/path", "sql/textsearch", "sql/trigram", "sql/inverted", "sql/lex", "sql/ast", "sql/ast/asttest", "sql/shape", "sql/skel", "sql/translate",
	"sql/utility", "sql/parse", "sql/redact", "sql/plsyntax", "sql/format", "sql/summary", "sql/value", "sql/pghash", "sql/tochar", "sql/function", "sql/expr", "sql/routine",

	"planner/privilege", "planner/policy", "planner/partition", "planner/keytype", "planner/physical", "planner/logical", "planner/span", "planner/resolve", "planner/stored", "planner/bound", "planner/acl", "planner/bind",
	"planner/ddl", "planner/joingraph", "planner/estimate", "planner/path", "planner/lower", "planner/rules", "planner", "planner/reuse",

	"executor/shortcut", "executor/spool", "executor/op", "executor/op/optest", "executor/sketch", "executor/kernel",
	"executor/builtin/compare", "executor/builtin/numeric", "executor/builtin/datetime", "executor/builtin/text", "executor/builtin/array",
	"executor/builtin/json", "executor/builtin/inet", "executor/builtin/ranges", "executor/builtin/series", "executor/builtin/system", "executor/builtin/cast", "executor/builtin/toolkit", "executor/builtin/search",
	"executor/builtin", "executor/compute", "executor/hash", "executor/keyfilter", "executor/demand", "executor/filter",
	"executor/project", "executor/sort", "executor/limit", "executor/scan", "executor/scan/scantest", "executor/agg",
	"executor/exchange", "executor/bucket", "executor/join", "executor/chunk",
	"executor/window", "executor/piece", "executor/gapfill", "executor/lock", "executor/values", "executor/trigger", "executor/write", "executor/ddl",
	"executor/sqlfunc", "executor/plpgsql", "executor/fragment", "executor", "executor/delegate",

	"server/config", "server/logsummary", "server/audit", "server/clock", "server/notify", "server/due", "server/auth", "server/hba", "server/rowenc", "server/pgoutput", "server/copyio", "server/socket", "server/pgwire", "server/stats", "server/vitals", "server/monitor", "server/statistics", "server/jobs", "server/backup/schedule", "server/syscat",
	"server/settings", "server/expiry", "server/rollup", "server/backup", "server/backup/place", "server/backup/archive", "server/kept", "server/foreignkey", "server/sequence", "server/quota", "server/udf",
	"server/internal/statement", "server/internal/maintenance", "server/internal/timescale", "server/internal/undo", "server/internal/dump", "server/internal/replication", "server/session", "server/admin",
	"server/point", "server/prom/sample/sampletest", "server/prom/sample", "server/prom/seriesindex", "server/prom/store", "server/prom/readapi", "server/ingest/load", "server/ingest", "server/console", "server/disk", "server/metrics", "server/peer", "server/datadir", "server/recovery", "server/node", "server/embedded",
	"server/prom/query", // after the node, so that programs that embed one do not depend on Prometheus

	"cmd/internal/record", "cmd/internal/literal", "cmd/internal/textfile", "cmd/internal/parquetfile", "cmd/internal/workbook", "cmd/internal/load", "cmd/internal/export",
	"cmd/internal/connstring", "cmd/internal/demo", "cmd/internal/migrate", "cmd/internal/gcpace",
	"cmd/fasti", "cmd/broker",

	"e2e/layering", "e2e/fastitest", "e2e/sicknode", "e2e/roundtrip", "e2e/previous", "e2e/logictest", "e2e/isolation", "e2e/differential", "e2e/hiddenrows", "e2e/clients", "e2e/manual", "e2e/ingest", "e2e/promql", "e2e/install", "e2e/recovery", "e2e/rollup", "e2e/aging", "e2e/background", "e2e/histories", "e2e/backup", "e2e/undo", "e2e/databases", "e2e/access", "e2e/migrate", "e2e/feeds", "e2e/cluster", "e2e/arm64", "e2e/bench",
}

// doors names, for each large dependency, the one package that imports it. Raft has a second one,
// which implements its storage.
var doors = map[string]string{
	"go.etcd.io/etcd":                     "meta/etcd meta/etcd/member meta/etcd/etcdserver",
	"go.etcd.io/etcd/server/v3/embed":     "meta/etcd/etcdserver",
	"go.etcd.io/raft":                     "kv/replica kv/raftlog",
	"github.com/cockroachdb/pebble":       "kv/store",
	"github.com/pingcap/tidb/pkg/parser":  "sql/skel",
	"github.com/jackc/pgproto3":           "server/pgwire",
	"github.com/parquet-go/parquet-go":    "cmd/internal/parquetfile",
	"github.com/xuri":                     "cmd/internal/workbook",
	"github.com/blevesearch/snowballstem": "sql/textsearch",
	"github.com/minio/minio-go":           "server/backup/place",
	"github.com/prometheus/prometheus":    "server/prom/query e2e/promql",
	"github.com/xdg-go/scram":             "server/auth",

	// Any other importer would link the server into most test binaries. Tests may start it.
	module + "meta/etcd/etcdserver": "kv/txn/txntest server/datadir server/recovery server/node",

	// Journals are the business of the row store alone.
	module + "kv/directory": "kv/directory kv/mvcc kv/internal/storage/rowstore",
}

// journalNames are the names that tell of journals, or read around the row store. Only tests and the
// packages that may import kv/directory use them. The IsBusy without arguments is that of kv/admission.
var journalNames = regexp.MustCompile(`\.(IsBusy\b([^(]|\([^)])|NewSeeker\b)`)

// never lists imports that order would allow and the architecture does not.
var never = map[string][]string{
	"planner": {"kv/store", "kv/mvcc", "kv/replica", "kv/read", "kv/txn"}, // planning touches no stored data
	"sql":     {"kv/store", "kv/mvcc", "kv/replica", "kv/read", "kv/txn", "meta/etcd", "meta/catalog", "meta/cluster"},
	"kv":      {"meta/catalog"},
}

// TestImportsPointDown parses the imports of every Go file, tests included, and
// compares them with order, doors and never.
func TestImportsPointDown(t *testing.T) {
	const root = "../.."
	fset := token.NewFileSet()
	seen := map[string]bool{}
	err := filepath.WalkDir(root, func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "testdata" || d.Name() == "bin" || strings.HasPrefix(d.Name(), ".") && len(d.Name()) > 2):
			return fs.SkipDir
		case filepath.Ext(file) != ".go":
			return nil
		}
		rel, err := filepath.Rel(root, file)
		if err != nil {
			return err
		}
		pkg := path.Dir(filepath.ToSlash(rel))
		if !seen[pkg] && !slices.Contains(order, pkg) {
			t.Errorf("%s: package %s is missing from order", rel, pkg)
		}
		seen[pkg] = true
		source, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if strings.HasPrefix(pkg, "kv/") && !strings.HasSuffix(file, "_test.go") && !slices.Contains(strings.Fields(doors[module+"kv/directory"]), pkg) {
			if name := journalNames.Find(source); name != nil {
				t.Errorf("%s: uses %s: only the row store may", rel, name)
			}
		}
		f, err := parser.ParseFile(fset, file, source, parser.ImportsOnly)
		if err != nil {
			return err
		}
		for _, spec := range f.Imports {
			imp, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				return err
			}
			if why := forbidden(pkg, imp, strings.HasSuffix(file, "_test.go")); why != "" {
				t.Errorf("%s: imports %s: %s", rel, imp, why)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, pkg := range order {
		if !seen[pkg] {
			t.Errorf("order lists %s, which has no Go file", pkg)
		}
	}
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
	switch {
	case slices.Index(order, local) > slices.Index(order, pkg) && !(test && strings.HasPrefix(local, folder+"/")):
		return "imports point down; see order"
	case slices.Contains(never[folder], local) && !test && !strings.HasSuffix(pkg, "test"): // only tests import such a helper
		return "see never"
	}
	return ""
}
