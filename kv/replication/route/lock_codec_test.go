package route

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/rowlock"
)

// A request for locks keeps all its fields. Without a purpose and a deadlock timeout it ends with its keys, as an
// earlier release expects.
func TestLockPurposeOnTheWire(t *testing.T) {
	for _, request := range []replica.LockRequest{{}, {Wait: replica.SkipLocked, Peek: []byte("peek")}, {Purpose: rowlock.ToWatch}, {Purpose: rowlock.ToWrite, DeadlockTimeout: time.Minute}} {
		request.Keys = []byte("keys")
		var w wire.Writer
		WriteLock(&w, &request)
		r := wire.NewReader(w.B)
		require.Equal(t, &request, ReadLock(r))
		require.NoError(t, r.Done())
		require.Equal(t, request.Purpose == rowlock.ToHold, string(w.B[len(w.B)-4:]) == "keys")
	}
}
