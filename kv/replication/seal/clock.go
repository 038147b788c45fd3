package seal

import (
	"sync"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

// lagValidFor is how long a measured lag counts if no further timestamp is taken.
const lagValidFor = 2 * time.Second

// maxAhead is how far timestamps are ahead of a right clock after a restart.
const maxAhead = 3 * time.Second

// timestampClock follows the oracle's clock, which stops during a large commit. By the real clock, all
// shards would look idle then. It does not ask the oracle, because that would make an idle node write.
type timestampClock struct {
	mu sync.Mutex
	// newest was the node's newest timestamp at seenAt, and has been so since about changedAt.
	newest            schema.Timestamp
	seenAt, changedAt time.Time
	lag               time.Duration
}

// now returns the oracle's time, given the newest timestamp that the node has seen.
func (c *timestampClock) now(newest schema.Timestamp) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if newest != c.newest {
		// The timestamp was taken after the previous call.
		c.newest, c.changedAt = newest, now
		c.lag = max(0, c.seenAt.Sub(time.UnixMilli(int64(newest>>schema.LogicalBits))))
	} else if now.Sub(c.changedAt) > lagValidFor {
		c.lag = 0
	}
	c.seenAt = now
	// Timestamps go on after the wall clock has been set back.
	if paced := time.UnixMilli(int64(newest >> schema.LogicalBits)).Add(now.Sub(c.changedAt)); newest != 0 && paced.Sub(now) > maxAhead {
		return paced
	}
	return now.Add(-c.lag)
}

// ago returns the timestamp of so long ago.
func (s *Sealer) ago(d time.Duration) schema.Timestamp {
	var newest schema.Timestamp
	if s.opts.NewestTimestamp != nil {
		newest = s.opts.NewestTimestamp()
	}
	return schema.Timestamp(s.clock.now(newest).Add(-d).UnixMilli()) << schema.LogicalBits
}
