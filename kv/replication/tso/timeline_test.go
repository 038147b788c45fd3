package tso

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// The oracle keeps its pace after the clock is set back. It finds the timestamps of dates, also after a restart, or
// says why it cannot.
func TestTimeline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var offset atomic.Int64
		var saved atomic.Value
		date, fs := func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }, store.MemFS()
		start := func(epoch uint64) *node {
			n := open(t, fs, epoch, date)
			n.KeepTimeline(Timeline{
				Load: func(context.Context) ([]byte, error) { record, _ := saved.Load().([]byte); return record, nil },
				Save: func(_ context.Context, record []byte) error { saved.Store(record); return nil },
			})
			return n
		}
		n := start(1)
		after := func(d time.Duration) schema.Timestamp {
			time.Sleep(d)
			ts, _, err := n.Now(t.Context(), 1)
			require.NoError(t, err)
			return ts
		}
		before := func(date time.Time) schema.Timestamp {
			ts, err := n.Before(t.Context(), LastOfMillisecond(date))
			require.NoError(t, err)
			return ts
		}
		after(0)
		n.mustBook(t, 1, time.Second)
		time.Sleep(time.Second)
		stopped := date()
		time.Sleep(time.Second)
		n.mustUpdate(t, 1, Release)

		first := after(time.Hour)
		offset.Store(int64(-time.Minute))
		after(time.Second)
		twice := date()
		second := after(2*time.Minute - time.Second)
		require.Equal(t, (2 * time.Minute).Milliseconds(), millisOf(uint64(second-first)))
		once := date()
		third := after(time.Minute)
		synctest.Wait()
		n.close(t)

		n = start(2)
		defer n.close(t)
		require.Greater(t, after(time.Second), third)
		require.Equal(t, Stopped, before(stopped))
		require.Equal(t, Ambiguous, before(twice))
		require.Equal(t, millisOf(uint64(second)), millisOf(uint64(before(once))))
	})
}

// Timestamps that do not follow a step or a stop of days still serve intervals and dates. An interval leaves
// out steps in both directions, and a time at which the node was off shows its last state.
func TestIntervalsAcrossGaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		var step, leap atomic.Int64
		var saved atomic.Value
		date, fs := func() time.Time { return time.Now().Add(time.Duration(step.Load())) }, store.MemFS()
		start := func(epoch uint64) *node {
			n := open(t, fs, epoch, func() time.Time { return time.Now().Add(time.Duration(leap.Load())) })
			n.KeepTimeline(Timeline{
				Date: date,
				Load: func(context.Context) ([]byte, error) { record, _ := saved.Load().([]byte); return record, nil },
				Save: func(_ context.Context, record []byte) error { saved.Store(record); return nil },
			})
			return n
		}
		n := start(1)
		minute := func() schema.Timestamp {
			_, _, err := n.Now(t.Context(), 1)
			require.NoError(t, err)
			time.Sleep(time.Minute)
			ts, _, err := n.Now(t.Context(), 1)
			require.NoError(t, err)
			time.Sleep(time.Second)
			return ts
		}
		ago := func(d time.Duration) schema.Timestamp {
			ts, err := n.Before(t.Context(), Ago(LastOfMillisecond(date().Add(-d))))
			require.NoError(t, err)
			return ts
		}
		first := minute()
		step.Add(int64(-day))
		minute()
		step.Add(int64(3 * day))
		minute()
		leap.Store(step.Load())
		last := minute()
		require.Equal(t, millisOf(uint64(first)), millisOf(uint64(ago(3*time.Minute+4*time.Second))))
		synctest.Wait()
		n.close(t)

		step.Add(int64(3 * day))
		n = start(2)
		defer n.close(t)
		resumed, _, err := n.Now(t.Context(), 1)
		require.NoError(t, err)
		minute()
		require.Equal(t, resumed-1, ago(10*time.Minute))
		require.Less(t, ago(3*day+2*time.Minute), last)
		ts, err := n.Before(t.Context(), LastOfMillisecond(date().Add(-day)))
		require.NoError(t, err)
		require.Equal(t, resumed-1, ts)
	})
}

// A clock in doubt goes on from its stored time, so even a short stop changes the offset.
func TestShortStopInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var saved atomic.Value
		fs := store.MemFS()
		start := func(epoch uint64, lag time.Duration) *node {
			n := open(t, fs, epoch, func() time.Time { return time.Now().Add(-lag) })
			n.KeepTimeline(Timeline{
				Date: time.Now,
				Load: func(context.Context) ([]byte, error) { record, _ := saved.Load().([]byte); return record, nil },
				Save: func(_ context.Context, record []byte) error { saved.Store(record); return nil },
			})
			return n
		}
		const doubt, downtime, unstored = 72 * time.Hour, time.Second, time.Second
		n := start(1, doubt)
		after := func(d time.Duration) (time.Time, schema.Timestamp) {
			time.Sleep(d)
			ts, _, err := n.Now(t.Context(), 1)
			require.NoError(t, err)
			return time.Now(), ts
		}
		before := func(moment schema.Timestamp) int64 {
			ts, err := n.Before(t.Context(), moment)
			require.NoError(t, err)
			return millisOf(uint64(ts))
		}
		after(0)
		firstDate, first := after(time.Minute)
		synctest.Wait()
		n.close(t)
		time.Sleep(downtime)

		n = start(2, doubt+downtime+unstored)
		defer n.close(t)
		startDate, _ := after(0)
		secondDate, second := after(time.Minute)
		after(time.Minute)
		require.Equal(t, millisOf(uint64(second)), before(LastOfMillisecond(secondDate)))
		require.Equal(t, millisOf(uint64(first)), before(LastOfMillisecond(firstDate)))
		require.Equal(t, millisOf(uint64(first)), before(Ago(LastOfMillisecond(firstDate))))
		require.GreaterOrEqual(t, before(LastOfMillisecond(startDate)), millisOf(uint64(first)), "the start shows the commits before the stop")
	})
}
