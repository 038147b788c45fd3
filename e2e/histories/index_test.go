package histories

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	indexHistories = flag.Uint64("index-histories", 2, "how many histories of indexes to run")
	indexStepCount = flag.Int("index-steps", 9, "how many steps a history of indexes has")
)

// indexHistory takes one table through some of indexSteps.
type indexHistory struct {
	*generator
	t       *testing.T
	ctx     context.Context
	cluster *fastitest.Cluster
	conn    *pgconn.PgConn
	// keys has the expanded indexKeys of the present indexes.
	keys   []string
	script []string
	// reached counts what all histories have exercised.
	reached map[string]int
}

// TestIndexHistories compares index scans with plain scans while a table is packed, changed and moved.
func TestIndexHistories(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	reached := map[string]int{}
	for seed := *firstSeed; seed < *firstSeed+*indexHistories; seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
			defer cancel()
			h := &indexHistory{generator: newGenerator(seed), t: t, ctx: ctx, reached: reached}
			defer func() {
				if t.Failed() {
					t.Logf("-run TestIndexHistories -seed %d -index-histories 1 -index-steps %d -nodes %d:\n%s;",
						seed, *indexStepCount, *nodeCount, strings.Join(h.script, ";\n"))
				}
			}()
			h.run(seed)
		})
	}
	t.Log(reached)
	if !t.Failed() {
		requireReached(t, reached)
	}
}

// dealStep returns a step from an endless row of shuffled decks, so that a few consecutive seeds have all steps.
func dealStep(position uint64) string {
	size := uint64(len(indexSteps))
	return indexSteps[rand.New(rand.NewPCG(position/size, 3)).Perm(len(indexSteps))[position%size]]
}

func (h *indexHistory) run(seed uint64) {
	h.cluster = fastitest.StartNodes(h.t, make([]fastitest.NodeSpec, *nodeCount)...)
	h.reconnect()
	defer func() { _ = h.conn.Close(h.ctx) }()
	h.perform("SELECT fasti.balance_shards(false)")
	h.perform("CREATE SEQUENCE ids")
	h.perform(h.statement(indexedColumns + indexLayouts[(seed-1)%uint64(len(indexLayouts))] + indexedOptions))
	h.keys = make([]string, len(indexKeys))
	for i := range indexKeys {
		h.createIndex(i, "")
	}
	h.perform(h.statement(firstRows))
	for i := range *indexStepCount {
		step := dealStep((seed-1)*uint64(*indexStepCount) + uint64(i))
		if i == 0 || h.random.IntN(4) > 0 {
			h.perform(packRows)
			h.perform("VACUUM t")
		}
		if h.rows("SELECT number_compressed_chunks * 2 > total_chunks FROM hypertable_compression_stats('t')")[0] == "t" {
			h.reached["steps on packed rows"]++
		}
		h.reached["steps"]++
		h.play(step)
	}
	h.play(packRows + " && VACUUM t")
	if len(h.cluster.Nodes) == 1 {
		require.Empty(h.t, checkStored(h.t, h.cluster.Nodes[0]))
	}
	for _, node := range h.cluster.Nodes {
		require.NotRegexp(h.t, "panic|XX00", node.Log())
	}
}

// reconnect waits until the leaders stay where they are, and then connects to any node.
func (h *indexHistory) reconnect() {
	if *nodeCount > 1 {
		fastitest.AwaitLeaders(h.t, h.cluster.DSN(), *nodeCount)
	}
	dsn := oneOf(h.generator, h.cluster.Nodes).DSN()
	fastitest.AwaitValue(h.t, dsn, "SELECT bool_and(leader IS NOT NULL)::text FROM fasti.groups", "true")
	h.conn = connect(h.t, dsn, "fasti")
}

func (h *indexHistory) play(template string) {
	for part := range strings.SplitSeq(h.statement(template), " ++ ") {
		for sql := range strings.SplitSeq(part, " && ") {
			h.perform(sql)
		}
		h.compareIndexes()
		if *checksEach && len(h.cluster.Nodes) == 1 {
			require.Empty(h.t, checkStored(h.t, h.cluster.Nodes[0]))
		}
	}
}

// perform runs a statement or an instruction.
func (h *indexHistory) perform(sql string) {
	word, rest, _ := strings.Cut(sql, " ")
	if word == strings.ToLower(word) {
		h.script = append(h.script, "-- "+sql)
	}
	switch word {
	case elsewhere:
		mustRun(h.t, h.cluster.Nodes[0].DSN(), "fasti", rest)
	case "recreate":
		i := h.random.IntN(len(h.keys))
		h.perform("DROP INDEX " + rest + " t_" + firstColumn(h.keys[i]))
		h.createIndex(i, rest)
	case "reorder":
		if len(h.rows("SELECT 1 FROM pg_index WHERE indrelid = 't'::regclass AND indisprimary")) == 0 {
			series, _, _ := strings.Cut(rest, ",")
			h.perform(h.statement("ALTER TABLE t SET ({order_by = '" + rest + "'|timescaledb.compress_segmentby = '" + series + "'})"))
		}
	case "expire":
		// drop_chunks refuses a table whose primary key lacks the time.
		if len(h.rows("SELECT 1 FROM pg_index WHERE indrelid = 't'::regclass AND indisprimary AND indnatts = 1")) == 0 {
			h.perform("SELECT drop_chunks('t', older_than => timestamptz '" + rest + "')")
		}
	case "move":
		h.move()
	case "restore":
		h.restore()
	case "kill":
		h.kill(rest)
	default:
		h.script = append(h.script, sql)
		h.rows(sql)
	}
}

func firstColumn(keys string) string { return strings.TrimSuffix(strings.Fields(keys)[0], ",") }

func (h *indexHistory) createIndex(i int, how string) {
	h.keys[i] = h.statement(indexKeys[i])
	h.perform(fmt.Sprintf("CREATE INDEX %s t_%s ON t (%s)", how, firstColumn(h.keys[i]), h.keys[i]))
}

// move moves the table to the group that has the least of it. A merge or an earlier move may be in the way for a while.
func (h *indexHistory) move() {
	if len(h.cluster.Nodes) == 1 { // a node moves shards only in a cluster, where fasti check verifies no tables
		require.Empty(h.t, checkStored(h.t, h.cluster.Nodes[0]))
		h.cluster.Add(h.t, fastitest.NodeSpec{Roles: "gateway"})
	}
	const sql = `SELECT fasti.move_shards('t', (SELECT group_id FROM fasti.groups g WHERE group_id > 0
		ORDER BY (SELECT count(*) FROM fasti.shards s WHERE table_name = 't' AND s.group_id = g.group_id), 1 LIMIT 1))`
	h.script = append(h.script, sql)
	moved := ask(h.ctx, h.conn, sql)
	for began := time.Now(); moved.code == "55000" && time.Since(began) < time.Minute; moved = ask(h.ctx, h.conn, sql) {
		fastitest.PollPause(began)
	}
	require.Empty(h.t, moved.message)
	if moved.lines[0] != "0" {
		h.reached["moves"]++
	}
}

// restore replaces the table by its backup.
func (h *indexHistory) restore() {
	place, dsn := h.t.TempDir(), h.cluster.Nodes[0].DSN()
	before := h.rows("TABLE t ORDER BY id")
	for _, args := range [][]string{{"backup", "--to", place}, {"restore", "--from", place, "--table", "t", "--overwrite"}} {
		out, err := fastitest.Run(h.t, append(args, "--dsn", dsn)...)
		require.NoError(h.t, err, out)
	}
	require.Equal(h.t, before, h.rows("TABLE t ORDER BY id"))
}

// kill restarts the leader of the table's first shard at some moment of a statement that changes no row.
func (h *indexHistory) kill(sql string) {
	before := h.rows("TABLE t ORDER BY id")
	leader, err := strconv.Atoi(h.rows("SELECT leader FROM fasti.shards WHERE table_name = 't' ORDER BY range_start LIMIT 1")[0])
	require.NoError(h.t, err)
	var running sync.WaitGroup
	running.Go(func() { ask(h.ctx, h.conn, sql) })
	time.Sleep(time.Duration(h.random.IntN(50_000)) * time.Microsecond)
	h.cluster.Nodes[leader-1].Kill()
	h.cluster.Nodes[leader-1].Restart(h.t)
	running.Wait()
	_ = h.conn.Close(h.ctx)
	h.reconnect()
	require.Equal(h.t, before, h.rows("TABLE t ORDER BY id"))
}
