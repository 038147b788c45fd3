package admission

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

func TestPressure(t *testing.T) {
	for _, x := range []struct {
		name  string
		every time.Duration
		took  []time.Duration // in turns
		want  Pressure
	}{
		{"rare and slow", time.Second, []time.Duration{ms, 100 * ms, 100 * ms}, Idle},
		{"a slow disk", 5 * ms, []time.Duration{30 * ms}, Busy},
		{"some outliers", 5 * ms, []time.Duration{ms, ms, ms, 5 * ms}, Busy},
		{"many short delays", ms / 2, []time.Duration{ms, 2 * ms}, Crowded},
		{"most are slow", 5 * ms, []time.Duration{ms, 8 * ms, 8 * ms}, Delayed},
		{"many clients wait", ms / 2, []time.Duration{ms, 8 * ms, 8 * ms}, Stalled},
		// Long work that has started first keeps this client far below 100 commits a second.
		{"one client waits for each answer", 150 * ms, []time.Duration{ms, 150 * ms, 150 * ms}, Stalled},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := New(2)
			for i := range 600 {
				time.Sleep(x.every)
				c.NoteCommitTime(x.took[i%len(x.took)])
			}
			require.Equal(t, x.want, c.OwnPressure(), x.name)
			time.Sleep(3 * time.Second)
			require.False(t, c.IsBusy(), x.name)
			require.InDelta(t, 2, c.Share(), 0, x.name)
		})
	}
}

// worker makes the function that does one millisecond of some work.
type worker func(*Controller) func(context.Context)

func job(class Class, debt float64) worker {
	return func(c *Controller) func(context.Context) {
		task := c.NewJobTask(class)
		task.SetDebt(debt)
		return func(ctx context.Context) {
			task.Pace(ctx)
			time.Sleep(ms)
		}
	}
}

// coresOf runs workers on two cores under a constant pressure, and returns the cores that each has got.
func coresOf(t *testing.T, p Pressure, workers ...worker) []float64 {
	cores := make([]float64, len(workers))
	synctest.Test(t, func(t *testing.T) {
		const settling, length = 2 * time.Second, 10 * time.Second
		c := New(2)
		c.busy = func() int { return 2 }
		ctx, cancel := context.WithTimeout(t.Context(), settling+length)
		defer cancel()
		var wg sync.WaitGroup
		for i, w := range workers {
			wg.Go(func() {
				time.Sleep(settling)
				for work := w(c); ctx.Err() == nil; work(ctx) {
					cores[i] += ms.Seconds() / length.Seconds()
				}
			})
		}
		for ctx.Err() == nil {
			c.NotePressure(p)
			time.Sleep(200 * ms)
		}
		wg.Wait()
	})
	return cores
}

func TestClassesFollowTheShare(t *testing.T) {
	for _, x := range []struct {
		class                  Class
		debt                   float64
		busy, delayed, stalled float64
	}{
		{Vital, 0, 1, 1, 1},
		{Awaited, 0, 1, 1, 0.5},
		{Optional, 0, 1, 0.25, 0.125},
		{Owed, 0.3, 1, 0.25, 0.125},
		{Owed, 0.5, 1, 0.5, 0.25},
		{Owed, 1, 1, 1, 1},
	} {
		for p, want := range map[Pressure]float64{Busy: x.busy, Crowded: x.busy, Delayed: x.delayed, Stalled: x.stalled} {
			require.InDelta(t, want, coresOf(t, p, job(x.class, x.debt))[0], 0.05, "%+v at pressure %d", x, p)
		}
	}
}

func TestStatementsGoFirstButStarveNobody(t *testing.T) {
	for p, least := range map[Pressure]float64{Crowded: 0.6, Delayed: 0.8, Stalled: 0.35} {
		got := coresOf(t, p, job(Awaited, 0), job(Owed, 0), job(Optional, 0))
		require.Greater(t, got[0], least, "pressure %d", p)
		require.Greater(t, min(got[1], got[2]), 0.005, "pressure %d", p)
		require.Less(t, got[0]+got[1]+got[2], 1.1, "pressure %d", p)
	}
}

// Four writers send entries of a MiB, each of which takes 20 ms. The two idle seconds before their ten count as a pause.
func TestBulkWrites(t *testing.T) {
	for _, x := range []struct {
		pressure        Pressure
		debt, perSecond float64
	}{{Busy, 0.5, 200}, {Delayed, 0, 50}, {Stalled, 0, 12.5}, {Idle, 0.55, 30}, {Idle, 100, 6}} {
		writer := func(c *Controller) func(context.Context) {
			return func(ctx context.Context) {
				defer c.PaceWrite(ctx, 1<<20, x.debt)()
				time.Sleep(20 * ms)
			}
		}
		got := coresOf(t, x.pressure, writer, writer, writer, writer)
		require.InEpsilon(t, x.perSecond, 1000*(got[0]+got[1]+got[2]+got[3]), 0.3, "%+v", x)
	}
}

// Work on several nodes rests only while it may not have a whole core.
func TestRest(t *testing.T) {
	for pressure, want := range map[Pressure]time.Duration{Busy: 0, Crowded: 0, Delayed: 100 * ms, Stalled: 100 * ms} {
		synctest.Test(t, func(t *testing.T) {
			c := New(2)
			for range 10 {
				time.Sleep(adjustEvery)
				c.NotePressure(pressure)
			}
			began := time.Now()
			c.Rest(t.Context(), 100*ms)
			require.Equal(t, want, time.Since(began), "pressure %d", pressure)
		})
	}
}

// An entry whose group has lost its majority delays the next one only briefly.
func TestStuckBulkWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(2)
		for range 10 {
			time.Sleep(adjustEvery)
			c.NotePressure(Delayed)
		}
		began, stuck := time.Now(), c.PaceWrite(t.Context(), 0, 0)
		c.PaceWrite(t.Context(), 0, 0)
		stuck() // it must not end the turn of its successor
		c.PaceWrite(t.Context(), 0, 0)()
		require.Equal(t, 2*bulkTurn, time.Since(began))
	})
}

// Long work offers its core only beside frequent commits, and goes on even if another program always takes it.
func TestYield(t *testing.T) {
	for _, x := range []struct {
		pressure   Pressure
		debt, want float64
	}{{Idle, 0, 1}, {Busy, 0, 1.0 / (1 + maxYieldRatio)}, {Busy, urgentDebt, 1}} {
		got := coresOf(t, x.pressure, func(c *Controller) func(context.Context) {
			c.yieldThread = func() { time.Sleep(12 * ms) }
			return job(Owed, x.debt)(c)
		})
		require.InDelta(t, x.want, got[0], 0.05, "%+v", x)
	}
}

// A job is promoted exactly while a client waits for its lock.
func TestMutexPromotesItsHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, m := New(2), NewMutex()
		first, second := c.NewJobTask(Optional), c.NewJobTask(Optional)
		m.Lock(WithTask(t.Context(), first))
		go m.Lock(WithTask(t.Context(), second))
		synctest.Wait()
		require.False(t, first.IsAwaited())

		giveUp := make(chan struct{})
		go m.LockUnless(c.Ensure(t.Context()), giveUp)
		synctest.Wait()
		require.True(t, first.IsAwaited())
		m.Unlock()
		synctest.Wait()
		require.False(t, first.IsAwaited())
		require.True(t, second.IsAwaited())
		close(giveUp)
		synctest.Wait()
		require.False(t, second.IsAwaited())
	})
}
