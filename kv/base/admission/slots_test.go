package admission

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// crowd is a Controller with one core, all of whose slots are taken. Its clock is simulated.
type crowd struct {
	*Controller
	t       *testing.T
	holders []*Task
	// admitted gets the name of each waiter that gets a slot. The waiter keeps that slot until next.
	admitted chan string
	tasks    map[string]*Task
}

func withCrowd(t *testing.T, test func(*crowd)) {
	synctest.Test(t, func(t *testing.T) {
		c := &crowd{Controller: New(1), t: t, admitted: make(chan string, 1000), tasks: map[string]*Task{}}
		c.busy = func() int { return 1 }
		for range c.statements.limit {
			task := c.NewTask()
			require.NoError(t, task.Admit(t.Context(), Ticket{}))
			c.holders = append(c.holders, task)
		}
		test(c)
		time.Sleep(time.Minute) // all slots expire
		require.Zero(t, c.SlotStats().Waiting)
		require.Empty(t, c.statements.kinds)
	})
}

func (c *crowd) queue(ctx context.Context, name string, ticket Ticket) {
	task := c.NewTask()
	c.tasks[name] = task
	go func() {
		if task.Admit(ctx, ticket) == nil {
			c.admitted <- name
		}
	}()
	synctest.Wait()
}

// next frees one slot n times, and returns who has got it.
func (c *crowd) next(n int) (names []string) {
	for range n {
		c.holders[0].StepAside()
		name := <-c.admitted
		c.holders, names = append(c.holders[1:], c.tasks[name]), append(names, name)
	}
	return names
}

// abandon has so many statements wait and give up.
func (c *crowd) abandon(n int) {
	ctx, cancel := context.WithCancel(c.t.Context())
	for range n {
		c.queue(ctx, "gone", Ticket{})
	}
	cancel()
	synctest.Wait()
}

// Sessions with locks go first, then a statement of a rare kind, and the crowd in the order of its arrival.
func TestSlotOrder(t *testing.T) {
	withCrowd(t, func(c *crowd) {
		ctx := c.t.Context()
		for _, name := range []string{"first", "second", "third", "fourth"} {
			c.queue(ctx, name, Ticket{Kind: 1})
		}
		c.queue(ctx, "bystander", Ticket{Kind: 2})
		c.queue(ctx, "holder", Ticket{Kind: 1, IsUnderway: true})
		require.True(t, c.tasks["holder"].IsWaiting())
		require.Equal(t, []string{"holder", "first", "second", "bystander", "third", "fourth"}, c.next(6))
		require.False(t, c.tasks["holder"].IsWaiting())
		require.EqualValues(t, 6, c.SlotStats().Waits)
	})
}

// A stream of sessions with locks does not starve the others (A5).
func TestLowerLanesGetSlots(t *testing.T) {
	withCrowd(t, func(c *crowd) {
		c.queue(c.t.Context(), "plain", Ticket{})
		for i := range 3 * lowerLaneEvery {
			c.queue(c.t.Context(), string(rune('a'+i)), Ticket{IsUnderway: true})
		}
		require.Contains(t, c.next(lowerLaneEvery), "plain")
	})
}

// One cancel leaves the order alone. A series of them lets the newest statement go first.
func TestImpatientClients(t *testing.T) {
	for abandoned, want := range map[int][]string{1: {"rare", "old", "new"}, impatientAfter: {"rare", "new", "old"}} {
		withCrowd(t, func(c *crowd) {
			c.abandon(abandoned)
			require.EqualValues(t, abandoned, c.SlotStats().Abandoned)
			for _, name := range []string{"rare", "old", "new"} {
				c.queue(c.t.Context(), name, Ticket{Kind: 1})
			}
			require.Equal(t, want, c.next(3))
		})
	}
}

// A patient client gets its slot although newer statements keep arriving and others keep giving up (A5).
func TestPatientClientAmongImpatient(t *testing.T) {
	withCrowd(t, func(c *crowd) {
		c.abandon(impatientAfter)
		c.queue(c.t.Context(), "rare", Ticket{Kind: 1})
		c.queue(c.t.Context(), "patient", Ticket{Kind: 1})
		began := time.Now()
		for c.tasks["patient"].IsWaiting() {
			require.Less(t, time.Since(began), maxOvertaken+2*slotLasts)
			c.queue(c.t.Context(), "new", Ticket{Kind: 1})
			c.NoteAbandoned()
			time.Sleep(slotLasts / 10)
		}
		require.GreaterOrEqual(t, time.Since(began), maxOvertaken)
	})
}

// Statements that block without stepping aside hold the others up for slotLasts at most (A4), and hardly at all
// if that leaves the cores idle (A6).
func TestBlockedHolders(t *testing.T) {
	for busy, want := range []time.Duration{pollEvery, slotLasts} {
		withCrowd(t, func(c *crowd) {
			c.busy = func() int { return busy }
			began := time.Now()
			require.NoError(t, c.NewTask().Admit(c.t.Context(), Ticket{}))
			require.Equal(t, want, time.Since(began))
		})
	}
}

// A statement that becomes long gives up its slot, and needs none for its inner statements.
func TestLongStatementLeavesItsSlot(t *testing.T) {
	withCrowd(t, func(c *crowd) {
		long := c.holders[0]
		c.queue(c.t.Context(), "short", Ticket{})
		for range freeSteps + 1 {
			require.Empty(t, c.admitted)
			time.Sleep(stepLength)
			long.Pace(c.t.Context())
		}
		synctest.Wait()
		require.Len(t, c.admitted, 1)
		require.NoError(t, long.Admit(c.t.Context(), Ticket{}))
		require.Zero(t, c.SlotStats().Waiting)
		require.False(t, long.running.hasSlot.Load())
	})
}

// Leases keep their second slot while they wait for other nodes. One that waits for such a slot holds up no other statement.
func TestLeasesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(1)
		c.busy = func() int { return 1 }
		var admitted atomic.Int64
		tasks := make([]*Task, 2*c.leases[1].limit)
		for i := range tasks {
			tasks[i] = c.NewTask()
			go func() {
				if tasks[i].Admit(t.Context(), Ticket{}) == nil && tasks[i].AdmitLease(t.Context(), 1, Ticket{}) == nil {
					tasks[i].AwaitNode()
					admitted.Add(1)
				}
			}()
			synctest.Wait()
		}
		require.EqualValues(t, c.leases[1].limit, admitted.Load())
		require.Empty(t, c.statements.holders)
		began := time.Now()
		require.NoError(t, c.NewTask().AdmitLease(t.Context(), 2, Ticket{}))
		require.Zero(t, time.Since(began), "another table has slots of its own")
		tasks[0].StepAside()
		synctest.Wait()
		require.EqualValues(t, c.leases[1].limit+1, admitted.Load())
		time.Sleep(time.Minute) // all slots expire
	})
}

// Leases between distant nodes get more slots, so that the bound costs them no more than half of their rate.
// Leases that have only become slow in a crowd get none.
func TestLeasesOfDistantNodes(t *testing.T) {
	const clients, slow = 50, 12 * nearLease
	for first, isBounded := range map[time.Duration]bool{slow: false, nearLease: true} {
		synctest.Test(t, func(t *testing.T) {
			c := New(1)
			lease := func(takes time.Duration) {
				task := c.NewTask()
				if err := task.AdmitLease(t.Context(), 1, Ticket{}); err != nil {
					t.Error(err)
				}
				task.AwaitNode()
				time.Sleep(takes)
				task.Finish()
			}
			lease(first)
			began := time.Now()
			var all sync.WaitGroup
			for range clients {
				all.Go(func() { lease(slow) })
			}
			all.Wait()
			require.Equal(t, isBounded, time.Since(began) > 2*slow)
			time.Sleep(time.Minute) // the last poll ends
		})
	}
}

// Logins are paced only while clients give up. A patient client then gets in after maxOvertaken.
func TestLoginsArePaced(t *testing.T) {
	withCrowd(t, func(c *crowd) {
		countAdmitted := func(isGone bool) (n int) {
			results := make(chan bool)
			for range 100 {
				go func() { results <- c.AdmitLogin(c.t.Context(), func() bool { return isGone }) }()
			}
			for range 100 {
				if <-results {
					n++
				}
			}
			return n
		}
		time.Sleep(slotLasts / 2)
		require.Equal(t, 100, countAdmitted(true))
		c.abandon(impatientAfter)
		require.Equal(t, 1, countAdmitted(true))
		began := time.Now()
		require.Equal(t, 100, countAdmitted(false))
		require.Equal(t, maxOvertaken, time.Since(began))
		time.Sleep(loginsPacedFor)
		require.Equal(t, 100, countAdmitted(true))
	})
}
