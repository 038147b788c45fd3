package background

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/base/admission"
)

// fixture is a Registry on a simulated clock.
type fixture struct {
	*Registry
	t   *testing.T
	log strings.Builder
}

func simulate(t *testing.T, test func(*testing.T, *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t}
		f.Registry = New(admission.New(2), slog.New(slog.NewTextHandler(&f.log, nil)))
		test(t, f)
	})
}

// start registers a job, and returns the count of the runs that have begun.
func (f *fixture) start(job Job) *atomic.Int64 {
	runs, work := new(atomic.Int64), job.Run
	job.Run = func(ctx context.Context) (bool, error) {
		if runs.Add(1); work == nil {
			return false, nil
		}
		return work(ctx)
	}
	f.t.Cleanup(f.Start(f.t.Context(), job))
	synctest.Wait()
	return runs
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// Jobs run by their interval, by a pause of their choice, and at once while they have more work.
func TestSchedule(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		steps := 0
		periodic, never := f.start(Job{Name: "a", Every: time.Second}), f.start(Job{Name: "b"})
		slow := f.start(Job{Name: "c", Every: time.Second, Run: Do(func(ctx context.Context) { RunAgainIn(ctx, 5*time.Second) })})
		eager := f.start(Job{Name: "d", Every: time.Hour, Run: func(ctx context.Context) (bool, error) {
			steps++
			return steps < 7 && admission.TaskOf(ctx) != nil, nil
		}})
		pass(10 * time.Second)
		require.Equal(t, []int64{11, 0, 3, 7}, []int64{periodic.Load(), never.Load(), slow.Load(), eager.Load()})
	})
}

// Wake-ups within the delay share a run, and one during a run leads to another.
func TestWake(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		wake := make(chan struct{}, 1)
		runs := f.start(Job{Name: "a", Wake: wake, Delay: time.Second, Run: Do(func(context.Context) { time.Sleep(time.Minute) })})
		for range 4 {
			require.Zero(t, runs.Load())
			Signal(wake)
			pass(time.Second / 4)
		}
		require.EqualValues(t, 1, runs.Load())
		Signal(wake)
		pass(time.Hour)
		require.EqualValues(t, 2, runs.Load())
		require.Equal(t, 2*time.Minute, f.Statuses()[0].Worked)
	})
}

// A failed run is repeated without a wake-up. The log has a lasting failure once, and the status keeps it.
func TestFailure(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		broken, until := errors.New("broken"), time.Now().Add(3*time.Second)
		f.start(Job{Name: "a", Run: Step(func(context.Context) error {
			if time.Now().Before(until) {
				return broken
			}
			return nil
		})})
		require.ErrorIs(t, f.Run(t.Context(), "a"), broken)
		require.Equal(t, "retry", f.Statuses()[0].WaitingFor)
		require.Empty(t, f.AwaitIdle(t.Context()))
		s := f.Statuses()[0]
		require.Equal(t, []any{"idle", int64(4), int64(3), "broken"}, []any{s.State, s.Runs, s.Failures, s.LastError})
		require.WithinDuration(t, until, s.LastSuccess, 0)
		require.Equal(t, 1, strings.Count(f.log.String(), "broken"))
	})
}

// A hold ends a long run early and waits for it. The job continues when the hold expires or is released.
func TestHold(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		runs := f.start(Job{Name: "a", Every: 24 * time.Hour, Run: Do(func(ctx context.Context) {
			for !ShouldStop(ctx) {
				time.Sleep(time.Second)
			}
		})})
		require.NoError(t, f.Hold(t.Context(), "a", time.Minute))
		require.Equal(t, "held", f.Statuses()[0].State)
		require.Empty(t, f.AwaitIdle(t.Context()))
		pass(58 * time.Second)
		require.EqualValues(t, 1, runs.Load())
		pass(2 * time.Second)
		require.EqualValues(t, 2, runs.Load())
		require.NoError(t, f.Hold(t.Context(), "a", Forever))
		require.NoError(t, f.Hold(t.Context(), All, 0))
		synctest.Wait()
		require.EqualValues(t, 3, runs.Load())
	})
}

// A run that outlasts a hold is no longer held afterwards, and the call of Hold returns with the hold's end.
func TestHoldEndsDuringRun(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		runs := make(chan context.Context, 1)
		f.start(Job{Name: "a", Every: time.Hour, Run: Do(func(ctx context.Context) { runs <- ctx; <-ctx.Done() })})
		run := <-runs
		for _, isReleased := range []bool{true, false} {
			returned := make(chan error, 1)
			go func() { returned <- f.Hold(t.Context(), All, time.Minute) }()
			pass(time.Second)
			require.True(t, IsHeld(run))
			require.Empty(t, returned)
			if isReleased {
				require.NoError(t, f.Hold(t.Context(), "a", 0))
				synctest.Wait()
			} else {
				pass(time.Minute)
			}
			require.False(t, IsHeld(run))
			require.Len(t, returned, 1)
			require.NoError(t, <-returned)
		}
	})
}

// A hold applies to jobs that register later, but not to vital ones, nor while the debt is 1.
func TestLimitsOfHolds(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		require.NoError(t, f.Hold(t.Context(), All, Forever))
		var backlog atomic.Int64
		vital := f.start(Job{Name: "vital", Class: admission.Vital, Every: time.Hour})
		owed := f.start(Job{
			Name: "owed", Class: admission.Owed, Every: time.Second,
			Debt: func() float64 { return float64(backlog.Load()) / 10 }, Run: Do(func(context.Context) { backlog.Add(-1) }),
		})
		backlog.Store(12)
		pass(time.Minute)
		require.Equal(t, []int64{1, 3}, []int64{vital.Load(), owed.Load()})
		require.InDelta(t, 0.9, f.Statuses()[0].Debt, 1e-9)
		require.Equal(t, 1, strings.Count(f.log.String(), "runs anyway"))
		require.ErrorIs(t, f.CheckHold("vital"), ErrVital)
		require.ErrorIs(t, f.CheckHold("other"), ErrUnknown)
		require.NoError(t, f.CheckHold("owed"))
	})
}

// Run does not settle for a run that has begun before the call, and ignores holds. The debt is read meanwhile.
func TestRun(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		var requested []bool
		var readings atomic.Int64
		f.start(Job{Name: "a", Every: time.Hour, Debt: func() float64 { readings.Add(1); return 0 }, Run: Do(func(ctx context.Context) {
			time.Sleep(time.Minute)
			requested = append(requested, IsRequested(ctx))
		})})
		require.NoError(t, f.Run(t.Context(), "a"))
		require.NoError(t, f.Hold(t.Context(), "a", Forever))
		require.NoError(t, f.Run(t.Context(), "a"))
		require.Equal(t, []bool{false, true, true}, requested)
		require.InDelta(t, 180, readings.Load(), 10)
		require.ErrorIs(t, f.Run(t.Context(), "b"), ErrUnknown)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		defer f.Start(ctx, Job{Name: "b", Run: Do(func(ctx context.Context) { <-ctx.Done() })})()
		require.ErrorIs(t, f.Run(t.Context(), "b"), ErrStopped)
	})
}

// AwaitIdle follows work from job to job without waiting for their intervals, and names the busy ones.
func TestAwaitIdle(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		var stage atomic.Int64
		wake := make(chan struct{}, 1)
		advance := func(from int64) func(context.Context) (bool, error) {
			return Do(func(context.Context) {
				if stage.Load() == from {
					time.Sleep(2 * time.Second)
					stage.Add(1)
					Signal(wake)
				}
			})
		}
		f.start(Job{Name: "first", Every: time.Minute, Run: advance(1)})
		f.start(Job{Name: "second", Wake: wake, Run: advance(2)})
		f.start(Job{Name: "third", Every: time.Minute, Run: advance(3)})
		f.start(Job{Name: "vital", Class: admission.Vital, Every: time.Second, Run: Do(func(ctx context.Context) { <-ctx.Done() })})
		daily, began := f.start(Job{Name: "daily", Every: 24 * time.Hour}), time.Now()

		stage.Store(1)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		require.Equal(t, []string{"second"}, f.AwaitIdle(ctx))
		require.Empty(t, f.AwaitIdle(t.Context()))
		require.Equal(t, []int64{4, 1}, []int64{stage.Load(), daily.Load()})
		require.Equal(t, 6*time.Second, time.Since(began))
	})
}

// A job with a duty cycle keeps running, but spends only that share of the time on its costly step. A job
// without an interval runs again when its rest ends, and a requested run does not rest.
func TestDutyCycle(t *testing.T) {
	simulate(t, func(t *testing.T, f *fixture) {
		var steps atomic.Int64
		run := Do(func(ctx context.Context) {
			if !IsResting(ctx) {
				steps.Add(1)
				time.Sleep(time.Second)
				Charge(ctx, time.Second)
			}
		})
		wake := make(chan struct{}, 1)
		runs := f.start(Job{Name: "a", Wake: wake, DutyCycle: 0.1, Run: run})
		for range 3 {
			Signal(wake)
			pass(3 * time.Second)
		}
		require.Equal(t, []int64{3, 1}, []int64{runs.Load(), steps.Load()})
		pass(3 * time.Second)
		require.Equal(t, []int64{4, 2}, []int64{runs.Load(), steps.Load()})
		require.NoError(t, f.Run(t.Context(), "a"))
		require.EqualValues(t, 3, steps.Load())

		steps.Store(0)
		f.start(Job{Name: "b", Every: time.Second, DutyCycle: 0.1, Run: run})
		pass(95 * time.Second)
		require.EqualValues(t, 10, steps.Load())
	})
}
