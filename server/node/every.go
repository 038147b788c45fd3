package node

import (
	"context"
	"time"
)

// sleep waits for d, and reports whether ctx is still live.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// every calls f at once and then in intervals, in a goroutine of its own, until the function
// that it returns: that waits for f, whose context has ended.
func every(interval time.Duration, f func(ctx context.Context)) (end func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for ctx.Err() == nil {
			f(ctx)
			select {
			case <-ctx.Done():
			case <-tick.C:
			}
		}
	}()
	return func(context.Context) error {
		cancel()
		<-done
		return nil
	}
}
