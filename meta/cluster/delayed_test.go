package cluster

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/etcd"
)

// delayingLink keeps the next request back while delayNext is set, and reports a timeout for it.
type delayingLink struct {
	delayNext bool
	deliver   func()
}

func (l *delayingLink) Call(_ context.Context, apply func()) error {
	if l.delayNext {
		l.delayNext, l.deliver = false, apply
		return context.DeadlineExceeded
	}
	apply()
	return nil
}

func (*delayingLink) AwaitEvents(context.Context) {}

// A write of a descriptor that has timed out must not take effect after later generations.
func TestDelayedSetGroups(t *testing.T) {
	link := &delayingLink{}
	store, err := etcd.NewMemory().Connect(link, etcd.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, store.Close()) }()
	c, err := Open(t.Context(), store, Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close()) }()
	require.NoError(t, c.Lead(t.Context(), 1))

	link.delayNext = true
	for range 2 {
		next := *c.View().Group(1)
		next.Generation++
		require.NoError(t, c.SetGroups(t.Context(), []*Group{&next}))
	}
	link.deliver()
	v, err := c.Newest(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 3, v.Group(1).Generation)
}
