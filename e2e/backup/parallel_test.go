package backup

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// The connections of a backup with --jobs read one snapshot, although all tables keep changing together.
func TestParallelBackup(t *testing.T) {
	fastitest.Parallel(t)
	source, target, place := fastitest.StartSuite(t, "--in-memory"), startNode(t), t.TempDir()
	update, all := "", "TABLE t0"
	for i := range 6 {
		psql(t, source.DSN(), fmt.Sprintf("CREATE TABLE t%d AS SELECT 0 AS n", i))
		update += fmt.Sprintf("UPDATE t%d SET n = n + 1;", i)
		all += fmt.Sprintf(" INTERSECT TABLE t%d", i)
	}
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	conn := source.Connect(t)
	writer.Go(func() {
		for err := error(nil); err == nil; {
			_, err = conn.Exec(ctx, update)
		}
	})
	fastitest.AwaitValue(t, source.DSN(), "SELECT n > 0 FROM t0", "t")
	require.NotContains(t, succeeds(t, "backup", "--dsn", source.DSN(), "--to", place, "--jobs", "4"), "continuing with")
	stop()
	succeeds(t, restoreArgs(target, place)...)
	require.Equal(t, "1", psql(t, target, "SELECT count(*) FROM ("+all+") same"))
	fails(t, "--jobs must be", "backup", "--to", place, "--jobs", "0")
}
