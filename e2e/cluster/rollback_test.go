package cluster

import (
	"flag"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/meta/cluster"
)

var previousRelease = flag.String("previous", "", "run TestRollBack with this binary of the previous release")

// rollbackFiles has the statements that each release runs on the tables of the other.
const rollbackFiles = "testdata/rollback"

// feedDigest sums up the changes of rows in the slot, without the OIDs of their tables.
const feedDigest = `SELECT count(*) || ' ' || md5(string_agg(m, '' ORDER BY m)) FROM (SELECT encode(substr(data, 1, 1) || substr(data, 6), 'hex') AS m
	FROM pg_logical_slot_peek_binary_changes('unread', NULL, NULL, 'proto_version', '1', 'publication_names', 'everything')
	WHERE chr(get_byte(data, 0)) IN ('I', 'U', 'D')) changes`

// Under load, the nodes go one at a time from the previous release to this one with --hold-level, back, and
// then forward for good. No acknowledged write is lost, and the tables equal those of a server that never restarts.
func TestRollBack(t *testing.T) {
	gotest.Slow(t)
	if *previousRelease == "" {
		t.Skip("needs the previous release; run by make rollback")
	}
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint("nodes=", size), func(t *testing.T) {
			reference := fastitest.Start(t, "--in-memory")
			c := &fastitest.Cluster{Program: *previousRelease}
			for range size {
				c.Add(t, fastitest.NodeSpec{})
			}
			r := &rollback{t: t, cluster: c, reference: reference.Connect(t)}
			r.awaitSettled()
			r.load = startWorkload(t, c, 300*time.Millisecond)
			defer r.load.stop()
			first := c.Nodes[0].Connect(t)
			r.exec(first, "CREATE PUBLICATION everything")
			r.exec(first, "SELECT pg_create_logical_replication_slot('unread', 'pgoutput')")
			r.write(c.Nodes[0])

			// With this variable, the previous release would have founded the cluster at the level before its own.
			t.Setenv("FASTI_HOLD_LEVEL", "true")
			r.restartEach("")
			fastitest.AwaitValue(t, c.DSN(), levelQuery, heldLevel)
			r.restoreIntoPreviousRelease()
			r.restartEach(*previousRelease)

			// The level must not rise before the last hold is gone.
			t.Setenv("FASTI_HOLD_LEVEL", "false")
			for i, m := range r.load.members {
				r.restart(m, "", "--hold-level="+strconv.FormatBool(i == 0))
			}
			require.InDelta(t, cluster.PreviousLevel, c.Nodes[size-1].Metric(t, "fasti_cluster_level"), 0)
			r.restart(r.load.members[0], "", "--hold-level=false")
			fastitest.AwaitValue(t, c.DSN(), levelQuery, finalLevel)
			r.write(c.Nodes[0])
			r.compareAll()
			r.load.audit()
			r.load.auditAging(nil)
			r.load.checkDirectories()
		})
	}
}

// A store that this release has founded with --hold-level can go to the previous release too.
func TestRollBackNewStore(t *testing.T) {
	gotest.Slow(t)
	if *previousRelease == "" {
		t.Skip("needs the previous release; run by make rollback")
	}
	r := &rollback{t: t, cluster: new(fastitest.Cluster), reference: fastitest.Start(t, "--in-memory").Connect(t)}
	t.Setenv("FASTI_HOLD_LEVEL", "true")
	n := r.cluster.Add(t, fastitest.NodeSpec{})
	r.exec(n.Connect(t), "CREATE PUBLICATION everything")
	r.write(n)
	n.Stop(t)
	out, err := exec.CommandContext(t.Context(), *previousRelease, "check", "--data", n.Dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	n.Program = *previousRelease
	n.Restart(t)
	r.write(n)
	r.compare(n.Connect(t), 0)
}

// rollback is the state of TestRollBack.
type rollback struct {
	t       *testing.T
	cluster *fastitest.Cluster
	load    *workload
	// reference gets the same statements as the cluster, apart from the load.
	reference *pgx.Conn
	// steps counts the calls of write. Each has made a schema.
	steps int
}

// statements returns the lines of a file, for the schema of a step.
func (r *rollback) statements(file string, step int) []string {
	fill := strings.NewReplacer("@>", "@>", "@", fmt.Sprint("s", step), "#", strconv.Itoa(r.steps))
	list := []string{fill.Replace("SET search_path = @")}
	for line := range strings.Lines(readFile(r.t, rollbackFiles, file)) {
		if line != "\n" && !strings.HasPrefix(line, "--") {
			list = append(list, fill.Replace(line))
		}
	}
	return list
}

// query returns the values of a statement's rows. It repeats a statement that a change of leader has failed.
func (r *rollback) query(c *pgx.Conn, sql string) (values string) {
	r.t.Helper()
	for began := time.Now(); ; fastitest.PollPause(began) {
		results, err := c.PgConn().Exec(r.t.Context(), sql).ReadAll()
		if sqlstate(err) == "40001" && time.Since(began) < hangAfter {
			continue
		}
		require.NoError(r.t, err, sql)
		for _, result := range results {
			for _, row := range result.Rows {
				values += fmt.Sprintf("%q", row)
			}
		}
		return values
	}
}

func (r *rollback) exec(c *pgx.Conn, sql string) {
	r.t.Helper()
	r.query(c, sql)
	r.query(r.reference, sql)
}

// write creates a schema through a node, and changes the tables of that schema and of the one before it.
func (r *rollback) write(n *fastitest.ClusterNode) {
	c, step := n.Connect(r.t), r.steps
	r.steps++
	r.exec(c, fmt.Sprint("CREATE SCHEMA s", step))
	for _, sql := range r.statements("create.sql", step) {
		r.exec(c, sql)
	}
	fastitest.AwaitValue(r.t, n.DSN(), "SELECT (count(*) < 20)::text FROM fasti.shards WHERE table_name = 'past' AND table_schema = 's"+strconv.Itoa(step)+"'", "true")
	for changed := max(step-1, 0); changed <= step; changed++ {
		for _, sql := range r.statements("change.sql", changed) {
			r.exec(c, sql)
		}
	}
	if len(r.cluster.Nodes) > 1 {
		// The balancer may be moving the table, so this can take several attempts.
		fastitest.AwaitValue(r.t, n.DSN(), fmt.Sprintf("SELECT (fasti.move_shards('s%d.unlogged', %d) >= 0)::text", step, 1+step%4), "true")
	}
}

func (r *rollback) compare(c *pgx.Conn, step int) {
	for _, sql := range r.statements("queries.sql", step) {
		require.Equal(r.t, r.query(r.reference, sql), r.query(c, sql), "in schema s%d after step %d: %s", step, r.steps, sql)
	}
}

// compareAll compares every schema and the change feed with the reference.
func (r *rollback) compareAll() {
	c := r.cluster.Connect(r.t)
	for step := range r.steps {
		r.compare(c, step)
	}
	require.Equal(r.t, r.query(r.reference, feedDigest), r.query(c, feedDigest))
}

// awaitSettled waits until any node may be stopped, and no leader is about to move.
func (r *rollback) awaitSettled() {
	if size := len(r.cluster.Nodes); size > 1 {
		r.cluster.Await(r.t)
		fastitest.AwaitValue(r.t, r.cluster.DSN(), "SELECT bool_and(safe_to_stop)::text FROM fasti.nodes", "true")
		fastitest.AwaitLeaders(r.t, r.cluster.DSN(), size)
	}
}

// restart gives a node another program, where "" is this release. The kill makes it replay the other's logs.
func (r *rollback) restart(m *member, program string, args ...string) {
	r.t.Logf("node %d restarts with %q %v", m.id, program, args)
	m.phase.Add(1)
	m.Kill()
	m.Program = program
	m.Restart(r.t, args...)
	r.awaitSettled()
	m.phase.Add(1)
	r.load.awaitProgress()
}

// restartEach restarts one node at a time. In between, that node writes, and the next one reads.
func (r *rollback) restartEach(program string) {
	for i, m := range r.load.members {
		r.restart(m, program)
		r.write(m.ClusterNode)
		r.compare(r.cluster.Nodes[(i+1)%len(r.cluster.Nodes)].Connect(r.t), r.steps-1)
	}
	r.compareAll()
}

// restoreIntoPreviousRelease checks that the previous release can restore a backup that this one has taken.
func (r *rollback) restoreIntoPreviousRelease() {
	place := r.t.TempDir()
	out, err := fastitest.Run(r.t, "backup", "--dsn", r.cluster.Nodes[0].DSN(), "--to", place)
	require.NoError(r.t, err, out)
	n := (&fastitest.Cluster{Program: *previousRelease}).Add(r.t, fastitest.NodeSpec{Args: []string{"--hold-level=false"}})
	defer n.Kill()
	restored, err := exec.CommandContext(r.t.Context(), *previousRelease, "restore", "--dsn", n.DSN(), "--from", place).CombinedOutput()
	require.NoError(r.t, err, "%s", restored)
	r.compare(n.Connect(r.t), r.steps-1)
}
