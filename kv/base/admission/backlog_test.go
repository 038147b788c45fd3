package admission

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// A backlog ends with as many admissions or cancellations as it had statements, however many come after it.
func TestBacklog(t *testing.T) {
	withCrowd(t, func(c *crowd) {
		var served []string
		watch := func(name string) Backlog { return c.WatchBacklog(func() { served = append(served, name) }) }
		c.queue(c.t.Context(), "a", Ticket{})
		require.True(c.t, watch("too short").IsServed())

		c.queue(c.t.Context(), "b", Ticket{})
		first := watch("first")
		ctx, cancel := context.WithCancel(c.t.Context())
		c.queue(ctx, "c", Ticket{})
		second := watch("second")
		c.queue(c.t.Context(), "d", Ticket{})

		c.next(1)
		require.False(c.t, first.IsServed())
		require.Empty(c.t, served)
		c.next(1)
		require.True(c.t, first.IsServed())
		require.False(c.t, second.IsServed())
		cancel()
		synctest.Wait()
		require.True(c.t, second.IsServed())
		require.Equal(c.t, []string{"first", "second"}, served)
	})
	require.True(t, (*Controller)(nil).WatchBacklog(nil).IsServed())
}
