package sim

import (
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/cluster/move"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

func (w *world) atStage(s move.Stage) {
	if hook := w.stageHook.Load(); hook != nil {
		(*hook)(s)
	}
}

// onceAt calls f when the next move reaches a stage.
func (w *world) onceAt(stage move.Stage, f func()) {
	w.stageHook.Store(new(func(s move.Stage) {
		if s == stage && w.stageHook.Swap(nil) != nil {
			f()
		}
	}))
}

// leaderOf returns a node that believes that it leads a group, or else any node.
func (w *world) leaderOf(id schema.GroupID) *node {
	for _, n := range w.nodes {
		if b := n.up(); b != nil && b.leads(id) != nil {
			return n
		}
	}
	return w.nodes[0]
}

func (w *world) manager() *node { return w.leaderOf(schema.SystemGroup) }

// units returns the units of the table as the manager knows them.
func (w *world) units() []cluster.Unit {
	if b := w.manager().up(); b != nil {
		return b.roles.cluster.View().Units(w.meta.table.Storage())
	}
	return nil
}

// move has the manager move a unit.
func (w *world) move(u cluster.Unit, to schema.GroupID) error {
	c, _ := w.manager().enterCoordinator()
	if c == nil {
		return errors.New("the manager has no coordinator")
	}
	defer c.users.Done()
	err := c.mover.MoveSmall(c.ctx, u, to, cluster.MoveRequested)
	if err == nil {
		w.count(&w.ShardMoves)
	} else {
		w.count(&w.FailedMoves)
	}
	return err
}

// leaveManager moves the table to a group that the manager does not lead, so that its leader needs the network for timestamps.
func (w *world) leaveManager() {
	for id := schema.GroupID(1); id <= w.groups; id++ {
		if replicas, _ := w.members(id); replicas[0].id != w.manager().id {
			for _, u := range w.units() {
				if u.Group != id { // after a change of the manager, the table may be there already
					require.NoError(w.t, w.move(u, id))
				}
			}
			return
		}
	}
	w.t.Fatal("the manager leads all groups")
}

// moveShards moves random units, one or two at a time, until stop is closed. It lingers between the steps, so that writes
// and faults fall there.
func (w *world) moveShards(rng *rand.Rand, stop <-chan struct{}) {
	w.stageHook.Store(new(func(move.Stage) {
		if w.net.pick(8) == 0 {
			time.Sleep(time.Duration(w.net.pick(300)) * time.Millisecond)
		}
	}))
	for {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(rng.IntN(300)) * time.Millisecond):
		}
		var moves sync.WaitGroup
		for units, n := w.units(), 1+rng.IntN(2); len(units) > 0 && n > 0; n-- {
			u := units[rng.IntN(len(units))]
			to := (u.Group+schema.GroupID(rng.IntN(int(w.groups)-1)))%w.groups + 1
			moves.Go(func() { _ = w.move(u, to) }) // the checks judge what it has done
		}
		moves.Wait()
	}
}

// writeAll appends to every row, and tries until that is acknowledged.
func (w *world) writeAll() {
	w.withCoordinator(func(c *coordinator) error {
		t := w.begin()
		f, err := c.appendToAll(w.meta.table, t)
		w.end(t, f, 0)
		return err
	})
}

// TestInterruptedMoves crashes the source's leader, the target's leader and the manager after each
// step of a move. Each move must end by itself, and leave all rows writable (S11).
func TestInterruptedMoves(t *testing.T) {
	gotest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		w.startWithRows()
		for stage := range move.Stages {
			for role := range 3 {
				w.settle()
				u := w.units()[0]
				to := u.Group%w.groups + 1
				var victim *node
				w.onceAt(stage, func() {
					victim = w.leaderOf([]schema.GroupID{u.Group, to, schema.SystemGroup}[role])
					w.crash(victim)
				})
				for attempt := 0; victim == nil; attempt++ { // the last crash may still be moving leaders
					err := w.move(u, to)
					require.Less(t, attempt, 20, "stage %d is not reached: %v", stage, err)
					time.Sleep(300 * time.Millisecond)
				}
				w.restart(victim)
				w.writeAll()
				require.True(t, stage < move.Switched || w.units()[0].Group == to, "a switch was undone (S11)")
			}
		}
		w.settle()
		w.check()
	})
}

// TestMoveScenarios arranges the coincidences for which the rules of a move exist.
func TestMoveScenarios(t *testing.T) {
	gotest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		w.zombies = true
		w.startWithRows()
		w.writeAll()
		for _, scenario := range []func(moveCast){
			moveCast.writesDuringCopy, moveCast.oldReader, moveCast.oldWriter, moveCast.lockedRow,
			moveCast.fencedBeforeSwitch, moveCast.fencedAfterSwitch, moveCast.announcement, moveCast.strayRow,
		} {
			scenario(w.newMoveCast())
		}
		w.settle()
		w.check()
	})
}

// moveCast is a table that is all in group 1, and a unit from its middle that is to move to group 2.
// Transactions run on home, which is neither the manager nor the leader of group 1.
type moveCast struct {
	*world
	unit cluster.Unit
	home *node
}

func (w *world) newMoveCast() moveCast {
	time.Sleep(zombieFor + time.Second) // until every node has a living coordinator
	w.settle()
	for _, u := range w.units() {
		if u.Group != 1 {
			require.NoError(w.t, w.move(u, 1))
		}
	}
	w.settle()
	c := moveCast{world: w, unit: w.units()[3]}
	for _, n := range w.nodes {
		if n != w.manager() && n != w.leaderOf(1) {
			c.home = n
		}
	}
	return c
}

// tryAll runs an action on every row, and commits.
func (c moveCast) tryAll(a action, beforeCommit func()) fate {
	return c.transactAt(c.home, txn.ReadCommitted, false, func(r *runner) (fate, error) {
		for k := range byte(rows) {
			if err := r.statement(k, a); err != nil {
				return r.rollBack(err)
			}
		}
		beforeCommit()
		return end(r.x.Commit(r.ctx))
	})
}

// Writes that follow the first copy arrive in the target (S2).
func (c moveCast) writesDuringCopy() {
	c.onceAt(move.Copied, c.writeAll)
	require.NoError(c.t, c.move(c.unit, 2))
}

// A move is undone if its copy has another number of rows than the source (V9).
func (c moveCast) strayRow() {
	c.onceAt(move.Exporting, func() {
		data := c.leaderOf(2).up().data
		b := data.NewBatch()
		key := keys.AppendVersion(append(keys.AppendRowPrefix(nil, 2, c.unit.Shards[0]), "stray"...), 1)
		require.NoError(c.t, errors.Join(b.Set(key, []byte{0, 0}, nil), data.Apply(b), b.Close()))
	})
	require.ErrorContains(c.t, c.move(c.unit, 2), "differs from its source")
	c.writeAll()
}

// A statement from before the switch reads each row once, and so do later ones meanwhile (S1, S7).
func (c moveCast) oldReader() {
	c.transactAt(c.home, txn.ReadCommitted, false, func(r *runner) (fate, error) {
		require.NoError(c.t, r.x.Statement(r.ctx))
		require.NoError(c.t, c.move(c.unit, 2))
		c.writeAll()
		c.all()
		time.Sleep(time.Second)
		require.NoError(c.t, r.execute(0, readAll))
		return r.rollBack(nil)
	})
}

// A statement that has found its row before the switch restarts, and its transaction commits.
func (c moveCast) oldWriter() {
	f := c.transactAt(c.home, txn.RepeatableRead, true, func(r *runner) (fate, error) {
		require.NoError(c.t, r.x.Statement(r.ctx))
		whole := c.home.up().roles.cluster.View().MergeUnits(c.units())[0]
		require.NoError(c.t, c.move(whole, 2))
		require.Error(c.t, r.execute(0, write))
		require.True(c.t, r.x.Outdated())
		require.NoError(c.t, r.x.Restart())
		return writeRow(0)(r)
	})
	require.Equal(c.t, committed, f)
}

// Row locks stay behind in a move, so it gives way to a transaction that has some (S6).
func (c moveCast) lockedRow() {
	c.tryAll(lock, func() { require.ErrorIs(c.t, c.move(c.unit, 2), cluster.ErrCannotMove) })
}

// fenceMover takes the table's lock away from the move. Neither group may take a write then.
func (c moveCast) fenceMover() {
	c.declareDead(c.manager())
	require.Equal(c.t, refused, c.tryAll(write, func() {}), "a write between closing and activation (S11)")
}

func (c moveCast) fencedBeforeSwitch() {
	c.onceAt(move.Installed, c.fenceMover)
	require.ErrorIs(c.t, c.move(c.unit, 2), cluster.ErrCallerDead, "switched without the table's lock (S6)")
}

func (c moveCast) fencedAfterSwitch() {
	c.onceAt(move.Switched, c.fenceMover)
	require.NoError(c.t, c.move(c.unit, 2))
}

// Timestamps come with the revision of the switch before the target takes writes (I11).
func (c moveCast) announcement() {
	c.onceAt(move.Announced, func() {
		_, rev, err := c.home.up().roles.oracle.Now(c.t.Context(), 1)
		require.NoError(c.t, err)
		require.GreaterOrEqual(c.t, rev, c.manager().up().roles.cluster.View().PlacementRev())
	})
	require.NoError(c.t, c.move(c.unit, 2))
}

// TestMoveSealed moves rows that only a segment has, there and back. Each group seals them again.
func TestMoveSealed(t *testing.T) {
	gotest.Slow(t)
	for _, keyed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			defer w.stop()
			w.packs, w.collects = true, true
			w.startCluster(keyed)
			w.settle()
			w.fill()
			first := w.units()[0].Group
			for _, to := range []schema.GroupID{first%w.groups + 1, first, first%w.groups + 1} {
				time.Sleep(3 * time.Second)
				w.settle()
				u := w.units()[0]
				require.True(t, w.sealed(w.leaderOf(u.Group)))
				require.NoError(t, w.move(u, to))
				w.all()
			}
		})
	}
}
