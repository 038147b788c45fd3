package histories

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// queueChanges are the DDL statements that change the storage or the indexes of a queue. Each works in any state.
var queueChanges = []string{
	"ALTER TABLE queue DROP CONSTRAINT IF EXISTS queue_pkey, ADD PRIMARY KEY (id, created, at)",
	"ALTER TABLE queue DROP CONSTRAINT IF EXISTS queue_pkey; SELECT create_hypertable('queue', 'created', migrate_data => true, if_not_exists => true)",
	"ALTER TABLE queue DROP CONSTRAINT IF EXISTS queue_pkey",
	"ALTER TABLE queue ALTER bucket TYPE bigint USING bucket + 0",
	"ALTER TABLE queue SET (partitions = 2, partition_by = 'id')",
	"BEGIN ISOLATION LEVEL REPEATABLE READ; ALTER TABLE queue ALTER id TYPE bigint USING id + 0; DROP INDEX IF EXISTS leases; COMMIT",
	"ALTER TABLE queue RESET (due_by); ALTER TABLE queue SET (due_by = 'bucket')",
	"DROP INDEX CONCURRENTLY IF EXISTS leases",
	"CREATE INDEX CONCURRENTLY IF NOT EXISTS leases ON queue (bucket, at)",
	"REINDEX TABLE queue",
	"REINDEX TABLE CONCURRENTLY queue",
	"DROP TABLE queue && SELECT fasti.undrop('queue')",
}

// TestQueueHistories applies each of queueChanges to a new queue, followed by random ones. After every statement,
// a lease and LISTEN must find the due messages, and fasti check no damage.
func TestQueueHistories(t *testing.T) {
	gotest.Slow(t)
	node := fastitest.StartNodes(t, fastitest.NodeSpec{}).Nodes[0]
	random, conn := rand.New(rand.NewPCG(*firstSeed, 2)), connect(t, node.DSN(), "fasti")
	defer func() { _ = conn.Close(t.Context()) }()
	length := 2
	if *checksEach {
		length = 8
	}
	for _, change := range queueChanges {
		mustRun(t, node.DSN(), "fasti", `SET fasti.keep_dropped = 0; DROP TABLE IF EXISTS queue;
			CREATE TABLE queue (id int PRIMARY KEY, bucket int, at timestamptz, created timestamptz) WITH (due_column = 'at', due_by = 'bucket');
			CREATE INDEX leases ON queue (bucket, at)`, "INSERT INTO queue VALUES (-1, -1, '2999-01-01', '2024-01-01')")
		var script, due []string
		for step := range length {
			// Each step adds a due message in a bucket of its own.
			script, due = append(script, change), append(due, strconv.Itoa(step))
			insert := fmt.Sprintf("INSERT INTO queue VALUES (%d, %[1]d, '2024-01-01', '2024-01-01') && ", step)
			mustRun(t, node.DSN(), "fasti", strings.Split(insert+change, " && ")...)
			leased := ask(t.Context(), conn, "SELECT bucket FROM queue WHERE at <= now() ORDER BY at LIMIT 10 FOR UPDATE SKIP LOCKED")
			require.Equal(t, append(slices.Clip(due), fmt.Sprint("SELECT ", len(due))), leased.lines, "%s after %q", leased.message, script)
			require.Empty(t, checkStored(t, node), "%q", script)
			require.Empty(t, checkAnnounced(t, node.DSN(), "fasti", "queue", due), "%q", script)
			change = queueChanges[random.IntN(len(queueChanges))]
		}
	}
}
