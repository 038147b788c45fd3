package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/replication/tso"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

const year = 365 * 24 * time.Hour

// timeline lets the oracles of a world share their record of offsets. It does not go through the network, because
// an oracle saves it under a mutex, and simulated time cannot pass while a goroutine waits for one.
func (w *world) timeline() tso.Timeline {
	return tso.Timeline{
		Load: func(context.Context) ([]byte, error) {
			record, _ := w.offsets.Load().([]byte)
			return record, nil
		},
		Save: func(_ context.Context, record []byte) error {
			w.offsets.Store(record)
			return nil
		},
	}
}

// stepClocks sets the wall clocks of some nodes forward or back.
func stepClocks(by time.Duration, nodes ...*node) {
	for _, n := range nodes {
		n.stepped.Add(int64(by))
	}
}

// stamp returns a new timestamp.
func (w *world) stamp() (ts schema.Timestamp) {
	w.withCoordinator(func(*coordinator) (err error) {
		ts, _, err = w.manager().up().roles.oracle.Now(w.t.Context(), 1)
		return err
	})
	return ts
}

// stampOf returns the timestamp that the manager takes a date for.
func (w *world) stampOf(date time.Time) schema.Timestamp {
	ts, err := w.manager().up().roles.oracle.Before(w.t.Context(), tso.LastOfMillisecond(date))
	require.NoError(w.t, err)
	return ts
}

// checkPace lets the groups idle for longer than they remember commits. Timestamps must have gone on at the pace of
// real time, and every group must take writes (S14).
func (w *world) checkPace() {
	first, began := w.stamp(), time.Now()
	time.Sleep(w.recordAge + 3*time.Second)
	passed := time.Duration((w.stamp()-first)>>schema.LogicalBits) * time.Millisecond
	require.InDelta(w.t, time.Since(began), passed, float64(time.Second), "timestamps have lost their pace (S14)")
	for k := range byte(12) {
		require.Equal(w.t, committed, w.transactAt(w.nodes[int(k)%len(w.nodes)], txn.ReadCommitted, true, writeRow(k)), "row %d (S14)", k)
	}
}

// replaceManager crashes the manager, and starts it again once another node has taken over.
func (w *world) replaceManager() {
	old := w.manager()
	w.crash(old)
	for w.manager() == old {
		time.Sleep(100 * time.Millisecond)
	}
	w.restart(old)
	time.Sleep(tso.MaxAhead) // a new leader begins at the bound of the last, where timestamps stand still
	w.settle()
}

// The wall clocks jump in both directions, first all and then only the manager's, which is lost afterwards. Commits go on,
// a date from before the jumps keeps its timestamp, and one that was shown twice has none.
func TestClockSteps(t *testing.T) {
	gotest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		w.startWithRows()
		before, early := w.stamp(), w.manager().clock()
		time.Sleep(time.Second)
		after := w.stamp()
		time.Sleep(time.Minute)
		w.checkPace()

		repeated := w.manager().clock().Add(-20 * time.Second)
		stepClocks(-30*time.Second, w.nodes...)
		w.checkPace()
		time.Sleep(30 * time.Second)
		require.Equal(t, tso.Ambiguous, w.stampOf(repeated))

		stepClocks(year, w.nodes...)
		w.checkPace()
		stepClocks(-year, w.nodes...)
		w.checkPace()

		for _, by := range []time.Duration{2 * year, -time.Hour} {
			wrong := w.manager()
			stepClocks(by, wrong)
			w.checkPace()
			stepClocks(-by, wrong)
			w.replaceManager()
			w.checkPace()
		}
		ts := w.stampOf(early)
		require.True(t, before <= ts && ts < after, "%d is not in [%d, %d) (S14)", ts, before, after)
		w.settle()
		w.check()
	})
}

// Random worlds keep all their rules while the clocks of single nodes jump back and forth.
func TestWorldsWithClockSteps(t *testing.T) {
	gotest.Slow(t)
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, seed)
				ctx, stop := context.WithCancel(t.Context())
				var stepper sync.WaitGroup
				defer func() { stop(); stepper.Wait() }()
				rng := rand.New(rand.NewPCG(seed, 0))
				steps := []time.Duration{2 * time.Second, time.Minute, year}
				stepper.Go(func() {
					every(ctx, 300*time.Millisecond, func(context.Context) {
						w.nodes[rng.IntN(len(w.nodes))].stepped.Store(int64(steps[rng.IntN(len(steps))]) * int64(rng.IntN(3)-1))
					})
				})
				w.run()
			})
		})
	}
}
