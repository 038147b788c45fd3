package histories

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/roundtrip"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the seed of the first history; the others follow it")
	count     = flag.Uint64("histories", 10, "how many histories to run")
	batchSize = flag.Uint64("batch", 10, "how many histories share a server and its round trips")
	steps     = flag.Int("steps", 60, "how many random statements a history has")
	nodeCount = flag.Int("nodes", 1, "how many data nodes the server has")
	scripts   = flag.String("scripts", "", "a directory for the scripts of all histories; by default those that fail are printed")
)

func TestMain(m *testing.M) { fastitest.Main(m) }

// TestHistories runs random histories on Fasti and PostgreSQL, and then restores copies of Fasti.
func TestHistories(t *testing.T) {
	gotest.Slow(t)
	// The servers run one small statement at a time, so further threads would only spin.
	require.NoError(t, os.Setenv("GOMAXPROCS", "1")) //nolint:usetesting // t.Setenv forbids parallel subtests
	for _, shortcuts := range []string{"on", "off"} {
		oracle := startOracle(t) // a history leaves its roles behind, so it can run only once on each
		end := *firstSeed + *count
		for first := *firstSeed; first < end; first += *batchSize {
			t.Run(fmt.Sprintf("%d,shortcuts=%s", first, shortcuts), func(t *testing.T) {
				fastitest.Parallel(t)
				runBatch(t, oracle, shortcuts, first, min(first+*batchSize, end))
			})
		}
	}
}

func mustRun(t *testing.T, dsn, database string, statements ...string) {
	conn := connect(t, dsn, database)
	for _, sql := range statements {
		require.Empty(t, ask(t.Context(), conn, sql).message, sql)
	}
	require.NoError(t, conn.Close(t.Context()))
}

func startOracle(t *testing.T) (dsn string) {
	dsn = fastitest.StartPostgres(t)
	for _, setting := range []string{"fsync = off", "jit = off", "log_min_messages = fatal", "autovacuum_naptime = 5", "plan_cache_mode = force_generic_plan"} {
		mustRun(t, dsn, "postgres", "ALTER SYSTEM SET "+setting, "SELECT pg_reload_conf()")
	}
	for _, database := range databases {
		mustRun(t, dsn, "postgres", "CREATE DATABASE "+database)
		mustRun(t, dsn, database, oracleFunctions)
	}
	return dsn
}

// runBatch runs the seeds from first up to end on a new server. The odd seeds come last, after a gateway
// has joined, so a single node is also tested while it is alone.
func runBatch(t *testing.T, oracle, shortcuts string, first, end uint64) {
	cluster := fastitest.StartNodes(t, make([]fastitest.NodeSpec, *nodeCount)...)
	if *nodeCount > 1 {
		fastitest.AwaitLeaders(t, cluster.DSN(), *nodeCount)
	}
	// PostgreSQL has no frozen buckets that would refuse a row.
	settings := "&fasti.late_rows=discard&fasti.erase_history=on&fasti.shortcuts=" + shortcuts
	var nodes []string
	for _, node := range cluster.Nodes {
		nodes = append(nodes, node.DSN()+settings)
	}
	mustRun(t, nodes[0], "fasti", "CREATE DATABASE shop")
	mustRun(t, nodes[0], "fasti", "DO $$ BEGIN ASSERT current_setting('fasti.shortcuts') = '"+shortcuts+"'; END $$")
	var batch []*history
	compared, cancelled := 0, 0
	for parity := range uint64(2) {
		for seed := first + (first+parity)%2; seed < end; seed += 2 {
			if parity == 1 && len(nodes) == *nodeCount {
				nodes = append(nodes, cluster.Add(t, fastitest.NodeSpec{Roles: "gateway"}).DSN()+settings)
			}
			h := &history{generator: newGenerator(seed), t: t, seed: seed, nodes: nodes, oracle: oracle, script: []string{"CREATE DATABASE shop;"}}
			if len(nodes) == 1 {
				h.alone = cluster.Nodes[0]
			}
			h.run(*steps)
			batch, compared, cancelled = append(batch, h), compared+h.compared, cancelled+h.cancelled
		}
	}
	t.Logf("%d statements, %d of them cancelled once, and %v merged shards", compared, cancelled, cluster.Metric(t, "fasti_merged_shards_total"))

	// Most problems name a schema or a role, and thereby their history.
	var problems []string
	if shortcuts == "on" { // the same data needs no second round trip
		problems = roundtrip.Check(t, cluster.Nodes[0].DSN(), roundtrip.Options{ReadView: func(string) bool { return true }})
	}
	for _, h := range batch {
		isOwn := func(problem string) bool { return strings.Contains(problem, h.prefix) }
		own := slices.DeleteFunc(slices.Clone(problems), func(problem string) bool { return !isOwn(problem) })
		h.report(strings.Join(own, "\n"))
		problems = slices.DeleteFunc(problems, isOwn)
	}
	for _, node := range cluster.Nodes {
		if log := node.Log(); strings.Contains(log, "panic") || strings.Contains(log, "XX000") {
			problems = append(problems, "a node has logged a panic or an internal error")
		}
	}
	if len(problems) > 0 {
		t.Errorf("find the history with -seed %d -histories %d -batch 1:\n%s", first, end-first, strings.Join(problems, "\n"))
	}
}

// report fails the test unless problem is empty.
func (h *history) report(problem string) {
	script := strings.Join(h.script, "\n") + "\n"
	if *scripts != "" {
		file := filepath.Join(*scripts, fmt.Sprintf("%d.sql", h.seed))
		require.NoError(h.t, os.WriteFile(file, []byte(script), 0o600))
		script = `\i ` + file
	}
	if problem != "" {
		h.t.Errorf("-seed %d -histories 1 -steps %d -nodes %d:\n%s\n-- Replay with psql, with PGHOST and PGPORT set to a new node:\n%s",
			h.seed, *steps, *nodeCount, problem, script)
	}
}
