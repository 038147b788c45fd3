package sim

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// TestRelianceScenarios deposes the manager, or the leader of the table's group, in the middle of a request that
// defers its confirmations. No such request may succeed.
func TestRelianceScenarios(t *testing.T) {
	gotest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		w.inOneGroup, w.recordAge = true, time.Minute
		w.startWithRows()
		for _, scenario := range []func(home){
			home.undisturbed, home.confirmedInBackground, home.handedOver,
			func(h home) { h.readsAfter(h.deposeLeader) }, func(h home) { h.readsAfter(h.deposeManager) },
			func(h home) { h.commitsAfter(h.deposeLeader) }, func(h home) { h.commitsAfter(h.deposeManager) },
			home.lostAdvisoryLock,
		} {
			scenario(w.newHome())
		}
		w.settle()
		w.check()
	})
}

// TestRelianceInTwoPhases deposes the manager before a request whose commit in two groups is its only confirmation.
func TestRelianceInTwoPhases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		w.startWithRows()
		c := w.newCast()
		system, _ := w.members(schema.SystemGroup)
		i := slices.IndexFunc(system, func(m led) bool { return m.id == c.lockLeader.id })
		require.GreaterOrEqual(t, i, 0, "the anchor's node cannot be the manager")
		if i > 0 {
			require.NoError(t, system[0].Transfer(t.Context(), system[i].Replica()))
			time.Sleep(20 * time.Millisecond)
		}
		h := home{troupe{world: w, leader: c.lockLeader}, system[i].Group, system[(i+1)%len(system)].Replica()}
		writeBoth := func(between func()) error {
			return h.request(func(r *runner) {
				r.x.Early = true
				require.NoError(t, r.statement(c.written, write))
				between()
				require.NoError(t, r.statement(c.locked, write))
			})
		}
		require.NoError(t, writeBoth(func() {}))
		require.Error(t, writeBoth(h.deposeManager))
		w.settle()
		w.check()
	})
}

// home is a troupe whose leader is the manager.
type home struct {
	troupe
	system     *replica.Group
	systemHeir uint64
}

func (w *world) newHome() home {
	for range 20 {
		c := w.newTroupe()
		system, _ := w.members(schema.SystemGroup)
		switch i := slices.IndexFunc(system, func(m led) bool { return m.id == c.leader.id }); {
		case i == 0:
			return home{c, system[0].Group, system[1].Replica()}
		case i > 0:
			_ = system[0].Transfer(w.t.Context(), system[i].Replica()) // the next round checks
		default:
			_ = c.group.Transfer(w.t.Context(), c.heirID)
		}
	}
	w.t.Fatal("the manager never leads the table")
	return home{}
}

// depose silences a leader for a moment, during which its heir takes over.
func (h home) depose(g *replica.Group, heir uint64) {
	require.True(h.t, h.tryDepose(g, heir), "the old leader has noticed")
}

func (h home) tryDepose(g *replica.Group, heir uint64) (isUnnoticed bool) {
	term := g.Serving()
	h.deposeSilently(g, heir)
	time.AfterFunc(50*time.Millisecond, func() { g.SetSilent(false) })
	return g.Serving() == term
}

func (h home) deposeLeader()  { h.depose(h.group, h.heirID) }
func (h home) deposeManager() { h.depose(h.system, h.systemHeir) }

// request runs statements on the manager with a Reliance, and returns the error of their commit.
func (h home) request(statements func(*runner)) (err error) {
	h.transactAt(h.leader, txn.ReadCommitted, false, func(r *runner) (fate, error) {
		c, _ := h.leader.enterCoordinator()
		defer c.users.Done()
		r.x.Reliance = c.db.NewReliance()
		require.NotNil(h.t, r.x.Reliance)
		defer r.x.Reliance.Close()
		r.x.Advisory = c.db.Advisory(1, func() {})
		defer r.x.Advisory.Close()
		statements(r)
		if err = r.x.Commit(r.ctx); err != nil {
			r.t.at, r.t.reads = 0, nil // no client hears of them
		}
		return end(err)
	})
	return err
}

// Statements wait for no other node, so no time passes in a simulation.
func (h home) undisturbed() {
	require.NoError(h.t, h.request(func(r *runner) {
		require.NoError(h.t, r.statement(1, readOne))
		began := time.Now()
		for row := range byte(5) {
			require.NoError(h.t, r.statement(row, write))
		}
		require.Equal(h.t, began, time.Now())
	}))
}

// A request does not fail for an orderly handover.
func (h home) handedOver() {
	require.NoError(h.t, h.request(func(r *runner) {
		require.NoError(h.t, r.statement(1, readOne))
		require.NoError(h.t, h.group.Transfer(r.ctx, h.heirID))
		require.NoError(h.t, h.system.Transfer(r.ctx, h.systemHeir))
		require.NoError(h.t, r.statement(2, readOne))
	}))
}

// A long request does not fail for a change of leader that comes well after its last read.
func (h home) confirmedInBackground() {
	require.NoError(h.t, h.request(func(r *runner) {
		require.NoError(h.t, r.statement(1, readOne))
		time.Sleep(200 * time.Millisecond)
		h.deposeLeader()
	}))
}

// A confirmation covers no later statement.
func (h home) readsAfter(depose func()) {
	require.ErrorIs(h.t, h.request(func(r *runner) {
		require.NoError(h.t, r.statement(1, readOne))
		require.NoError(h.t, r.x.Reliance.Confirm())
		depose()
		require.NoError(h.t, r.statement(2, readOne))
	}), txn.ErrDeposed)
}

// A commit fails although its own row is unchanged, and the new leaders would accept it. Its error still needs a confirmation.
func (h home) commitsAfter(depose func()) {
	var reliance *txn.Reliance
	require.ErrorIs(h.t, h.request(func(r *runner) {
		reliance = r.x.Reliance
		depose()
		require.NoError(h.t, r.statement(2, write))
	}), txn.ErrLost)
	require.ErrorIs(h.t, reliance.Confirm(), txn.ErrDeposed)
}

// A commit in one phase notices that the manager has lost an advisory lock.
func (h home) lostAdvisoryLock() {
	require.ErrorIs(h.t, h.request(func(r *runner) {
		_, err := r.x.Advisory.Lock(context.WithoutCancel(r.ctx), r.x, txn.AdvisoryKey{N: 1}, false, replica.WaitForLock, 0)
		require.NoError(h.t, err)
		require.NoError(h.t, r.statement(2, write))
		require.NoError(h.t, r.x.Reliance.Confirm())
		h.deposeManager()
	}), txn.ErrLost)
}
