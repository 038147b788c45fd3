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

		o.LastTrusted, offset = c.Trusted(), maxDowntime
		c = New(o)
		expect(maxDowntime, maxDowntime)
		offset = year
		c = New(o)
		expect(0, year)
		c.Confirm()
		expect(year, year)
	})
}
