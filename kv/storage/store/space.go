package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
)

const (
	// compactionCategory is what Pebble calls the output files of compactions, but not of flushes.
	compactionCategory = "pebble-compaction"
	// spaceCheckBytes is how much of a file a compaction writes before each check of the free space.
	// A compaction that keeps less than that always succeeds, so deleted data can always be dropped.
	spaceCheckBytes = 1 << 20
	// compactionPause is how long large compactions are held back after one was abandoned. Pebble
	// would otherwise retry at once, and keep the disk both busy and full.
	compactionPause = 10 * time.Second
	// repickEvery is how long one compaction waits during that pause before it is cancelled. A
	// waiting compaction locks its input, and only a newly picked one sees the latest deletions.
	repickEvery = 500 * time.Millisecond
)

// errAbandoned marks the error of a compaction that was given up. The store remains usable.
var errAbandoned = errors.New("abandoned a compaction")

// compactionGuard keeps compactions from filling the disk. A compaction deletes its input only at
// its end, so it may need as much free space as the whole store takes. Its output cannot be
// predicted, because it drops deleted data. The guard therefore lets every compaction start, and
// fails its writes when Options.CheckCompactionSpace does. Pebble then deletes the output.
type compactionGuard struct {
	mu       sync.Mutex
	resumeAt time.Time
	// manual has the cancel function of each running call of Store.Compact.
	manual map[context.Context]context.CancelCauseFunc

	// stuck wakes Store.applyDeletions, and reclaim wakes Store.reclaim.
	stuck, reclaim chan struct{}
	// applyingDeletions is set while Store.applyDeletions runs.
	applyingDeletions atomic.Bool
}

// abandon pauses the compactions and ends the calls of Store.Compact with err. Those calls could
// otherwise wait for ever behind an automatic compaction that does not fit.
func (g *compactionGuard) abandon(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.resumeAt = time.Now().Add(compactionPause)
	for _, cancel := range g.manual {
		cancel(err)
	}
	background.Signal(g.stuck)
}

func (g *compactionGuard) remainingPause() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Until(g.resumeAt)
}

// runManual calls compact with a context that ends when a compaction is abandoned.
func (g *compactionGuard) runManual(ctx context.Context, compact func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	g.mu.Lock()
	if g.manual == nil {
		g.manual = map[context.Context]context.CancelCauseFunc{}
	}
	g.manual[ctx] = cancel
	g.mu.Unlock()

	err := compact(ctx)

	g.mu.Lock()
	delete(g.manual, ctx)
	g.mu.Unlock()
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, errAbandoned) {
		return cause
	}
	return err
}

// compactionFS applies the store's compactionGuard to the files that compactions write.
type compactionFS struct {
	FS
	s *Store
}

// Create implements FS.
func (c compactionFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := c.FS.Create(name, category)
	if err == nil && category == flushCategory {
		return &flushFile{File: f, s: c.s, task: c.s.opts.Admission.NewJobTask(admission.Vital)}, nil
	}
	if err != nil || category != compactionCategory {
		return f, err
	}
	return &compactionFile{File: f, s: c.s, name: name}, nil
}

// Unwrap implements FS.
func (c compactionFS) Unwrap() FS { return c.FS }

// compactionFile is an output file of a compaction.
type compactionFile struct {
	vfs.File
	s         *Store
	name      string
	isRefused bool // a write has failed for lack of space
	unchecked int  // bytes written since the last check of the free space
}

// Write implements vfs.File.
func (f *compactionFile) Write(p []byte) (int, error) {
	if f.unchecked += len(p); f.unchecked > spaceCheckBytes {
		if err := f.s.admitCompaction(); err != nil {
			f.isRefused = true
			return 0, err
		}
		f.unchecked = 0
	}
	// Pebble counts keys between its own calls, which is too rare for parts and long rows.
	f.s.scheduler.pace()
	return f.File.Write(p)
}

// Close implements vfs.File.
func (f *compactionFile) Close() error {
	err := f.File.Close()
	if f.isRefused && strings.HasSuffix(f.name, blobExtension) {
		_ = f.s.fs.Remove(f.name) // Pebble would leave it until its next start, which also makes up for an error here
	}
	return err
}

// admitCompaction returns nil if a compaction may write more. Its usual error is Pebble's own for a
// cancellation, because after any other error Pebble's automatic compactions avoid the same keys for
// 30 seconds, even if they are deleted meanwhile. Only applyDeletions needs that, because its manual
// compactions would otherwise never get a turn.
func (s *Store) admitCompaction() error {
	applyingDeletions := s.compactions.applyingDeletions.Load()
	if pause := s.compactions.remainingPause(); pause > 0 && !applyingDeletions {
		select {
		case <-time.After(min(pause, repickEvery)):
		case <-s.closing:
		}
		return pebble.ErrCancelledCompaction
	}
	err := s.opts.CheckCompactionSpace()
	if err == nil {
		return nil
	}
	err = fmt.Errorf("%w: %w", errAbandoned, err)
	s.compactions.abandon(err)
	if s.opts.Logger != nil {
		s.opts.Logger.Warn("postponed a compaction that does not fit on the disk; delete data or enlarge the disk",
			slog.String("store", logName))
	}
	if applyingDeletions {
		time.Sleep(repickEvery) // there is no other pause before the next compaction
		return err
	}
	return pebble.ErrCancelledCompaction
}
