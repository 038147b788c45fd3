package tso

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// withOracle runs a test in simulated time.
func withOracle(t *testing.T, test func(*testing.T, *node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := open(t, store.MemFS(), 1, time.Now)
		defer n.close(t)
		test(t, n)
	})
}

func (n *node) mustBook(t *testing.T, txn byte, lead time.Duration) schema.Timestamp {
	t.Helper()
	ts, err := n.Book(t.Context(), BookingRequest{Txn: replica.TxnID{txn}, Count: 10, Lead: lead})
	require.NoError(t, err)
	return ts
}

func (n *node) mustUpdate(t *testing.T, txn byte, action Action) schema.Timestamp {
	t.Helper()
	now, err := n.UpdateBooking(t.Context(), BookingUpdate{Action: action, Txn: replica.TxnID{txn}, Remaining: time.Second})
	require.NoError(t, err)
	return now
}

// The clock stops below a booking for as long as that is renewed, and then returns to the real time.
func TestClockWaitsForBooking(t *testing.T) {
	withOracle(t, func(t *testing.T, n *node) {
		booked := n.mustBook(t, 1, 100*time.Millisecond)
		require.Equal(t, booked, n.mustBook(t, 1, 100*time.Millisecond), "a repeated request")
		for range 10 {
			time.Sleep(time.Second)
			require.Less(t, n.mustUpdate(t, 1, Renew), booked)
		}
		require.EqualValues(t, stamp(time.Now()), n.mustUpdate(t, 1, Release))

		early := n.mustBook(t, 2, time.Second)
		require.Less(t, n.mustUpdate(t, 2, Release), early, "timestamps ran ahead of the real time")
		time.Sleep(time.Second)
		require.Greater(t, n.mustUpdate(t, 2, Release), early)

		silent := n.mustBook(t, 3, time.Second)
		time.Sleep(maxSilence + time.Second)
		require.Greater(t, n.mustUpdate(t, 3, Renew), silent)
	})
}

// Short commits pass a long one that has stopped the clock.
func TestShortBookingGoesFirst(t *testing.T) {
	withOracle(t, func(t *testing.T, n *node) {
		long := n.mustBook(t, 1, time.Second)
		time.Sleep(2 * time.Second)
		for range 20 {
			short := n.mustBook(t, 2, 10*time.Millisecond)
			time.Sleep(50 * time.Millisecond)
			require.Less(t, n.mustUpdate(t, 1, Renew), short)
			require.Greater(t, n.mustUpdate(t, 2, Release), short)
		}
		require.Less(t, n.mustUpdate(t, 1, Renew), long)
	})
}

// Random concurrent calls never get the same timestamp, and a restart skips all bookings (T4).
func TestBookedTimestampsAreUnique(t *testing.T) {
	fs, clock := store.MemFS(), newClock()
	n := open(t, fs, 1, clock.now)
	var ranges [4][][2]schema.Timestamp
	var callers errgroup.Group
	for i := range ranges {
		callers.Go(func() (err error) {
			rng := rand.New(rand.NewPCG(uint64(i), 1))
			for k := 0; k < 2000 && err == nil; k++ {
				var first schema.Timestamp
				count := 1 + rng.IntN(1<<rng.IntN(22))
				if clock.add(time.Millisecond); rng.IntN(20) > 0 {
					first, _, err = n.Now(t.Context(), count)
				} else {
					lead := time.Duration(rng.IntN(60)) * time.Millisecond
					first, err = n.Book(t.Context(), BookingRequest{Txn: replica.TxnID{byte(i), byte(k), byte(k >> 8)}, Count: count, Lead: lead})
					first -= schema.Timestamp(count - 1)
				}
				ranges[i] = append(ranges[i], [2]schema.Timestamp{first, first + schema.Timestamp(count)})
			}
			return err
		})
	}
	require.NoError(t, callers.Wait())
	all := slices.Concat(ranges[:]...)
	slices.SortFunc(all, func(a, b [2]schema.Timestamp) int { return cmp.Compare(a[0], b[0]) })
	for i := 1; i < len(all); i++ {
		require.LessOrEqual(t, all[i-1][1], all[i][0])
	}

	booked := n.mustBook(t, 9, MaxLead)
	n.close(t)
	n = open(t, fs, 2, clock.now)
	defer n.close(t)
	require.Greater(t, n.mustUpdate(t, 9, Renew), booked)
}

// Each moment of a stopped clock leads back to the last timestamp before it, and to an earlier one once its mark is merged.
func TestMomentsOfStoppedClock(t *testing.T) {
	withOracle(t, func(t *testing.T, n *node) {
		booked := n.mustBook(t, 1, 100*time.Millisecond)
		var moments, taken []schema.Timestamp
		for range maxLagMarks + 1000 {
			taken, moments = append(taken, n.mustUpdate(t, 1, Renew)), append(moments, LastOfMillisecond(time.Now()))
			time.Sleep(time.Millisecond)
		}
		require.Greater(t, n.mustUpdate(t, 1, Release), booked)
		taken = append(taken, booked)
		for i := 0; i < len(moments); i += 7 {
			at, err := n.Before(t.Context(), moments[i])
			require.NoError(t, err)
			require.Less(t, at, taken[i+1]-1, "a renewal takes two timestamps")
			require.True(t, at >= taken[i] || i < maxLagMarks*2/3 && at >= taken[i-1], i)
		}
		now := LastOfMillisecond(time.Now())
		at, err := n.Before(t.Context(), now)
		require.NoError(t, err)
		require.Equal(t, now, at)
	})
}
