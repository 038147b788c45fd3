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

// Long tasks share the cores evenly, also beside 200 commits a second that do not suffer. Short tasks never wait.
func TestLongTasksTakeTurns(t *testing.T) {
	var waited time.Duration
	total, least := simulate(t, false, func(c *Controller) {
		began, short := time.Now(), c.NewTask()
		for range 1000 {
			short.Pace(context.WithoutCancel(t.Context()))
		}
		waited += time.Since(began)
		c.NoteCommitTime(10 * time.Millisecond) // a disk that is always slow
	})
	require.Zero(t, waited)
	require.InDelta(t, 4, total, 0.3)
	require.InDelta(t, 0.5, least, 0.05)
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

// A second worker starts at once after a single commit, and after a burst only when that is over.
func TestWorkerWaitsForCore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(2)
		delayAfter := func(commits int) (delay time.Duration) {
			for range commits {
				time.Sleep(time.Millisecond)
				c.NoteCommitTime(time.Millisecond)
			}
			began := time.Now()
			c.NewTask().RunWorker(1, nil, func() { delay = time.Since(began) })
			return delay
		}
		require.Zero(t, delayAfter(1))
		require.Equal(t, pressureLasts, delayAfter(100))
	})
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
