package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// chunkWork is about the time that the replicas spend on a staged MiB, including its flush.
const chunkWork = 25 * time.Millisecond

// bulkThrottle slows the staged writes of a Host while its store's compactions are behind, or while
// they delay small commits. Those stage nothing, and so pass.
type bulkThrottle struct {
	// pause is the current store.BulkPause.
	pause atomic.Int64

	mu sync.Mutex
	// next is when the pauses of all waiting writers are over. They add up, so more writers are no faster.
	next time.Time
	// rest is the pause that the small commits need after each chunk; see admission.Controller.RestFor.
	rest atomic.Int64
}

// wait returns when so many bytes may be written.
func (b *bulkThrottle) wait(ctx context.Context, bytes int) error {
	pause := time.Duration(max(b.pause.Load(), b.rest.Load()) * int64(bytes) >> 20)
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
