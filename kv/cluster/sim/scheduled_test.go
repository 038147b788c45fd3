package sim

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/replication/tso"
	"github.com/dejaq/fasti/kv/txn"
)

// TestScheduledScenarios pauses a scheduled commit at its calls, and lets others act meanwhile. The rules
// B1 to B6 are those of docs/commit-protocol.md.
func TestScheduledScenarios(t *testing.T) {
	gotest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		w.zombies, w.scheduling, w.recordAge = true, 4, time.Minute
		w.startWithRows()
		for _, scenario := range []func(cast){
			cast.readBesideSteps, cast.bookingEndsBeforeDecision, cast.bookingEndsBeforeSteps,
			cast.newLeaderDuringSteps, cast.deathDuringSteps,
		} {
			scenario(w.newCast())
		}
		w.settle()
		w.check()
	})
}

// pausedCall is a function that runs before the next call of a method is sent.
type pausedCall struct {
	method string
	run    func()
}

// commitScheduled runs the cast's transaction with a staged write, and calls meanwhile before a method.
func (c cast) commitScheduled(method string, meanwhile func()) fate {
	c.net.paused.Store(&pausedCall{method, meanwhile})
	f := c.transactAt(c.home, txn.ReadCommitted, false, func(r *runner) (fate, error) {
		require.NoError(c.t, r.statement(c.locked, lock))
		require.NoError(c.t, r.statement(c.written, write))
		r.x.Savepoint()
		return end(r.x.Commit(r.ctx))
	})
	require.Nil(c.t, c.net.paused.Load(), "%s was not called", method)
	return f
}

// readWritten returns the value of the written row.
func (c cast) readWritten() (value string) {
	c.transactAt(c.lockLeader, txn.ReadCommitted, false, func(r *runner) (fate, error) {
		require.NoError(c.t, r.statement(c.written, readOne))
		value = r.t.reads[key{row: c.written}].value
		return r.rollBack(nil)
	})
	return value
}

func (c cast) endBooking() {
	_, err := c.lockLeader.up().roles.oracle.UpdateBooking(c.t.Context(), tso.BookingUpdate{Action: tso.EndInGroup, Group: c.lockedIn})
	require.NoError(c.t, err)
}

// Readers stay below a decided commit however late it is, and see it once it is acknowledged (B4).
func (c cast) readBesideSteps() {
	old := c.readWritten()
	require.Equal(c.t, committed, c.commitScheduled("group.write-ahead", func() {
		time.Sleep(time.Second)
		require.Equal(c.t, old, c.readWritten())
		require.Equal(c.t, refused, c.rival(), "the lock was released (S6)")
		// Resolve waits for the oracle too, but the acknowledgement must not depend on that call.
		c.net.paused.Store(&pausedCall{"group.resolve", func() { require.NotEqual(c.t, old, c.readWritten()) }})
	}))
}

// A reader above the booked timestamp finds the transaction undecided, so it must commit later (B1).
func (c cast) bookingEndsBeforeDecision() {
	require.Equal(c.t, committed, c.commitScheduled("group.decide", func() {
		c.endBooking()
		c.readWritten()
	}))
}

// A reader above the timestamp of a decided commit takes its steps itself.
func (c cast) bookingEndsBeforeSteps() {
	old := c.readWritten()
	require.Equal(c.t, committed, c.commitScheduled("group.write-ahead", func() {
		c.endBooking()
		require.NotEqual(c.t, old, c.readWritten())
	}))
}

// loseLockDuringSteps checks that the next holder of the lock sees the scheduled commit (B5), as the
// deletion of a row must see the rows that refer to it.
func (c cast) loseLockDuringSteps(lose func()) fate {
	old := c.readWritten()
	return c.commitScheduled("group.write-ahead", func() {
		require.Equal(c.t, old, c.readWritten())
		lose()
		c.transactAt(c.lockLeader, txn.ReadCommitted, true, func(r *runner) (fate, error) {
			require.NoError(c.t, r.statement(c.locked, scribble))
			require.NotEqual(c.t, old, c.readWritten(), "the lock has ended before the commit (S6)")
			return r.rollBack(nil)
		})
	})
}

func (c cast) newLeaderDuringSteps() {
	require.Equal(c.t, committed, c.loseLockDuringSteps(c.moveLockLeader))
}

func (c cast) deathDuringSteps() {
	c.loseLockDuringSteps(func() { c.declareDead(c.home) })
	time.Sleep(zombieFor + 200*time.Millisecond) // until the node has a new coordinator
}
