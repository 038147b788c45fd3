package replica

import (
	"bytes"
	"context"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// loggingOracle writes a log entry before it answers, as the real one does to extend its bound.
type loggingOracle struct {
	Oracle
	g *Group
}

func (o loggingOracle) Now(ctx context.Context, n int) (schema.Timestamp, int64, error) {
	if err := o.g.DropTable(ctx, 99); err != nil {
		return 0, 0, err
	}
	time.Sleep(time.Microsecond) // lets the syncer become idle
	return o.Oracle.Now(ctx, n)
}

// The caller of a lone commit syncs the log itself, but only once it has its timestamp. The commit
// survives a power cut right after it returns.
func TestCallerSyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var byCaller atomic.Int32
		disk := store.NewCrashableMem()
		n := openNode(t, store.Intercept(disk, func(op store.DiskOperation, _ string) error {
			if op == store.DiskSync && bytes.Contains(debug.Stack(), []byte("(*Committer).Commit(")) {
				byCaller.Add(1)
			}
			return nil
		}), nodeOptions{groups: 1})
		defer n.close()
		n.openShards(0, 1)
		n.SetOracle(loggingOracle{n.oracle, n.g(1)})
		synctest.Wait()
		limited, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := n.g(1).Committer().Commit(limited, CommitRequest{Write: Write{Txn: n.ids.Next(), WriteSet: set(sh(1, 0), 0, insert("a", "1"))}})
		require.NoError(t, err)
		require.EqualValues(t, 1, byCaller.Load())

		after := openNode(t, disk.CrashClone(store.CrashCloneCfg{}), nodeOptions{groups: 1, epoch: 2, oracle: n.oracle})
		defer after.close()
		require.Equal(t, "1", after.get(1, n.oracle.now(), "a"))
	})
}
