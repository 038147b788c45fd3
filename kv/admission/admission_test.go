package admission

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// simulate runs eight long tasks on four cores for ten seconds of simulated time, and calls other every
// 5 ms. The tasks compute unless blocked is set. It returns how many cores' worth of time they got in
// total, and the smallest share of one task.
func simulate(t *testing.T, blocked bool, other func(*Controller)) (total, least float64) {
	synctest.Test(t, func(t *testing.T) {
		const length = 10 * time.Second
		c := New(4)
		c.busy = func() int {
			if blocked {
				return 0
			}
			return 8 - len(c.queue)
		}
		ctx, cancel := context.WithTimeout(t.Context(), length)
		defer cancel()
		shares := make([]float64, 8)
		var wg sync.WaitGroup
		for i := range shares {
			wg.Go(func() {
				const step = time.Millisecond
				for ctx := c.Ensure(ctx); Pace(ctx) == nil; {
					time.Sleep(step)
					shares[i] += step.Seconds() / length.Seconds()
				}
			})
		}
		for ctx.Err() == nil {
			other(c)
			time.Sleep(5 * time.Millisecond)
		}
		wg.Wait()
		for _, share := range shares {
			total += share
		}
		least = slices.Min(shares)
	})
	return total, least
}

// Long tasks share the cores evenly, and leave one free while small commits arrive. Those never wait.
func TestLongTasksTakeTurns(t *testing.T) {
	total, least := simulate(t, false, func(*Controller) {})
	require.InDelta(t, 4, total, 0.3)
	require.InDelta(t, 0.5, least, 0.05)

	var waited time.Duration
	total, least = simulate(t, false, func(c *Controller) {
		began, short := time.Now(), c.NewTask()
		for range 1000 {
			short.Pace(context.WithoutCancel(t.Context()))
		}
		waited += time.Since(began)
		c.NoteSmallCommit()
	})
	require.Zero(t, waited)
	require.InDelta(t, 3, total, 0.3)
	require.InDelta(t, 0.375, least, 0.05)
}

// Tasks that mostly wait for a disk or a client do not hold each other up.
func TestBlockedTasksAreNotLimited(t *testing.T) {
	total, _ := simulate(t, true, func(*Controller) {})
	require.Greater(t, total, 7.0)
}

// A task that blocks during its turn, as on a lock that a waiting task holds, loses the turn.
func TestTurnExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(2)
		c.busy = func() int { return 2 }
		blocked, holder := c.NewTask(), c.NewTask()
		blocked.steps.Store(freeSteps)
		holder.steps.Store(freeSteps)
		blocked.extraWorkers.Add(1)
		blocked.Pace(t.Context())

		var wg sync.WaitGroup
		wg.Go(func() { holder.Pace(t.Context()) })
		synctest.Wait()
		require.True(t, holder.IsWaiting())
		wg.Wait()
		waiting, waited := c.Stats()
		require.Zero(t, waiting)
		require.Equal(t, turnLength, waited)
	})
}

// A second worker starts at once after a single commit, and after a burst only when its credit has run down.
func TestWorkerWaitsForCore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(2)
		delayAfter := func(commits int) (delay time.Duration) {
			for range commits {
				c.NoteSmallCommit()
			}
			began := time.Now()
			c.NewTask().RunWorker(1, nil, func() { delay = time.Since(began) })
			return delay
		}
		require.Zero(t, delayAfter(1))
		require.Equal(t, contendedFor, delayAfter(100))
	})
}

// Long work rests half of the time while commits are slower than they have been, but not on a disk that is always slow.
func TestSlowCommitsCauseRests(t *testing.T) {
	for _, x := range []struct {
		fastest time.Duration
		blocked bool
		want    float64
	}{{10 * time.Millisecond, false, 3}, {time.Millisecond, false, 1.5}, {time.Millisecond, true, 3.5}} {
		commits := 0
		total, least := simulate(t, x.blocked, func(c *Controller) {
			c.NoteSmallCommit()
			if commits++; commits%10 == 1 {
				c.NoteCommitTime(x.fastest)
			} else {
				c.NoteCommitTime(10 * time.Millisecond)
			}
		})
		require.InDelta(t, x.want, total, 0.5)
		require.InDelta(t, x.want/8, least, 0.1)
	}
}

func TestShortStatementsThatContinue(t *testing.T) {
	for _, continues := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			task := New(1).NewTask()
			for range 2 * freeSteps {
				if task.Pace(t.Context()); continues {
					task.Continue()
				}
				time.Sleep(time.Millisecond)
				task.Finish()
			}
			require.Equal(t, continues, task.served > 0)
		})
	}
}

// Beside delayed commits, bulk writes go one at a time, but one that never ends delays the next only briefly.
func TestBulkWritesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(4)
		admit := func(wantWait time.Duration) (done func()) {
			began := time.Now()
			done, err := c.AdmitBulk(t.Context())
			require.NoError(t, err)
			require.Equal(t, wantWait, time.Since(began))
			return done
		}
		admit(0)
		admit(0)
		for i := range 20 {
			c.NoteSmallCommit()
			c.NoteCommitTime(time.Duration(1+10*i) * time.Millisecond)
		}
		time.Sleep(maxCredit) // a stall of the commits does not end the contention
		admit(0)()
		stuck := admit(0)
		admit(bulkTurn)
		stuck() // it must not end the turn of its successor
		admit(bulkTurn)()
	})
}

// Clients that wait for each commit cannot reach 100 commits a second once long work has slowed them
// down. Long work must give way to them all the same, but not to slow commits that are far apart.
func TestSlowCommitsWithoutPauses(t *testing.T) {
	const took = 150 * time.Millisecond
	for pause, want := range map[time.Duration]bool{time.Millisecond: true, 50 * time.Millisecond: false} {
		synctest.Test(t, func(t *testing.T) {
			c := New(2)
			for range 20 {
				time.Sleep(pause + took)
				c.NoteSmallCommit()
				c.NoteCommitTime(took)
			}
			require.Equal(t, want, c.Contended(), "pauses of %v", pause)
			time.Sleep(contendedFor)
			require.False(t, c.Contended())
		})
	}
}

// Bulk writes rest longer the more small commits are delayed. Clients that pause between commits tolerate more.
func TestRestsFollowTheDelay(t *testing.T) {
	const ms = time.Millisecond
	for _, x := range []struct {
		took, pause, rest time.Duration
		isDelayed         bool
	}{{ms, 0, 0, false}, {5 * ms, 0, 0, true}, {5 * ms, 3 * ms, 0, false}, {20 * ms, 3 * ms, 2 * ms, true}, {200 * ms, 0, maxRests * ms, true}} {
		synctest.Test(t, func(t *testing.T) {
			c := New(2)
			c.NoteCommitTime(ms)
			for range 300 {
				time.Sleep(x.pause + x.took)
				c.NoteCommitTime(x.took)
			}
			require.Equal(t, x.isDelayed, c.commitsAreDelayed(), "%+v", x)
			require.Equal(t, x.rest, c.RestFor(ms), "%+v", x)
		})
	}
}
