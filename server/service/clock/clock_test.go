package clock

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

const year = 365 * 24 * time.Hour

// firstOf returns the Clock of the first of some nodes, whose clocks are wrong by the offsets.
func firstOf(offsets []time.Duration) *Clock {
	options := func(node schema.NodeID) Options {
		return Options{Self: node, Own: func() time.Time { return time.Now().Add(offsets[node]) }}
	}
	o := options(0)
	o.Others = func() []schema.NodeID { return []schema.NodeID{1, 2, 3, 4}[:len(offsets)-1] }
	o.Call = func(ctx context.Context, node schema.NodeID, _ string, request []byte) ([]byte, error) {
		return New(options(node)).Answer(ctx, request)
	}
	return New(o)
}

// Range covers the times that the nodes use, and leaves out a clock that its node does not trust.
func TestRange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const s = time.Second
		for _, c := range []struct {
			slowest, fastest time.Duration
			offsets          []time.Duration
		}{
			{s, s, []time.Duration{s}},
			{-4 * s, 0, []time.Duration{0, -4 * s}},
			{-5 * s, 5 * s, []time.Duration{5 * s, 0, -5 * s}},
			{0, 2 * s, []time.Duration{0, 2 * s, year}},
			{-s, 0, []time.Duration{year, 0, -s}},
		} {
			clock := firstOf(c.offsets)
			clock.Compare(t.Context())
			time.Sleep(time.Minute)
			slowest, fastest := clock.Range()
			require.Equal(t, []time.Duration{c.slowest, c.fastest}, []time.Duration{time.Until(slowest), time.Until(fastest)}, "%v", c)
		}
	})
}

// A node's time is its own while that is near the median, and the median otherwise. Its clock jumps
// only after the comparison.
func TestMedian(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			own, want time.Duration
			others    []time.Duration
		}{
			{year, 0, []time.Duration{0}},
			{0, 0, []time.Duration{year}},
			{year, 0, []time.Duration{0, 0}},
			{-year, 0, []time.Duration{0, 0}},
			{time.Second, time.Second, []time.Duration{0, 0}},
			{0, 0, []time.Duration{-year, 0}},
			{year, 0, []time.Duration{year, 0, 0}},
			{year, 0, []time.Duration{year, 0, 0, -year}},
		} {
			offsets := append([]time.Duration{0}, c.others...)
			clock := firstOf(offsets)
			clock.Compare(t.Context())
			offsets[0] = c.own
			time.Sleep(time.Minute)
			now, err := clock.Confirmed()
			require.NoError(t, err)
			require.Equal(t, c.want, time.Until(now), "%v", c)
			require.Equal(t, c.own-c.want, clock.Skew(), "%v", c)
		}
	})
}

// Sessions follow a majority of the clocks, but not a single other one.
func TestNowNeedsMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, offsets := range [][]time.Duration{{0, -year}, {0, year}, {year, 0, 0}, {-year, 0, 0}, {year, 0, 0, 0}} {
			clock := firstOf(offsets)
			clock.Compare(t.Context())
			require.Zero(t, time.Until(clock.Now()), "%v", offsets)
		}
	})
}

// The time is confirmed from the first answer on, until the other nodes have long been silent.
func TestUnconfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := firstOf([]time.Duration{0, 0})
		_, err := clock.Confirmed()
		require.Error(t, err)
		clock.Compare(t.Context())
		clock.opts.Call = func(context.Context, schema.NodeID, string, []byte) ([]byte, error) { return nil, errors.New("down") }
		for range maxMissed {
			_, err = clock.Confirmed()
			require.NoError(t, err)
			clock.Compare(t.Context())
		}
		_, err = clock.Confirmed()
		require.Error(t, err)
	})
}

// No request makes a Clock panic.
func FuzzAnswer(f *testing.F) {
	f.Add([]byte{1, 2})
	f.Fuzz(func(t *testing.T, request []byte) {
		clock := firstOf([]time.Duration{0})
		if _, err := clock.Answer(t.Context(), request); err != nil {
			require.Zero(t, clock.Skew())
		}
	})
}
