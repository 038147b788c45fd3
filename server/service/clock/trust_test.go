package clock

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// A node without others believes a step forward only after the probation, or when it is told to.
func TestTrust(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var offset time.Duration
		o := Options{Own: func() time.Time { return time.Now().Add(offset) }, Others: func() []schema.NodeID { return nil }}
		c := New(o)
		expect := func(trusted, latest time.Duration) {
			t.Helper()
			c.Review()
			require.Equal(t, []time.Duration{trusted, latest}, []time.Duration{time.Until(c.Trusted()), time.Until(c.Latest())})
		}
		offset = year
		expect(0, year)
		time.Sleep(Probation - time.Second)
		expect(0, year)
		time.Sleep(time.Second)
		expect(year, year)

		offset = 0
		expect(0, year)
		c.Confirm()
		expect(0, 0)

		o.Last, offset = c.Memory(), maxDowntime
		c = New(o)
		expect(maxDowntime, maxDowntime)
		offset = year
		c = New(o)
		expect(0, year)
		c.Confirm()
		expect(year, year)
	})
}

// Sleep is no step. A step that is believed moves the trusted time, but the steady one only when it may catch up.
func TestSleepAndSteadyTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var slept, step time.Duration
		start := time.Now()
		c := New(Options{
			Own: func() time.Time { return time.Now().Add(slept + step) }, Uptime: func() time.Duration { return time.Since(start) + slept },
			Others: func() []schema.NodeID { return nil },
		})
		slept = year
		require.Equal(t, year, time.Until(c.Trusted()))
		require.Zero(t, c.Review())
		step = time.Minute
		require.Equal(t, step, c.Review())
		c.Confirm()
		require.Equal(t, []time.Duration{year + step, year}, []time.Duration{time.Until(c.Trusted()), time.Until(c.Steady())})
		c.CatchUp()
		require.Equal(t, year+step, time.Until(c.Steady()))
	})
}

// The probation adds up over short runs, unless the clock steps again between them.
func TestProbationOutlastsRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var offset time.Duration
		o := Options{Own: func() time.Time { return time.Now().Add(offset) }, Others: func() []schema.NodeID { return nil }}
		doubtAfter := func(off time.Duration) time.Duration {
			offset += off
			c := New(o)
			time.Sleep(Probation / 4)
			step := c.Review()
			o.Last = c.Memory()
			return step
		}
		const weekend = 3 * maxDowntime
		require.Zero(t, doubtAfter(0))
		require.Equal(t, weekend, doubtAfter(weekend))
		require.Equal(t, weekend+Probation/4, doubtAfter(Probation/4))
		require.Zero(t, doubtAfter(0))
		require.Equal(t, weekend, doubtAfter(weekend))
		require.Equal(t, weekend, doubtAfter(weekend), "the first weekend is believed")
		require.Equal(t, weekend+year, doubtAfter(year))
	})
}

// A machine without a battery clock starts in the past. The step back to the present is only as long as its downtime.
func TestStartWithUnsetClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var offset time.Duration
		o := Options{Own: func() time.Time { return time.Now().Add(offset) }, Others: func() []schema.NodeID { return nil }}
		o.Last, offset = New(o).Memory(), -20*year
		time.Sleep(time.Minute)
		c := New(o)
		c.Review()
		require.Equal(t, offset, time.Until(c.Trusted()))
		offset = 0
		require.Equal(t, time.Minute, c.Review())
	})
}
