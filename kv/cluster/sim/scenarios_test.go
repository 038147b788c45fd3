package sim

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// TestScenarios arranges, one after the other, the coincidences for which the rules of a cluster
// exist. The history is then checked like that of any world.
func TestScenarios(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		w.zombies = true
		w.startWithRows()
		for _, scenario := range []func(cast){
			cast.snapshotIsKept, cast.lockIsKept, cast.lateStage, cast.lateUnlock, cast.changedRead, cast.crossedValidators,
			cast.newLeaderInOtherGroup, cast.newLeaderInSameGroup, cast.death, cast.deathBehindStaleLeader,
		} {
			scenario(w.newCast())
		}
		w.settle()
		w.check()
	})
}

// startWithRows starts a cluster without faults, and writes rows in several groups.
func (w *world) startWithRows() {
	w.packs, w.collects = false, false
	w.startCluster(false)
	w.settle()
	for k := range byte(12) {
		w.withCoordinator(func(c *coordinator) error {
			r := &runner{ctx: c.ctx, x: c.db.Begin(txn.ReadCommitted), table: w.meta.table, t: w.begin()}
			f, err := writeRow(k)(r)
			w.end(r.t, f, 0)
			return err
		})
	}
}

// cast is the rows and nodes of a scenario. Its transaction locks one row and writes another.
type cast struct {
	*world
	// The rows locked and neighbour are in the group lockedIn. The row written is in a group that
	// has another leader.
	locked, neighbour, written byte
	lockedIn                   schema.GroupID
	// lockLeader and writeLeader lead these two groups. The transaction runs on a third node.
	lockLeader, writeLeader, home *node
}

func (w *world) newCast() cast {
	w.settle()
	rowsOf, leaderOf := map[schema.GroupID][]byte{}, map[schema.GroupID]*node{}
	for id := schema.GroupID(1); id <= w.groups; id++ {
		replicas, _ := w.members(id)
		leaderOf[id] = w.node(replicas[0].id)
		contents(w, replicas[0], id, func(k keys.Key, v []byte) {
			if x, _ := w.row(id, k, v); len(rowsOf[id]) == 0 || rowsOf[id][0] != x.row {
				rowsOf[id] = append(rowsOf[id], x.row)
			}
		})
	}
	for a := schema.GroupID(1); a <= w.groups; a++ {
		for b := schema.GroupID(1); b <= w.groups; b++ {
			for _, home := range w.nodes {
				if len(rowsOf[a]) > 1 && len(rowsOf[b]) > 0 && leaderOf[a] != leaderOf[b] && home != leaderOf[a] && home != leaderOf[b] {
					return cast{w, rowsOf[a][0], rowsOf[a][1], rowsOf[b][0], a, leaderOf[a], leaderOf[b], home}
				}
			}
		}
	}
	time.Sleep(time.Second) // the balancer has yet to spread the leaders
	return w.newCast()
}

// rival tries to change the locked row.
func (c cast) rival() fate {
	return c.transactAt(c.lockLeader, txn.ReadCommitted, true, writeRow(c.locked))
}

// lockAndWrite runs the transaction, and calls beforeCommit when it has locked and written.
func (c cast) lockAndWrite(written byte, beforeCommit func()) fate {
	return c.transactAt(c.home, txn.ReadCommitted, false, func(r *runner) (fate, error) {
		require.NoError(c.t, r.statement(c.locked, lock))
		require.NoError(c.t, r.statement(written, write))
		beforeCommit()
		return end(r.x.Commit(r.ctx))
	})
}

// A snapshot stays readable while other nodes move on (S7).
func (c cast) snapshotIsKept() {
	c.transactAt(c.home, txn.RepeatableRead, false, func(r *runner) (fate, error) {
		require.NoError(c.t, r.statement(c.written, readOne))
		require.Equal(c.t, committed, c.rival())
		time.Sleep(time.Second)
		require.NoError(c.t, r.statement(c.locked, readOne), "the snapshot was given up (S7)")
		return r.rollBack(nil)
	})
}

// A serializable transaction does not commit after a row that it has read was changed (S8).
func (c cast) changedRead() {
	f := c.transactAt(c.home, txn.Serializable, false, func(r *runner) (fate, error) {
		require.NoError(c.t, r.statement(c.locked, readOne))
		require.NoError(c.t, r.statement(c.written, write))
		require.Equal(c.t, committed, c.rival())
		return end(r.x.Commit(r.ctx))
	})
	require.Equal(c.t, refused, f, "committed after its read was changed (S8)")
}

// Two serializable transactions each read the row that the other writes, and commit at the same
// time. The one with the lower timestamp commits, and the other has to notice that (S8).
func (c cast) crossedValidators() {
	var written, done sync.WaitGroup
	var fates [2]fate
	written.Add(2)
	for i, rows := range [2][2]byte{{c.locked, c.written}, {c.written, c.locked}} {
		done.Go(func() {
			fates[i] = c.transactAt(c.home, txn.Serializable, false, func(r *runner) (fate, error) {
				err := errors.Join(r.statement(rows[0], readOne), r.statement(rows[1], write))
				written.Done()
				if err != nil {
					return r.rollBack(err)
				}
				written.Wait()
				f, err := end(r.x.Commit(r.ctx))
				if err != nil && !errors.Is(err, txn.ErrReadChanged) {
					c.t.Errorf("the validators have waited for each other: %v", err)
				}
				return f, err
			})
		})
	}
	done.Wait()
	require.ElementsMatch(c.t, []fate{committed, refused}, fates[:], "write skew (S8)")
}

// The sweeper leaves the locks of an open transaction alone, however long it takes.
func (c cast) lockIsKept() {
	c.lockAndWrite(c.written, func() { require.Equal(c.t, refused, c.rival(), "the lock was released (S6)") })
}

// rollBackScribble writes a row under a savepoint, stages that, and rolls it back.
func rollBackScribble(r *runner, k byte) error {
	mark := r.x.Savepoint()
	require.NoError(r.node.w.t, r.statement(k, scribble))
	r.x.Savepoint()
	return r.x.RollbackTo(mark)
}

// A delayed copy of a chunk that was rolled back must not replace the chunk's successor.
func (c cast) lateStage() {
	c.net.delayNext("group.stage")
	c.transactAt(c.home, txn.ReadCommitted, false, func(r *runner) (fate, error) {
		if err := rollBackScribble(r, c.written); err != nil {
			return r.rollBack(err)
		}
		require.NoError(c.t, r.statement(c.written, write))
		r.x.Savepoint()
		time.Sleep(2 * lateBy)
		return end(r.x.Commit(r.ctx))
	})
}

// A delayed Unlock must not release locks that the transaction has taken since and relies on.
func (c cast) lateUnlock() {
	c.net.delayNext("group.unlock")
	c.transactAt(c.home, txn.ReadCommitted, true, func(r *runner) (fate, error) {
		if err := rollBackScribble(r, c.neighbour); err != nil {
			return r.rollBack(err)
		}
		require.NoError(c.t, r.statement(c.locked, lock))
		require.NoError(c.t, r.statement(c.written, write))
		c.rival()
		return end(r.x.Commit(r.ctx))
	})
}

// loseLock moves the leader of the locked row to a node other than home, which could notice that
// by itself, and lets the rival change the row.
func (c cast) loseLock() {
	c.moveLockLeader()
	require.Equal(c.t, committed, c.rival())
}

func (c cast) moveLockLeader() {
	g := c.lockLeader.up().host.Group(c.lockedIn)
	for _, r := range g.Info().Replicas {
		if r.ID != g.Replica() && schema.ReplicaNode(r.ID) != c.home.id {
			require.NoError(c.t, g.Transfer(c.t.Context(), r.ID))
			break
		}
	}
}

func (c cast) newLeaderInOtherGroup() {
	require.Equal(c.t, refused, c.lockAndWrite(c.written, c.loseLock), "committed without its lock (S6)")
}

func (c cast) newLeaderInSameGroup() {
	require.Equal(c.t, refused, c.lockAndWrite(c.neighbour, c.loseLock), "committed without its lock (S6)")
}

// A coordinator is declared dead and loses its lock, but goes on.
func (c cast) death() {
	f := c.lockAndWrite(c.written, func() {
		c.declareDead(c.home)
		require.Equal(c.t, committed, c.rival())
	})
	require.NotEqual(c.t, committed, f, "a dead coordinator has committed (S6)")
	time.Sleep(zombieFor + 200*time.Millisecond) // until the node has a new coordinator
}

// The same happens while the leader that decides the commit hears nothing from etcd.
func (c cast) deathBehindStaleLeader() {
	c.net.stall(c.writeLeader.id, time.Second)
	c.death()
}
