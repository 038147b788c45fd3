package store

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dejaq/fasti/kv/base/background"
)

// logger passes Pebble's words on.
type logger struct{ s *Store }

func (l logger) Infof(format string, args ...any) {
	if l.s.opts.Logger != nil {
		l.s.opts.Logger.Debug("pebble", slog.String("store", logName), slog.String("message", fmt.Sprintf(format, args...)))
	}
}

func (l logger) Errorf(format string, args ...any) {
	if l.s.opts.Logger != nil {
		l.s.opts.Logger.Error("pebble", slog.String("store", logName), slog.String("message", fmt.Sprintf(format, args...)))
	}
}

// Fatalf is where Pebble's default would end the process: a failed commit, sync or
// manifest. If it returns, Apply finds s.failed.
func (l logger) Fatalf(format string, args ...any) {
	l.Errorf(format, args...)
	l.s.abort(fmt.Errorf(format, args...))
}

// failedRetryPause is the time between the attempts of a flush or compaction that keeps failing.
const failedRetryPause = 100 * time.Millisecond

// failInBackground fails the store because of a flush or a compaction.
func (s *Store) failInBackground(err error) {
	s.fail(err)
	if s.opts.Park {
		// Pebble retries at once, which would keep a core of the surviving process busy.
		time.Sleep(failedRetryPause)
	}
}

// listener turns the events that matter into calls. All other fields are filled
// by Pebble with functions that do nothing.
func (s *Store) listener() *pebble.EventListener {
	l := &pebble.EventListener{}
	l.BackgroundError = func(err error) {
		if Damage(err) != nil {
			return // a compaction has met what DataCorruption tells of: its tables stay
		}
		// A compaction gives way to an excise, a Close or a full disk; that is no failure.
		if errors.Is(err, pebble.ErrCancelledCompaction) || errors.Is(err, errAbandoned) || s.closed.Load() {
			return
		}
		s.failInBackground(fmt.Errorf("background: %w", err))
	}
	l.DataCorruption = func(i pebble.DataCorruptionInfo) {
		d := damageAt(i.Path, i.Details)
		// Who reads gets it as an error; what other files hold is as good as ever.
		s.noteDamage(d)
	}
	l.FlushBegin = func(pebble.FlushInfo) { s.flush.begin() }
	l.FlushEnd = func(i pebble.FlushInfo) {
		s.flush.isRunning.Store(false)
		s.flush.ended.Add(1)
		// A queued excision or ingestion reads existing files when it is flushed. Pebble retries it for
		// ever and flushes nothing behind it, so this damage stops the whole store.
		if d := Damage(i.Err); d != nil && !s.closed.Load() {
			s.failInBackground(fmt.Errorf("flush: %w", d))
		}
		background.Signal(s.flushed)
		if i.Err == nil && s.opts.OnFlush != nil {
			s.opts.OnFlush()
		}
	}
	l.CompactionBegin = s.noteCompaction
	l.CompactionEnd = func(i pebble.CompactionInfo) { s.compacting.Delete(i.JobID) }
	l.DiskSlow = s.slow
	l.WriteStallBegin = func(i pebble.WriteStallBeginInfo) {
		if s.opts.Logger != nil {
			s.opts.Logger.Warn("writes are stalled until the store has flushed or compacted",
				slog.String("store", logName), slog.String("reason", i.Reason))
		}
	}
	return l
}

const (
	// StallWarning is how long one disk operation may take before the disk counts as stalled.
	StallWarning = 10 * time.Second
	// StallLimit is how long it may take before the node gives up. Nothing can be acknowledged
	// meanwhile, and a process that ends lets other nodes take over.
	StallLimit = 30 * time.Second
	// stallTick is how long a stall counts after it was last seen: Pebble looks each 2 s.
	stallTick = 5 * time.Second
)

// slow hears of an operation of the disk that is not over after 5 s, again each 2 s.
func (s *Store) slow(i pebble.DiskSlowInfo) {
	if i.Duration < StallWarning {
		return
	}
	s.stalled.Store(time.Now().UnixNano())
	if s.opts.Logger != nil {
		s.opts.Logger.Warn("a disk operation is stalled; check the disk",
			slog.String("store", logName), slog.String("path", i.Path),
			slog.String("operation", i.OpType.String()), slog.Duration("for", i.Duration))
	}
	if i.Duration >= StallLimit {
		s.fail(fmt.Errorf("disk is stalled: %s of %s has not finished after %v", i.OpType, i.Path, i.Duration.Round(time.Second)))
	}
}

// Stalled reports whether the disk has been busy with one operation for more than 10 s.
// After 30 s the store fails (S4).
func (s *Store) Stalled() bool {
	at := s.stalled.Load()
	return at != 0 && time.Since(time.Unix(0, at)) < stallTick
}
