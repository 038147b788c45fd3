package tick

import (
	"context"
	"time"
)

// maxStep is the coarsest grid. Longer intervals end on a whole second, and so keep their length.
const maxStep = time.Second

// Until returns the pause before the next run of a job with the given interval. The pause differs from
// the interval by at most half of it, and by at most half a second.
func Until(interval time.Duration) time.Duration {
	now := time.Now()
	return now.Add(interval).Round(min(interval, maxStep)).Sub(now)
}

// After is time.After with the pause that Until returns.
func After(interval time.Duration) <-chan time.Time { return time.After(Until(interval)) }

// Sleep waits for exactly d, or until ctx ends. It returns the cause of that end, or nil while ctx is live.
func Sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}
