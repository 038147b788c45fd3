package packedindex

import (
	"bytes"
	"slices"
	"sync"

	"github.com/dejaq/fasti/meta/schema"
)

// Consumers of a queue take the rows at the start of a range, and each new lease would look up all listed
// rows that they have taken. So a node remembers up to where the listed entries of a range are outdated.
//
// A later write can make such an entry right again, but it then stores that entry. Only a new list removes
// stored entries. If the old list had an exact commit, the new one has another stamp, because the shard has
// had commits since. So what is known about a stamp stays true for all later reads.

const (
	// minConsumed is how many outdated entries in a row are worth remembering.
	minConsumed = 32
	// maxConsumedRanges and maxConsumedKey bound the ranges of a node, and the bytes of each of their bounds.
	maxConsumedRanges, maxConsumedKey = 4096, 256
	// maxFrontiers bounds the states of one range. Concurrent leases read at different timestamps.
	maxFrontiers = 8
)

// Consumed remembers the outdated starts of ranges. The zero value is ready, and it is safe for concurrent use.
type Consumed struct {
	mu     sync.Mutex
	ranges map[rangeStart][]frontier
}

// rangeStart names the lower bound of a range in one list.
type rangeStart struct {
	place
	index schema.TableID
	stamp stamp
	low   string
}

// frontier says that the listed entries of a range below entry were outdated at a timestamp. The frontiers
// of a range ascend in both.
type frontier struct {
	entry []byte
	at    schema.Timestamp
}

// frontierAt returns the entry at which a read at a timestamp may begin, or nil.
func (c *Consumed) frontierAt(start rangeStart, at schema.Timestamp) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range slices.Backward(c.ranges[start]) {
		if f.at <= at {
			return f.entry
		}
	}
	return nil
}

// advance records that a read at a timestamp has found only outdated entries below one.
func (c *Consumed) advance(start rangeStart, entry []byte, at schema.Timestamp) {
	if max(len(start.low), len(entry)) > maxConsumedKey {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	known, ok := c.ranges[start]
	if !ok && len(c.ranges) == maxConsumedRanges {
		for random := range c.ranges {
			delete(c.ranges, random)
			break
		}
	}
	if n := len(known); n > 0 && (at < known[n-1].at || bytes.Compare(entry, known[n-1].entry) <= 0) {
		return
	}
	if c.ranges == nil {
		c.ranges = map[rangeStart][]frontier{}
	}
	c.ranges[start] = thin(append(known, frontier{bytes.Clone(entry), at}))
}

// thin keeps frontiers within their bound, at distances that grow with their age. A slow reader then still
// finds one that is not much older than its snapshot.
func thin(all []frontier) []frontier {
	if len(all) <= maxFrontiers {
		return all
	}
	now := all[len(all)-1].at
	loss := func(i int) float64 { return float64(all[i+1].at-all[i-1].at) / float64(1+now-all[i-1].at) }
	least := 1
	for i := 2; i < len(all)-1; i++ {
		if loss(i) < loss(least) {
			least = i
		}
	}
	return slices.Delete(all, least, least+1)
}

// consumedRun follows the outdated entries at the start of one read of a range.
type consumedRun struct {
	// known is nil once the run has ended, and for a read that remembers nothing.
	known *Consumed
	start rangeStart
	count int
	// hasSkipped says that the read began at a frontier.
	hasSkipped bool
}

// note takes a batch from which the changeFilter has removed so many entries at the start, the last of which is last.
func (r *consumedRun) note(left *batch, removed int, last []byte, at schema.Timestamp) {
	if r.count += removed; r.known != nil && removed > 0 && r.count >= minConsumed {
		r.known.advance(r.start, last, at)
	}
	if left.len() > 0 {
		r.known = nil
	}
}
