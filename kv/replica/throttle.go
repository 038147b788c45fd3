package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// bulkThrottle slows the staged writes of a Host while its store's compactions are behind. Small commits
// stage nothing, and so pass.
type bulkThrottle struct {
	// pause is the current store.BulkPause.
	pause atomic.Int64

	mu sync.Mutex
	// next is when the pauses of all waiting writers are over. They add up, so more writers are no faster.
	next time.Time
}

// wait returns when so many bytes may be written.
func (b *bulkThrottle) wait(ctx context.Context, bytes int) error {
	pause := time.Duration(b.pause.Load() * int64(bytes) >> 20)
	if pause == 0 {
		return nil
	}
	const longest = time.Second // far below the timeouts of calls between nodes
	b.mu.Lock()
	pause = min(pause+max(time.Until(b.next), 0), longest)
	b.next = time.Now().Add(pause)
	b.mu.Unlock()
	select {
	case <-time.After(pause):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
