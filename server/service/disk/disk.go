// Package disk keeps a node from filling its disk: a write that fails for want of space
// ends the process, and what would free space, a DELETE for instance, writes first.
//
//	free space         what happens
//	below Marks.Low    statements that make data grow get 53100; all others go on, those that
//	                   free space above all, and so do commits, retention and compactions
//	below 1.5 × Last   compactions that write more than a little are abandoned and retried later
//	below Marks.Last   the node is asked to stop in order
//
// All end by themselves when there is space again.
//
// A ballast file reserves space for a start on a full disk (ballast.go). It is removed when the node
// starts with little free space, so that the node can recover and an operator can delete data. The
// node then runs on less than Marks.Last if it must. The ballast is created again when it fits above
// Marks.Low.
package disk

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// interval is how often the free space is looked at: at 1 GB/s a quarter of what lies
// between the marks of a large disk.
const interval = 250 * time.Millisecond

// reclaimEvery is how many intervals lie between two calls of Options.Reclaim.
const reclaimEvery = 12

// reclaimAfter is how long those calls go on once the disk is no longer nearly full. A call often
// frees just enough to pass the mark, by shrinking the logs. A table that the operator drops at about
// that time would otherwise keep its space until a compaction happens to reach it.
const reclaimAfter = 2 * time.Minute

// startBytes has room for the log files that a start makes.
const startBytes = 96 << 20

// Marks are bytes of free space.
type Marks struct{ Low, Last uint64 }

// MarksOf returns the marks of a disk of so many bytes. Low is a 20th of it, but room for
// what is in memory when it is reached (256 MiB) and not more than 4 GiB; Last is an eighth of
// that, but startBytes at least and half of it at most.
func MarksOf(total uint64) Marks {
	low := min(max(total/20, 256<<20), 4<<30, total/4)
	return Marks{Low: low, Last: min(max(low/8, startBytes), low/2)}
}

// start is the free space that a node wants to start with, and the default ballast's limit: its new
// log files and what it recovers must not take it below Last, or it would stop at once.
func (m Marks) start() uint64 { return m.Last + min(m.Last, startBytes) }

// lastWith returns the mark at which a node stops that has started with only so many free bytes.
func (m Marks) lastWith(free uint64) uint64 { return min(m.Last, free-min(free/2, startBytes)) }

// Options says what a Watcher watches. Dir and Stop are required.
type Options struct {
	// Dir is the data directory.
	Dir string
	// FS is where Dir lies. Default: the disk.
	FS store.FS
	// Ballast is the size of the ballast in bytes. Default: it grows with Stores.
	Ballast int64
	// Stores are the directories whose files a start may have to rewrite.
	Stores []string
	// Stop is called once, from a goroutine of the Watcher, when the node must stop in
	// order. It must not call Close.
	Stop func(error)
	// Reclaim is called each few seconds while the disk is nearly full and shortly after, to give back what
	// is not needed any more. Default: nothing.
	Reclaim func()
	// Logger hears when marks are passed. Default: nothing.
	Logger *slog.Logger
	// Background runs the watch. It may be nil.
	Background *background.Registry
}

// Watcher watches the free space. Its methods may be called by any number of goroutines;
// a nil Watcher has all the space it wants.
type Watcher struct {
	opts        Options
	free, total atomic.Uint64
	full        atomic.Bool   // free is below Marks.Low
	ballast     uint64        // its size; of the goroutine
	lowered     atomic.Uint64 // replaces Marks.Last after a start on a full disk, else 0
	warned      bool          // Options.Ballast was reported not to fit; of the goroutine
	stopped     bool          // Stop was called; of the goroutine
	stopJob     func()
}

// Watch looks at the disk, which must have room for a start, and watches it until Close.
func Watch(o Options) (*Watcher, error) {
	if o.FS == nil {
		o.FS = store.DiskFS()
	}
	if o.Reclaim == nil {
		o.Reclaim = func() {}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	w := &Watcher{opts: o}
	if err := w.start(); err != nil {
		return nil, err
	}
	var reclaimUntil time.Time
	runs := 0
	watch := func(context.Context) {
		w.look(runs%resizeEvery == 0)
		if w.full.Load() {
			reclaimUntil = time.Now().Add(reclaimAfter)
		}
		if time.Now().Before(reclaimUntil) && runs%reclaimEvery == 0 {
			w.opts.Reclaim()
		}
		runs++
	}
	w.stopJob = o.Background.Start(context.Background(),
		background.Job{Name: "disk_space", Class: admission.Vital, Every: interval, Delay: tick.Until(interval), Run: background.Do(watch)})
	return w, nil
}

// start removes the ballast if the disk has too little for a start.
func (w *Watcher) start() error {
	marks, err := w.measure()
	if err != nil {
		return fmt.Errorf("free space of %s: %w", w.opts.Dir, err)
	}
	info, err := w.opts.FS.Stat(w.ballastPath())
	exists := err == nil
	if exists {
		w.ballast = allocated(info)
	}
	if exists && w.free.Load() < marks.start() {
		if err := w.opts.FS.Remove(w.ballastPath()); err != nil {
			return fmt.Errorf("remove ballast: %w", err)
		}
		w.ballast = 0
		w.opts.Logger.Warn("the disk is full: removed the ballast file so that the node can start; delete data or enlarge the disk")
		if marks, err = w.measure(); err != nil {
			return err
		}
	}
	free, needed := w.free.Load(), marks.lastWith(uint64(max(w.opts.Ballast, minBallast)))
	if free < needed {
		return fmt.Errorf("the disk of %s is full: %s are free, but the node needs %s to start", w.opts.Dir, size(free), size(needed))
	}
	w.lowered.Store(max(needed, marks.lastWith(free)))
	w.look(true)
	return nil
}

// measure reads the free space.
func (w *Watcher) measure() (Marks, error) {
	u, err := w.opts.FS.GetDiskUsage(w.opts.Dir)
	if err != nil {
		return Marks{}, err
	}
	w.free.Store(u.AvailBytes)
	w.total.Store(u.TotalBytes)
	return MarksOf(u.TotalBytes), nil
}

// look compares the free space with the marks, and may resize the ballast.
func (w *Watcher) look(resize bool) {
	marks, err := w.measure()
	if err != nil {
		w.opts.Logger.Warn("failed to read the free disk space", slog.Any("error", err))
		return
	}
	free := w.free.Load()
	// Space that appears on a nearly full disk may be gone a moment later, so resizing waits.
	// A missing ballast does not wait, because the writes that resume below could take its space.
	if w.ballast == 0 || resize && !w.full.Load() {
		w.resizeBallast(marks)
	}
	if free >= marks.start() {
		w.lowered.Store(0)
	}
	if full := free < marks.Low; w.full.Swap(full) != full {
		if full {
			w.opts.Logger.Error("the disk is nearly full: writes that add data are refused; delete data or enlarge the disk", slog.Uint64("free_bytes", free), slog.Uint64("needed_bytes", marks.Low))
		} else {
			w.opts.Logger.Info("the disk has free space again", slog.Uint64("free_bytes", free))
		}
	}
	if free < w.stopMark(marks) && !w.stopped {
		w.stopped = true
		w.opts.Stop(fmt.Errorf("the disk of %s is full: %s are free", w.opts.Dir, size(free)))
	}
}

// stopMark returns the free space below which the node stops.
func (w *Watcher) stopMark(marks Marks) uint64 { return cmp.Or(w.lowered.Load(), marks.Last) }

// CheckCompactionSpace returns an error if a running compaction must be abandoned, because it would
// soon make the node stop. The margin above that mark is for flushes and logs, which cannot wait.
// It reads the free space itself, because a compaction can use up the margin within one interval.
func (w *Watcher) CheckCompactionSpace() error {
	if w == nil {
		return nil
	}
	// The goroutine reports it if the free space cannot be read.
	if u, err := w.opts.FS.GetDiskUsage(w.opts.Dir); err == nil && u.AvailBytes < w.stopMark(MarksOf(u.TotalBytes))*3/2 {
		return sqlerr.New(sqlerr.DiskFull, "the disk has too little free space to rewrite the data").
			WithHint("Free space with TRUNCATE or DROP TABLE, or enlarge the disk.")
	}
	return nil
}

// Hint tells who is refused what helps.
const Hint = "Free space with DELETE, TRUNCATE, DROP TABLE or a shorter retention, or enlarge the disk. Writes then resume automatically."

// Room returns nil while data may grow, else the error that a statement gets which would
// let it.
func (w *Watcher) Room() error {
	if w == nil || !w.full.Load() {
		return nil
	}
	return sqlerr.New(sqlerr.DiskFull, "the disk is nearly full").
		WithDetail("%s of %s are free. Writes resume when %s are free.", size(w.free.Load()), size(w.total.Load()), size(MarksOf(w.total.Load()).Low)).
		WithHint("%s", Hint)
}

// Reserve returns nil until half of the way from Marks.Low to Marks.Last is taken, for what others have written
// already and may be giving space back: a snapshot.
func (w *Watcher) Reserve() error {
	free, total := w.Space()
	if m := MarksOf(total); free < (m.Low+m.Last)/2 {
		return fmt.Errorf("the disk is nearly full: %s are free", size(free))
	}
	return nil
}

// Spare returns how many bytes are left until the disk is nearly full. It is negative from then on.
func (w *Watcher) Spare() int64 {
	if w == nil {
		return math.MaxInt64
	}
	free, total := w.Space()
	return int64(min(free, math.MaxInt64)) - int64(MarksOf(total).Low)
}

// Shortage returns how many bytes are missing until twice Marks.Low are free. It is not positive if that many
// are. Data that is only kept as a precaution has to go then, well before writes are refused.
func (w *Watcher) Shortage() int64 {
	free, total := w.Space()
	return int64(2*MarksOf(total).Low) - int64(min(free, math.MaxInt64))
}

// Space returns the free bytes of the disk and all that it has, 0 when there is none.
func (w *Watcher) Space() (free, total uint64) {
	if w == nil {
		return 0, 0
	}
	return w.free.Load(), w.total.Load()
}

// Close ends the watching.
func (w *Watcher) Close() {
	w.stopJob()
}

func size(bytes uint64) string {
	if bytes >= 10<<30 {
		return fmt.Sprintf("%d GiB", bytes>>30)
	}
	return fmt.Sprintf("%d MiB", bytes>>20)
}
