package txn

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
)

// lockAdvisory returns a session that holds an advisory lock.
func (e *env) lockAdvisory(lost func()) *Advisory {
	a := e.db.Advisory(1, lost)
	e.t.Cleanup(a.Close)
	got, err := a.Lock(bg, nil, AdvisoryKey{N: 7}, false, replica.WaitForLock, 0)
	require.NoError(e.t, err)
	require.True(e.t, got)
	return a
}

// A session that has lost an advisory lock, and has not been told yet, may still read. It commits
// neither rows nor DDL.
func TestCommitAfterLostAdvisoryLock(t *testing.T) {
	e := newEnv(t, nil)
	tbl, a := e.table(nil), e.lockAdvisory(func() {})
	commit := func(rows, ddl bool) (published bool, err error) {
		tx := e.begin(ReadCommitted)
		tx.Advisory = a
		if rows {
			e.must(tx.Insert(bg, tbl, batchOf([]row{{1, 1, "a", 1}})))
		}
		if !ddl {
			return false, tx.Commit(bg)
		}
		err = tx.CommitWith(bg, func(context.Context, With) error {
			published = true
			return nil
		})
		return published, err
	}
	published, err := commit(false, true)
	require.NoError(t, err)
	require.True(t, published)

	a.term.Add(1) // the lock was granted in another term than the leader's
	_, err = commit(false, false)
	require.NoError(t, err)
	for _, c := range []struct{ rows, ddl bool }{{true, false}, {true, true}, {false, true}} {
		published, err := commit(c.rows, c.ddl)
		require.ErrorIs(t, err, ErrLost, "%+v", c)
		require.False(t, published, "%+v", c)
	}
	require.Empty(t, e.all(tbl))
}

// One failed heartbeat leaves the advisory locks alone. After a long silence the majority may have
// a new manager, so their sessions end.
func TestNoContactEndsAdvisoryLocks(t *testing.T) {
	e := newEnv(t, nil)
	e.db.peers.stop() // the test sends the heartbeats
	e.db.peers.loops.Wait()
	lost := 0
	e.lockAdvisory(func() { lost++ })
	e.db.peers.shared.Store(true)
	failAfter := func(silence time.Duration) {
		e.db.peers.answered.Store(new(time.Now().Add(-silence)))
		require.Error(t, e.db.beat(bg, func(context.Context, manager.Horizon) (manager.Beat, error) {
			return manager.Beat{}, errors.New("no answer")
		}))
	}
	failAfter(-time.Hour)
	require.Zero(t, lost)
	failAfter(connectedFor)
	require.Equal(t, 1, lost)
}

// Another coordinator has stored a change of the catalog, and has not committed its rows yet. A later
// runStatement of a REPEATABLE READ transaction sees that catalog, so it must finish the decision.
// Otherwise the catalog could not tell it that the rows are newer than its snapshot.
func TestRepeatableReadFinishesDecisions(t *testing.T) {
	e := newEnv(t, nil)
	tbl := e.table(nil)
	reader, writer := e.begin(RepeatableRead), e.begin(ReadCommitted)
	e.must(writer.Insert(bg, tbl, batchOf([]row{{1, 1, "a", 1}})))
	require.ErrorIs(t, writer.CommitWith(bg, func(ctx context.Context, with With) error {
		_, err := e.catalog.Begin().Commit(ctx, catalog.Rows(with))
		e.must(err)
		return etcd.ErrClosed
	}), ErrUnknown)
	v, err := e.registry.WaitRev(bg, e.catalog.View().Rev())
	e.must(err)
	require.Len(t, v.Decisions(), 1)

	e.db.peers.shared.Store(true)
	e.must(reader.Statement(bg))
	require.Empty(t, e.registry.View().Decisions())
	e.must(reader.Rollback(bg))
}
