package heal

import (
	"slices"
	"sync"
	"time"
)

const (
	// probeEvery is the pause between two syncs that measure the disk. All nodes sync the same few
	// bytes, so their times are comparable whatever their load.
	probeEvery = 500 * time.Millisecond
	// probeWindow is how many of these syncs are remembered.
	probeWindow = 6
	// stallAfter is how long one sync must wait for the disk to count as stalled.
	stallAfter = 1500 * time.Millisecond
	// slowAfter is how long each sync of the window must take for the disk to count as slow.
	slowAfter = 50 * time.Millisecond
	// slowFactor is how many times faster the peers must be, in either case.
	slowFactor = 8
)

// latency remembers how long the last syncs took.
type latency struct {
	mu     sync.Mutex
	recent [probeWindow]time.Duration
	count  int
	began  time.Time // of the running sync, zero for none
}

// measure times one sync. A failure counts like a success, because the stores report their own errors.
func (l *latency) measure(syncDisk func() error) {
	l.mu.Lock()
	l.began = time.Now()
	l.mu.Unlock()
	_ = syncDisk()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.recent[l.count%probeWindow], l.began = time.Since(l.began), time.Time{}
	l.count++
}

// syncTimes summarizes a node's recent syncs.
type syncTimes struct {
	Fastest time.Duration `json:"fastest"`
	Median  time.Duration `json:"median"`
	// Waiting is the age of the sync that has not returned yet.
	Waiting time.Duration `json:"waiting"`
}

func (l *latency) times() syncTimes {
	l.mu.Lock()
	defer l.mu.Unlock()
	sorted := l.recent
	slices.Sort(sorted[:])
	t := syncTimes{Fastest: sorted[0], Median: sorted[probeWindow/2]}
	if !l.began.IsZero() {
		t.Waiting = time.Since(l.began)
	}
	return t
}

// comparedTo returns stalled, slow or healthy. It judges this disk by its best sync and the peer's by
// a typical one, so that chance alone makes no node sick.
func (t syncTimes) comparedTo(peer syncTimes) fault {
	switch limit := slowFactor * max(peer.Median, peer.Waiting); {
	case t.Waiting >= max(stallAfter, limit):
		return stalled
	case t.Fastest >= max(slowAfter, limit):
		return slow
	}
	return healthy
}
