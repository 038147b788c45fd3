package sim

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the queries that read from followers, and the scenarios for their rules.

// browse returns a transaction that only reads, from the followers on its node where it can.
func browse(rng *rand.Rand) func(*runner) (fate, error) {
	return func(r *runner) (fate, error) {
		r.follows = true
		for _, k := range rng.Perm(2 * hotRows)[:1+rng.IntN(3)] {
			if err := r.statement(byte(k), []action{readOne, readAll}[rng.IntN(2)]); err != nil {
				return r.rollBack(err)
			}
			sleep(r.ctx, time.Duration(rng.IntN(100))*time.Millisecond)
		}
		return end(r.x.Commit(r.ctx))
	}
}

// query reads row 1 through a node, and reports whether the node's follower of the group has served it.
func (c troupe) query(n *node, a action) (isServed bool) {
	c.transactAt(n, txn.ReadCommitted, false, func(r *runner) (fate, error) {
		r.follows = true
		if err := r.statement(1, a); err != nil {
			return r.rollBack(err)
		}
		isServed = n.up().host.Group(c.group.ID()).IsComplete(r.x.Snapshot.ReadTS(), 0)
		return end(r.x.Commit(r.ctx))
	})
	return isServed
}

// awaitServing returns a troupe whose follower serves queries.
func (w *world) awaitServing(newTroupe func() troupe) troupe {
	for range 50 {
		if c := newTroupe(); c.query(c.follower, readOne) && c.isUndisturbed() {
			return c
		}
		time.Sleep(100 * time.Millisecond)
	}
	w.t.Fatal("followers never serve a query")
	return troupe{}
}

// withholdFrom lets change see each Raft message of a group to a node, until the result is called.
func (w *world) withholdFrom(n *node, group schema.GroupID, change func(*replica.Message) (isLost bool)) (stop func()) {
	w.net.drops.Store(new(func(id schema.GroupID, m *replica.Message) bool {
		return id == group && schema.ReplicaNode(m.GetTo()) == n.id && change(m)
	}))
	return func() { w.net.drops.Store(nil) }
}

func isAppend(m *replica.Message) bool { return m.GetType().String() == "MsgApp" }

// TestFollowerScenarios arranges the coincidences in which a follower lacks what a query must see. The history is then
// checked like that of any world.
func TestFollowerScenarios(t *testing.T) {
	gotest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		w.inOneGroup, w.recordAge = true, time.Minute
		w.startWithRows()
		atHome := func() troupe { return w.newHome().troupe }
		both := []func(troupe){troupe.followerSeesLastCommit, troupe.followerSeesPreparedCommit, troupe.followerIsBehind, troupe.followerIsCutOff}
		// The manager's marks come with the timestamps, and any other leader has to be asked.
		for _, scenario := range both {
			scenario(w.awaitServing(atHome))
		}
		w.markOfDeposedLeader(atHome)
		w.settle()
		w.leaveManager()
		for _, scenario := range append(both, troupe.shardComesToFollower) {
			scenario(w.awaitServing(w.newTroupe))
		}
		w.settle()
		w.check()
		w.awaitServing(w.newTroupeBesideManager).followerDropsTable() // last, because the checks need the table
	})
}

// A follower serves a query at once after a commit, although no later message has told it of that commit (S1).
func (c troupe) followerSeesLastCommit() {
	for _, a := range []action{readOne, readAll, readOne} {
		c.autocommit(c.leader, write, 1)
		began := time.Now()
		if isServed := c.query(c.follower, a); c.isUndisturbed() {
			require.True(c.t, isServed)
			require.Less(c.t, time.Since(began), 10*time.Millisecond, "it has waited for a heartbeat")
		}
	}
}

// It also sees a two-phase commit that its group has not resolved yet (S1).
func (c troupe) followerSeesPreparedCommit() {
	c.net.delayNext("group.resolve")
	defer c.net.delayNext("")
	c.transactAt(c.heir, txn.Serializable, false, func(r *runner) (fate, error) {
		if err := r.statement(2, readOne); err != nil { // it has to be validated, so the commit takes two phases
			return r.rollBack(err)
		}
		return writeRow(1)(r)
	})
	c.query(c.follower, readOne)
}

// A follower that lacks a commit leaves the query to its leader (S1).
func (c troupe) followerIsBehind() {
	defer c.withholdFrom(c.follower, c.group.ID(), isAppend)()
	if c.autocommit(c.leader, write, 1).err == nil {
		require.False(c.t, c.query(c.follower, readOne))
		require.False(c.t, c.query(c.follower, readAll))
	}
}

// A follower that has served queries serves none once it is cut off (S1).
func (c troupe) followerIsCutOff() {
	c.net.cut(c.follower.id, true, true)
	defer c.net.heal()
	c.autocommit(c.leader, write, 1)
	require.False(c.t, c.query(c.follower, readOne))
}

// While a follower's request is on its way to the manager, the follower helps another leader to commit. The manager
// does not know, so its mark lacks a commit below the query's timestamp (S1).
func (w *world) markOfDeposedLeader(atHome func() troupe) {
	for range 20 {
		c := w.awaitServing(atHome)
		w.net.delayTimestamp(c.follower.id)
		answered := make(chan bool)
		go func() { answered <- c.query(c.follower, readOne) }()
		time.Sleep(time.Millisecond)
		w.deposeSilently(c.group, c.heirID)
		// The follower must not apply the commit by itself.
		known := c.follower.up().host.Group(c.group.ID()).AsFollower().Committed
		stop := w.withholdFrom(c.follower, c.group.ID(), func(m *replica.Message) bool {
			m.Commit = new(min(m.GetCommit(), known))
			return false
		})
		isArranged := c.heir.up().leads(c.group.ID()) != nil && w.transactAt(c.heir, txn.ReadCommitted, true, writeRow(1)) == committed
		<-answered
		isArranged = isArranged && c.group.Serving() == c.term
		stop()
		if c.group.SetSilent(false); isArranged {
			return
		}
	}
	w.t.Fatal("the old leader always notices too soon")
}

// A follower that has everything up to a snapshot still lacks a shard that moves to its group afterwards (S1).
func (c troupe) shardComesToFollower() {
	for to := schema.GroupID(1); to <= c.groups; to++ {
		replicas, _ := c.members(to)
		if to == c.group.ID() {
			continue
		}
		n, target := c.node(replicas[1].id), replicas[1].Group
		c.transactAt(n, txn.RepeatableRead, false, func(r *runner) (fate, error) {
			r.follows = true
			require.NoError(c.t, r.statement(1, readOne))
			roles := n.up().roles
			require.True(c.t, roles.router.Group(to).CatchUp(r.ctx, target, r.x.Snapshot.ReadTS(), roles.cluster.View().PlacementRev()))
			defer c.withholdFrom(n, to, isAppend)()
			require.NoError(c.t, c.move(c.units()[0], to))
			time.Sleep(20 * time.Millisecond) // until the node knows
			require.NoError(c.t, r.statement(2, readOne))
			return end(r.x.Commit(r.ctx))
		})
		return
	}
}

// A follower applies the drop of a table before its node's catalog shows that. A query must not find the table empty.
func (c troupe) followerDropsTable() {
	by, b := c.leader.enterCoordinator()
	defer by.users.Done()
	c.transactAt(c.follower, txn.RepeatableRead, false, func(r *runner) (fate, error) {
		r.follows = true
		require.NoError(c.t, r.statement(1, readOne))
		c.net.stall(c.follower.id, 500*time.Millisecond)
		require.NoError(c.t, b.roles.catalog.As(by.Coordinator).DropTable(by.ctx, r.table.ID))
		require.NoError(c.t, b.roles.oracle.Announce(by.ctx, b.roles.catalog.View().Rev()))
		if err := c.group.DropTable(by.ctx, r.table.Storage()); err != nil {
			require.False(c.t, c.isUndisturbed(), "%v", err)
			return r.rollBack(nil)
		}
		time.Sleep(200 * time.Millisecond) // until a heartbeat has told the follower
		require.ErrorIs(c.t, r.statement(1, readAll), txn.ErrTableGone)
		return r.rollBack(nil)
	})
}
