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
