package replica

import (
	"fmt"
	"log/slog"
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

// runReclaimer is the goroutine that gives the disk space of the logs back once writes have ended.
func (h *Host) runReclaimer() {
	t := time.NewTicker(max(h.opts.FlushIdle/quietChecks, h.opts.Tick))
	defer t.Stop()
	var written int64
	quietFor, shrunkAt := 0, int64(-1)
	for {
		select {
		case <-h.ctx.Done():
			return
		case <-t.C:
		}
		before := written
		written = h.opts.Log.Written()
		if quietFor++; written-before >= quietBytes {
			quietFor, shrunkAt = 0, -1
		}
		h.quiet.Store(quietFor >= quietChecks)
		if quietFor < quietChecks {
			continue
		}
		var live, unflushed int64
		for _, g := range h.list() {
			live += g.log.Bytes()
			unflushed += g.log.Unflushed()
		}
		var err error
		switch {
		case unflushed >= truncateBytes:
			err = h.opts.Data.Flush() // the workers truncate the logs before the next check
		case shrunkAt < 0 || max(live-shrunkAt, shrunkAt-live) >= truncateBytes:
			shrunkAt = live
			h.opts.Log.Shrink()
		}
		if err != nil && h.ctx.Err() == nil {
			h.logger.Warn("failed to reclaim the disk space of the logs", slog.Any("error", err))
		}
	}
}

// runLogCleaner is the goroutine that releases the log files that truncations have emptied.
func (h *Host) runLogCleaner() {
	t := time.NewTicker(2 * h.opts.Tick)
	defer t.Stop()
	for {
		select {
		case <-h.ctx.Done():
			return
		case <-t.C:
		}
		if err := h.opts.Log.Clean(h.ctx); err != nil {
			h.fatal(fmt.Errorf("release log files: %w", err))
			return
		}
	}
}
