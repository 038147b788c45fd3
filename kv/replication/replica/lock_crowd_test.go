package replica

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/store"
)

// One request with a limit passes over all rows that have changed or are locked, and keeps only the locks that it reports.
func TestLockPassesChangedRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
		defer n.close()
		n.openShards(0, 1)
		var keys []string
		for i := range 100 {
			keys = append(keys, fmt.Sprint("k", i))
			n.mustCommit(1, insert(keys[i], "1"))
		}
		old := n.oracle.now()
		for _, key := range keys[:90] {
			n.mustCommit(1, remove(key))
		}
		n.mustCommit(1, update(keys[91], "2"))
		lock := func(limit int, keys ...string) []Locked {
			got, _, err := n.g(1).Locks().Lock(ctx, &LockRequest{Txn: n.ids.Next(), Strength: Update, Wait: SkipLocked, Limit: limit, Keys: keysOf(old, keys...)}, nil)
			require.NoError(t, err)
			return got
		}
		require.Equal(t, []Locked{Held}, lock(0, keys[92]))
		require.Equal(t, append(slices.Repeat([]Locked{Gone}, 90), Held, Changed, Skipped, Held), lock(2, keys...))
		require.Equal(t, 3, n.g(1).leader.locks.Held())
	})
}

// The sessions that queue for a row do not search the graph of waits, even when its holder is in a deadlock.
// That deadlock is still found. A brief wait is no deadlock, because it ends by itself.
func TestDeadlockBehindCrowd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
		defer n.close()
		n.openShards(0, 1)
		g, at := n.g(1), n.oracle.now()
		lock := func(ctx context.Context, txn TxnID, timeout time.Duration, key string) error {
			_, _, err := g.Locks().Lock(ctx, &LockRequest{Txn: txn, Strength: Update, Timeout: timeout, Keys: keysOf(at, key)}, nil)
			return err
		}
		searchers := func() (count int) {
			synctest.Wait()
			for w, x := range g.h.waits() {
				if g.h.waiters.mayBeAwaited(x.l, w) {
					count++
				}
			}
			return count
		}
		a, b := n.ids.Next(), n.ids.Next()
		require.NoError(t, lock(ctx, a, 0, "a"))
		require.NoError(t, lock(ctx, b, 0, "b"))
		var crowd sync.WaitGroup
		for range 200 {
			txn := n.ids.Next()
			crowd.Go(func() {
				defer g.Locks().Unlock(txn, 0)
				if err := lock(ctx, txn, 0, "a"); err != nil {
					t.Error(err)
				}
			})
		}
		outcome := make(chan error, 1)
		go func() { outcome <- lock(ctx, a, 0, "b") }()
		require.Zero(t, searchers())

		// The first search of a falls into the brief wait.
		time.Sleep(g.h.opts.DeadlockTimeout - BriefWait/2)
		require.ErrorIs(t, lock(ctx, b, BriefWait, "a"), ErrLockTimeout)
		require.Empty(t, outcome)

		crowd.Go(func() {
			defer g.Locks().Unlock(b, 0)
			if err := lock(ctx, b, 0, "a"); err != nil {
				t.Error(err)
			}
		})
		require.Equal(t, 2, searchers())
		require.ErrorAs(t, <-outcome, new(*DeadlockError))
		g.Locks().Unlock(a, 0)
		crowd.Wait()
		require.Empty(t, g.h.waiters.bySession)
	})
}

// While locks are held back, a holder can finish, and neither its waiter nor a newcomer takes over from it.
func TestHoldBackLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
		defer n.close()
		n.openShards(0, 1)
		g, at := n.g(1), n.oracle.now()
		lock := func(txn TxnID, wait Wait, key string) error {
			_, _, err := g.Locks().Lock(ctx, &LockRequest{Txn: txn, Strength: Update, Wait: wait, Keys: keysOf(at, key)}, nil)
			return err
		}
		holder, waiter, newcomer, granted := n.ids.Next(), n.ids.Next(), n.ids.Next(), make(chan error, 2)
		require.NoError(t, lock(holder, WaitForLock, "a"))
		go func() { granted <- lock(waiter, WaitForLock, "a") }()
		synctest.Wait()

		resume := g.Locks().HoldBack()
		go func() { granted <- lock(newcomer, SkipLocked, "b") }()
		require.False(t, g.Locks().AwaitHolders(ctx, time.Second))
		require.NoError(t, lock(holder, WaitForLock, "c"))
		time.AfterFunc(time.Second/2, func() { g.Locks().Unlock(holder, 0) })
		require.True(t, g.Locks().AwaitHolders(ctx, time.Second))
		synctest.Wait()
		require.Empty(t, granted)
		require.Zero(t, g.leader.locks.Kept())

		resume()
		require.NoError(t, <-granted)
		require.NoError(t, <-granted)
		require.Equal(t, 2, g.leader.locks.Kept())
	})
}

// A request tells which of the keys that it peeks at could be locked, and locks none of them.
func TestLockPeeks(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	for _, key := range []string{"wanted", "free", "held", "changed", "gone"} {
		n.mustCommit(1, insert(key, "1"))
	}
	old := n.oracle.now()
	n.mustCommit(1, update("changed", "2"))
	n.mustCommit(1, remove("gone"))
	lock := func(keys, peek []byte) []Locked {
		got, _, err := n.g(1).Locks().Lock(ctx, &LockRequest{Txn: n.ids.Next(), Strength: Update, Wait: SkipLocked, Keys: keys, Peek: peek}, nil)
		require.NoError(t, err)
		return got
	}
	require.Equal(t, []Locked{Held}, lock(keysOf(old, "held"), nil))
	require.Equal(t, []Locked{Held, Free, Skipped, Changed, Gone}, lock(keysOf(old, "wanted"), keysOf(old, "free", "held", "changed", "gone")))
	require.Equal(t, []Locked{Skipped, Free}, lock(nil, keysOf(old, "wanted", "free")))
	require.Equal(t, 2, n.g(1).leader.locks.Held())
}
