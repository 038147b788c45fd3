package txn

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
)

// Rows of several groups commit with the change of the metadata or not at all: after a
// refused change there are none, and when only the change was stored before the node
// went down, FinishDecisions brings them. It may run again.
func TestCommitWith(t *testing.T) {
	e := newEnv(t, nil)
	tbl := e.table(nil)
	day := int64(86400e6)
	write := func() *Txn {
		tx := e.begin(ReadCommitted)
		for i := range 5 {
			require.NoError(t, tx.Insert(bg, tbl, batchOf([]row{{int64(i) * day, int64(i), "a", 1}})))
		}
		return tx
	}
	refused := errors.New("refused")
	require.ErrorIs(t, write().CommitWith(bg, func(context.Context, With) error { return refused }), refused)
	require.Empty(t, e.all(tbl))
	require.ErrorIs(t, e.begin(ReadCommitted).CommitWith(bg, func(context.Context, With) error { return etcd.ErrClosed }), ErrUnknown)

	tx, change := write(), e.catalog.Begin()
	err := tx.CommitWith(bg, func(ctx context.Context, with With) error {
		_, err := change.Commit(ctx, catalog.Rows(with))
		require.NoError(t, err)
		return etcd.ErrClosed
	})
	require.ErrorIs(t, err, ErrUnknown)
	stored, err := e.registry.WaitRev(bg, e.catalog.View().Rev())
	require.NoError(t, err)
	require.Len(t, stored.Decisions(), 1)
	decision := stored.Decisions()[0]
	require.NoError(t, e.db.FinishDecisions(bg))
	require.Len(t, e.all(tbl), 5)
	require.NoError(t, e.db.finish(bg, decision)) // as a second node might
	require.Len(t, e.all(tbl), 5)
	require.Error(t, e.db.finish(bg, live.Decision{Key: decision.Key, Text: decision.Text[:32] + " 99"}))
	require.NoError(t, e.db.finish(bg, live.Decision{}))
}

// New statements begin as soon as it is decided whether a change of the metadata and its rows
// are committed, while the commit still waits for its groups to carry that out.
func TestCommitWithLetsOthersBegin(t *testing.T) { simulate(t, testCommitWithLetsOthersBegin) }

func testCommitWithLetsOthersBegin(t *testing.T) {
	e := newEnv(t, nil)
	tx, tbl := e.begin(ReadCommitted), e.table(nil)
	require.NoError(t, tx.Insert(bg, tbl, batchOf([]row{{1, 1, "a", 1}})))
	e.db.resolver.mu.Lock() // keeps all from handing their decisions over
	free := sync.OnceFunc(e.db.resolver.mu.Unlock)
	defer free()
	published, ended, begun := make(chan struct{}), make(chan error, 1), make(chan error, 1)
	go func() {
		ended <- tx.CommitWith(bg, func(context.Context, With) error {
			close(published)
			return nil
		})
	}()
	<-published
	other := e.db.Begin(ReadCommitted)
	go func() { begun <- other.Statement(bg) }()
	select {
	case err := <-begun:
		require.NoError(t, err)
	case <-time.After(5 * time.Second):
		t.Error("a statement waits for the commit")
		free()
		<-begun
	}
	free()
	require.NoError(t, <-ended)
	require.NoError(t, other.Rollback(bg))
}
