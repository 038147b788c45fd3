package catalog

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// beginCreating returns a transaction that has created a table.
func beginCreating(t *testing.T, c *Catalog, name string) *Tx {
	t.Helper()
	tx, table := c.Begin(), newTable(name)
	table.ID = schema.TableID(schema.NewID)
	_, err := tx.Apply(t.Context(), &schema.Change{At: schema.ByVersions, Tables: []*schema.Table{&table}})
	require.NoError(t, err)
	return tx
}

// The commits that arrive during a slow etcd transaction share the next one, also if its answer is lost.
// Of those with the same name, one succeeds.
func TestCommitsShareTransactions(t *testing.T) {
	const clients, names = 60, 50
	s := openStore(t, t.TempDir())
	defer func() { require.NoError(t, s.Close()) }()
	c := newCatalog(t, s)
	var txs []*Tx
	for i := range clients {
		txs = append(txs, beginCreating(t, c, fmt.Sprint("t", i%names)))
	}
	var started, stored, failed atomic.Int32
	c.txn = func(ctx context.Context, txn etcd.Txn) (etcd.TxnResult, error) {
		isQueued := func() bool {
			c.commits.mu.Lock()
			defer c.commits.mu.Unlock()
			return len(c.commits.waiting) == clients-1
		}
		for started.Store(1); stored.Load() == 0 && !isQueued(); {
			time.Sleep(time.Millisecond)
		}
		res, err := s.Txn(ctx, txn)
		if stored.Add(1) == 2 {
			return etcd.TxnResult{}, etcd.ErrUncertain
		}
		return res, err
	}
	var all sync.WaitGroup
	for _, tx := range txs {
		all.Go(func() {
			if _, err := tx.Commit(t.Context(), Rows{}); err != nil {
				failed.Add(1)
			}
		})
		require.Eventually(t, func() bool { return started.Load() == 1 }, time.Minute, time.Microsecond)
	}
	all.Wait()
	require.EqualValues(t, 2, stored.Load())
	require.EqualValues(t, clients-names, failed.Load())
	require.Len(t, c.View().Tables(), names)
}

// A node whose transactions are so slow that another node always gets in between still commits, because
// the other one waits for its ticket. A ticket that its node has abandoned only delays both.
func TestSlowNodeGetsItsTurn(t *testing.T) {
	s := openStore(t, t.TempDir())
	defer func() { require.NoError(t, s.Close()) }()
	slow, fast := newCatalog(t, s), newCatalog(t, s)
	var rivals sync.WaitGroup
	var created atomic.Int32
	attempts := 0
	slow.txn = func(ctx context.Context, txn etcd.Txn) (etcd.TxnResult, error) {
		attempts++
		require.Less(t, attempts, 10, "the slow node starves")
		before, rival := created.Load(), beginCreating(t, fast, fmt.Sprint("fast", attempts))
		rivals.Go(func() {
			if _, err := rival.Commit(ctx, Rows{}); err == nil {
				created.Add(1)
			}
		})
		require.Eventually(t, func() bool {
			tickets, _, _ := s.List(ctx, fast.commits.ticketsKey)
			isWaiting := slices.ContainsFunc(tickets, func(kv etcd.KV) bool { return kv.Key == fast.commits.ticketsKey+fast.commits.name })
			return created.Load() > before || isWaiting
		}, time.Minute, time.Millisecond)
		return s.Txn(ctx, txn)
	}
	_, err := beginCreating(t, slow, "slow").Commit(t.Context(), Rows{})
	require.NoError(t, err)
	rivals.Wait()
	require.Len(t, fast.View().Tables(), attempts+1)

	_, err = s.Txn(t.Context(), etcd.Txn{Then: []etcd.Op{etcd.Put(fast.commits.ticketsKey+"abandoned", nil)}})
	require.NoError(t, err)
	_, err = fast.CreateTable(t.Context(), newTable("last"))
	require.NoError(t, err)
	isLeft, err := s.Any(t.Context(), ticketPrefix)
	require.NoError(t, err)
	require.False(t, isLeft)
}

// A commit that has sent nothing says so, because its node would otherwise have to end all sessions.
func TestUnavailableBeforeSending(t *testing.T) {
	s := openStore(t, t.TempDir())
	defer func() { require.NoError(t, s.Close()) }()
	c := newCatalog(t, s)
	c.txn = func(context.Context, etcd.Txn) (etcd.TxnResult, error) { return etcd.TxnResult{}, etcd.ErrUnavailable }
	_, err := c.CreateTable(t.Context(), newTable("a"))
	require.ErrorIs(t, err, etcd.ErrNotWritten)
}
