package sim

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/txn"
)

// TestCancelledDelegation cancels a delegated write at each of its stages. The statement must end promptly,
// with its result or with no effect. The check of the history verifies the effect.
func TestCancelledDelegation(t *testing.T) {
	const (
		// A write of plainRow sends its result before its commit, and that of predictedRow does not.
		plainRow, predictedRow = 1, 2
		promptly               = 100 * time.Millisecond
	)
	// Each stage arranges for cancel to be called, and may return a function to call before Commit.
	type stage func(c troupe, cancel func()) (beforeCommit func())
	whileRunning := func(c troupe, cancel func()) func() {
		c.runHook.Store(new(func(ctx context.Context) {
			cancel()
			<-ctx.Done()
		}))
		c.net.beforeReply.Store(new(func() {})) // the site's refusal does not arrive after the end of the stream
		return nil
	}
	for _, s := range []struct {
		name   string
		rows   []byte
		stage  stage
		want   error
		within time.Duration
	}{
		{"the result is on its way", []byte{plainRow, predictedRow}, func(c troupe, cancel func()) func() {
			c.net.beforeReply.Store(new(func() {
				time.Sleep(100 * time.Millisecond) // until the site has committed
				cancel()
				time.Sleep(promptly / 2)
			}))
			return nil
		}, nil, promptly},
		{"the result has arrived", []byte{plainRow, predictedRow}, func(_ troupe, cancel func()) func() {
			return func() {
				time.Sleep(100 * time.Millisecond)
				cancel()
				time.Sleep(time.Millisecond)
			}
		}, nil, promptly},
		{"the site runs until it is stopped", []byte{plainRow, predictedRow}, whileRunning, context.Canceled, promptly},
		{"the site finishes before the abort arrives", []byte{plainRow}, func(c troupe, cancel func()) func() {
			c.net.paused.Store(&pausedCall{"group.decide", func() { time.Sleep(promptly / 2) }})
			c.runHook.Store(new(func(context.Context) { cancel() }))
			c.net.beforeReply.Store(new(func() { time.Sleep(promptly / 3) }))
			return nil
		}, nil, promptly},
		{"the first abort is lost", []byte{plainRow}, func(c troupe, cancel func()) func() {
			c.net.delayNext("group.decide")
			return whileRunning(c, cancel)
		}, context.Canceled, promptly},
		{"the group decides nothing", []byte{plainRow}, func(c troupe, cancel func()) func() {
			return whileRunning(c, func() {
				c.net.lostGroups.Store(c.group.ID(), true)
				cancel()
			})
		}, txn.ErrUnknown, 10*time.Second + promptly},
	} {
		t.Run(s.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1)
				defer w.stop()
				w.inOneGroup, w.recordAge = true, time.Minute
				w.startWithRows()
				for _, row := range s.rows {
					c := w.newTroupe()
					var beforeCommit func()
					cancelledAt := make(chan time.Time, 1)
					o := c.autocommitIn(c.follower, write, row, func(ctx context.Context) context.Context {
						ctx, cancel := context.WithCancel(ctx)
						beforeCommit = s.stage(c, func() {
							cancelledAt <- time.Now()
							cancel()
						})
						return ctx
					}, func() error {
						if beforeCommit != nil {
							beforeCommit()
						}
						return nil
					})
					c.net.lostGroups.Clear()
					require.True(t, o.isDelegated)
					require.ErrorIs(t, o.err, s.want, "row %d", row)
					require.Len(t, cancelledAt, 1)
					require.Less(t, time.Since(<-cancelledAt), s.within)
				}
				w.settle()
				w.check()
			})
		})
	}
}
