package admission

import (
	"context"
	"sync"
	"time"
)

// bulkTurn is how long one bulk write keeps the others waiting at most. Its group may have lost its
// majority, which must not stop the loads of other groups.
const bulkTurn = 50 * time.Millisecond

// AdmitBulk returns when a large entry may go into the log. The caller calls done once it is applied.
// All groups share the log's syncs, so while small commits are delayed, such entries go one at a time.
func (c *Controller) AdmitBulk(ctx context.Context) (done func(), err error) {
	if c == nil || !c.commitsAreDelayed() {
		return func() {}, nil
	}
	select {
	case c.bulk <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	release := sync.OnceFunc(func() { <-c.bulk })
	expiry := time.AfterFunc(bulkTurn, release)
	return func() {
		expiry.Stop()
		release()
	}, nil
}
