package sim

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// TestCancelledForwarding cancels a forwarded write at each of its stages. The statement must end promptly,
// with its result or with no effect. The check of the history verifies the effect.
func TestCancelledForwarding(t *testing.T) {
	gotest.Slow(t)
	const promptly = 100 * time.Millisecond
	whileRunning := func(c troupe, cancel func()) {
		c.runHook.Store(new(func(ctx context.Context) {
			cancel()
			<-ctx.Done()
		}))
	}
	for _, s := range []struct {
		name string
		// stage arranges for cancel to be called.
		stage  func(c troupe, cancel func())
		want   error
		within time.Duration
	}{
		{"the result is on its way", func(c troupe, cancel func()) {
			c.net.beforeReply.Store(new(func() {
				time.Sleep(100 * time.Millisecond) // until the leader has committed
				cancel()
				time.Sleep(promptly / 2)
			}))
		}, nil, promptly},
		{"the leader runs until it is stopped", whileRunning, context.Canceled, promptly},
		{"the leader finishes before the cancellation arrives", func(c troupe, cancel func()) {
			c.net.paused.Store(&pausedCall{"forward.cancel", func() { time.Sleep(promptly / 2) }})
			c.runHook.Store(new(func(context.Context) { cancel() }))
		}, nil, promptly},
		{"the first cancellation is lost", func(c troupe, cancel func()) {
			c.net.delayNext("forward.cancel")
			whileRunning(c, cancel)
		}, context.Canceled, promptly},
		{"the leader does not react", func(c troupe, cancel func()) {
			c.runHook.Store(new(func(context.Context) {
				cancel()
				time.Sleep(11 * time.Second)
			}))
		}, context.Canceled, 11*time.Second + promptly},
	} {
		t.Run(s.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1)
				defer w.stop()
				w.inOneGroup, w.recordAge = true, time.Minute
				w.startWithRows()
				c, cancelledAt := w.newTroupe(), make(chan time.Time, 1)
				o := c.autocommitIn(c.follower, write, 1, func(ctx context.Context) context.Context {
					ctx, cancel := context.WithCancel(ctx)
					s.stage(c, func() {
						cancelledAt <- time.Now()
						cancel()
					})
					return ctx
				}, func() error { return nil })
				require.True(t, o.isForwarded)
				require.ErrorIs(t, o.err, s.want)
				require.Len(t, cancelledAt, 1)
				require.Less(t, time.Since(<-cancelledAt), s.within)
				w.settle()
				w.check()
			})
		})
	}
}
