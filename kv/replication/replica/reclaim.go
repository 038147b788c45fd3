package replica

import (
	"context"
	"fmt"
	"time"
)

const (
	// quietChecks is how many times per Options.FlushIdle the host measures its writes. It is quiet
	// after that many measurements in a row of less than quietBytes each. Some writes are allowed
	// because even a node without clients extends the timestamp oracle's bound.
	quietChecks = 3
	quietBytes  = 256 << 10
	// quietLogKeep replaces Options.LogKeep on a quiet host, except for replicas that the leader
	// knows to be behind.
	quietLogKeep = 1 << 20
)

func (h *Host) quietCheckInterval() time.Duration {
	return max(h.opts.FlushIdle/quietChecks, h.opts.Tick)
}

// newReclaimer returns the job that gives the disk space of the logs back once writes have ended.
func (h *Host) newReclaimer() func(context.Context) error {
	var written int64
	quietFor, shrunkAt := 0, int64(-1)
	return func(context.Context) error {
		before := written
		written = h.opts.Log.Written()
		if quietFor++; written-before >= quietBytes {
			quietFor, shrunkAt = 0, -1
		}
		h.quiet.Store(quietFor >= quietChecks)
		if quietFor < quietChecks {
			return nil
		}
		var live, unflushed int64
		for _, g := range h.list() {
			live += g.log.Bytes()
			unflushed += g.log.Unflushed()
		}
		switch {
		case unflushed >= truncateBytes:
			return h.opts.Data.Flush() // the workers truncate the logs before the next check
		case shrunkAt < 0 || max(live-shrunkAt, shrunkAt-live) >= truncateBytes:
			shrunkAt = live
			h.opts.Log.Shrink()
		}
		return nil
	}
}

// cleanLog releases the log files that truncations have emptied.
func (h *Host) cleanLog(ctx context.Context) {
	if err := h.opts.Log.Clean(ctx); err != nil {
		h.fatal(fmt.Errorf("release log files: %w", err))
	}
}
