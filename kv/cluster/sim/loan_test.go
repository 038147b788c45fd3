package sim

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// lend has another node run a statement, and call after when that has succeeded. after can make it fail with Outdate.
func (r *runner) lend(k byte, a action, after func(*runner)) error {
	w, own := r.node.w, &transaction{n: r.t.n, reads: map[key]read{}, locks: map[key]schema.Timestamp{}}
	job := txn.Job{Txn: r.x, MayWrite: a != readOne && a != readAll}
	if b := r.node.up(); b != nil {
		if groups := b.roles.cluster.View().AllGroups(r.table.Storage()); len(groups) > 0 {
			job.Group = groups[int(k)%len(groups)]
		}
	}
	job.Data = w.addWork(func(ctx context.Context, b *boot, db *txn.DB, g *txn.Guest) error {
		x := g.Begin(txn.ReadCommitted)
		x.Locking = txn.Locking{Early: true, Timeout: 500 * time.Millisecond, Advisory: g.Advisory(0), Reliance: db.NewReliance()}
		defer x.Advisory.Close()
		defer x.Reliance.Close()
		borrower := &runner{ctx: ctx, x: x, node: w.node(b.id), table: r.table, t: own}
		if borrower.statement(k, a) != nil {
			return nil
		}
		if after(borrower); ctx.Err() != nil || x.Outdated() {
			return nil
		}
		g.SetReply([]byte("done"))
		if g.LeaveToOrigin(ctx, x, x.Reliance) != nil || x.Reliance.Confirm() != nil {
			g.SetReply(nil)
		} else {
			g.KeepLoan()
		}
		return nil
	})
	if _, err := r.db.Forward(r.ctx, &job); err != nil {
		return err
	}
	if r.t.at == 0 {
		r.t.at = own.at
	}
	maps.Copy(r.t.reads, own.reads)
	maps.Copy(r.t.locks, own.locks)
	r.t.writes = append(r.t.writes, own.writes...)
	w.count(&w.Lent)
	return nil
}

// TestLoanScenarios arranges the coincidences in which a lent transaction could lose a lock, a write or its snapshot.
func TestLoanScenarios(t *testing.T) {
	gotest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		w.inOneGroup, w.lendsWrites, w.recordAge = true, true, time.Minute
		w.startWithRows()
		for _, scenario := range []func(home){
			home.writesTravel, home.lockOfEarlierTerm, home.deposedBorrower, home.lateLoan, home.lateReader,
			home.handedOverWhileWaiting, home.tableLockedMeanwhile, home.tableWanted, home.borrowedAdvisoryLock,
		} {
			scenario(w.newHome())
		}
		w.settle()
		w.check()
	})
}

// inBlock runs statements through the follower, and commits unless they fail.
func (h home) inBlock(statements func(*runner) error) fate {
	return h.transactAt(h.follower, txn.ReadCommitted, true, func(r *runner) (fate, error) {
		if err := statements(r); err != nil {
			return r.rollBack(err)
		}
		return end(r.x.Commit(r.ctx))
	})
}

func (r *runner) mustLend(k byte, a action) {
	require.NoError(r.node.w.t, r.lend(k, a, func(*runner) {}))
}

// isFree reports whether another transaction can write a row at once.
func (h home) isFree(k byte) bool {
	return h.transactAt(h.heir, txn.ReadCommitted, true, func(r *runner) (fate, error) {
		r.x.Timeout = 20 * time.Millisecond
		return writeRow(k)(r)
	}) == committed
}

// Both nodes see the writes of the other, and a savepoint undoes a borrower's writes and locks.
func (h home) writesTravel() {
	require.Equal(h.t, committed, h.inBlock(func(r *runner) error {
		require.NoError(h.t, r.statement(1, write))
		r.mustLend(2, write)
		require.False(h.t, h.isFree(2))
		before := maps.Clone(r.t.reads)
		for _, k := range []byte{1, 2} {
			r.mustLend(k, readOne)
			lent := r.t.reads[key{row: k}].value
			require.NoError(h.t, r.statement(k, readOne))
			require.Equal(h.t, r.t.reads[key{row: k}].value, lent)
			require.Len(h.t, lent, len(before[key{row: k}].value)+4)
		}
		r.t.reads = before // the history knows no reads of a transaction's own writes
		mark := r.x.Savepoint()
		r.mustLend(3, scribble)
		require.NoError(h.t, r.x.RollbackTo(mark))
		require.True(h.t, h.isFree(3))
		require.False(h.t, h.isFree(2))
		return nil
	}))
}

// A transaction does not commit after the term of a lock that its borrower has taken (S6).
func (h home) lockOfEarlierTerm() {
	require.Equal(h.t, refused, h.inBlock(func(r *runner) error {
		r.mustLend(1, lock)
		require.NoError(h.t, h.group.Transfer(r.ctx, h.heirID))
		h.writeByKey(h.heir)
		return r.statement(2, write)
	}))
}

// The statement of a deposed borrower does not count, and the origin can run it again.
func (h home) deposedBorrower() {
	for tries, done := 0, 0; done < 2; tries++ {
		require.Less(h.t, tries, 20, "the old leader always notices too soon")
		h = h.newHome()
		g, heir := []*replica.Group{h.group, h.system}[done], []uint64{h.heirID, h.systemHeir}[done]
		require.Equal(h.t, committed, h.inBlock(func(r *runner) error {
			isArranged := false
			h.jobHook.Store(new(func() { isArranged = h.tryDepose(g, heir) }))
			err := r.lend(1, write, func(*runner) {})
			if h.jobHook.Store(nil); !isArranged {
				return nil
			}
			done++
			require.ErrorIs(h.t, err, txn.ErrNotForwarded)
			return r.statement(1, write)
		}))
		time.Sleep(time.Duration(tries) * 70 * time.Millisecond) // out of step with Raft's checks
	}
}

// A borrower whose request arrives after the origin has given up releases no lock of a transaction that commits.
func (h home) lateLoan() {
	nothing := func(*runner) {}
	require.Equal(h.t, committed, h.inBlock(func(r *runner) error {
		h.net.delayNext(forwardMethod)
		late := r.x.ID()
		require.ErrorIs(h.t, r.lend(1, write, nothing), txn.ErrNotForwarded)
		require.NotEqual(h.t, late, r.x.ID())
		time.Sleep(2 * lateBy)
		return r.statement(2, write)
	}))
	require.Equal(h.t, refused, h.inBlock(func(r *runner) error {
		r.mustLend(3, lock)
		h.net.delayNext(forwardMethod)
		require.ErrorIs(h.t, r.lend(4, write, nothing), txn.ErrLost)
		time.Sleep(2 * lateBy)
		return nil
	}))
	time.Sleep(10 * time.Second) // until the leader has found the locks of the old name
	require.True(h.t, h.isFree(1))
}

// A lost query does not end its transaction, even if it arrives late and nothing.
func (h home) lateReader() {
	require.Equal(h.t, committed, h.inBlock(func(r *runner) error {
		r.mustLend(1, lock)
		h.net.delayNext(forwardMethod)
		require.ErrorIs(h.t, r.lend(2, readOne, func(b *runner) { b.x.Outdate() }), txn.ErrNotForwarded)
		r.mustLend(2, lock)
		time.Sleep(2 * lateBy)
		require.False(h.t, h.isFree(2))
		return nil
	}))
}

// A borrower that loses the lead gives the transaction back, which then goes on.
func (h home) handedOverWhileWaiting() {
	require.Equal(h.t, committed, h.inBlock(func(r *runner) error {
		_, err := r.x.Advisory.Lock(r.ctx, r.x, txn.AdvisoryKey{N: 8}, false, replica.WaitForLock, 0)
		require.NoError(h.t, err)
		require.ErrorIs(h.t, r.lend(1, write, func(b *runner) {
			require.NoError(h.t, h.group.Transfer(b.ctx, h.heirID))
			sleep(b.ctx, time.Second) // the origin does not notice if the balancer hands the group back at once
			b.x.Outdate()
		}), txn.ErrNotForwarded)
		require.NoError(h.t, r.statement(1, write))
		return nil
	}))
}

// A statement does not count if somebody has locked its table after the borrower and before the origin.
func (h home) tableLockedMeanwhile() {
	require.Equal(h.t, committed, h.inBlock(func(r *runner) error {
		h.net.beforeReply.Store(new(func() {
			h.transactAt(h.heir, txn.ReadCommitted, true, func(other *runner) (fate, error) {
				require.NoError(h.t, other.x.LockTable(other.ctx, other.table.Storage(), tablelock.Share, true))
				return other.rollBack(nil)
			})
			time.Sleep(200 * time.Millisecond) // until the origin has heard of the release
		}))
		require.ErrorIs(h.t, r.lend(1, write, func(*runner) {}), txn.ErrNotForwarded)
		require.True(h.t, h.isFree(1))
		return nil
	}))
}

// DDL waits for the lock that the origin has taken over. The next statement does not wait for that DDL.
func (h home) tableWanted() {
	locked := make(chan error, 1)
	require.Equal(h.t, committed, h.inBlock(func(r *runner) error {
		r.mustLend(1, write)
		go h.transactAt(h.heir, txn.ReadCommitted, true, func(other *runner) (fate, error) {
			locked <- other.x.LockTable(other.ctx, other.table.Storage(), tablelock.AccessExclusive, true)
			return other.rollBack(nil)
		})
		time.Sleep(200 * time.Millisecond)
		require.NoError(h.t, r.lend(2, write, func(b *runner) {
			require.NoError(h.t, b.x.LockTable(b.ctx, b.table.Storage(), tablelock.RowExclusive, true))
		}))
		require.Empty(h.t, locked)
		return nil
	}))
	require.NoError(h.t, <-locked)
}

// An advisory lock that a borrower takes lasts until its transaction ends, and that does not commit without it.
func (h home) borrowedAdvisoryLock() {
	take := func(r *runner) bool {
		ok, err := r.x.Advisory.Lock(r.ctx, r.x, txn.AdvisoryKey{N: 7}, false, replica.SkipLocked, 0)
		require.NoError(h.t, err)
		return ok
	}
	isFree := func() (ok bool) {
		h.transactAt(h.heir, txn.ReadCommitted, true, func(r *runner) (fate, error) {
			ok = take(r)
			return r.rollBack(nil)
		})
		return ok
	}
	for _, want := range []fate{committed, refused} {
		require.Equal(h.t, want, h.inBlock(func(r *runner) error {
			require.NoError(h.t, r.lend(1, write, func(b *runner) { require.True(h.t, take(b)) }))
			require.False(h.t, isFree())
			if want == refused {
				require.NoError(h.t, h.system.Transfer(r.ctx, h.systemHeir))
			}
			return nil
		}))
		require.True(h.t, isFree())
	}
}
