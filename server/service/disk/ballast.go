package disk

import (
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"syscall"

	"github.com/dejaq/fasti/kv/storage/store"
)

const (
	// ballastFile is the name of the ballast in the data directory.
	ballastFile = "BALLAST"
	// minBallast is the size of an empty store's ballast, and ballastStep by how much it changes.
	minBallast, ballastStep = 64 << 20, 32 << 20
	// resizeEvery is how many intervals lie between two checks of the ballast's size.
	resizeEvery = 4
)

func (w *Watcher) ballastPath() string { return filepath.Join(w.opts.Dir, ballastFile) }

// wantedBallast returns the size that the ballast should have. By default it grows with the stores,
// because a start replays their logs and may have to write as much again as they hold.
func (w *Watcher) wantedBallast(marks Marks) uint64 {
	if w.opts.Ballast > 0 {
		return uint64(w.opts.Ballast)
	}
	wanted := uint64(minBallast)
	for _, dir := range w.opts.Stores {
		names, _ := w.opts.FS.List(dir) // a new node has no stores yet
		for _, name := range names {
			if wanted >= marks.start()+ballastStep {
				return marks.start()
			}
			if info, err := w.opts.FS.Stat(filepath.Join(dir, name)); err == nil {
				wanted += uint64(info.Size())
			}
		}
	}
	return min(wanted/ballastStep*ballastStep, marks.start())
}

// allocated returns the bytes that a ballast reserves. Its length is 0, because its blocks lie beyond
// its end, so a copy of it (cp -a, rsync, tar) reserves nothing.
func allocated(info fs.FileInfo) uint64 {
	const blockBytes = 512 // the unit of st_blocks
	if stat, onDisk := info.Sys().(*syscall.Stat_t); onDisk {
		return uint64(stat.Blocks) * blockBytes
	}
	return 0
}

// resizeBallast gives the ballast its wanted size, unless that would make the disk nearly full. It
// does not shrink the ballast of a nearly full disk either, since that is when it is needed.
func (w *Watcher) resizeBallast(marks Marks) {
	const overhead = 1 << 20 // the file system may count blocks of its own
	wanted := w.wantedBallast(marks)
	fits := func(bytes uint64) bool { return w.free.Load()+min(w.ballast, bytes) >= marks.Low+bytes }
	if w.opts.Ballast > 0 && wanted > w.ballast && !fits(wanted) {
		if !w.warned {
			w.warned = true
			w.opts.Logger.Warn("--reserve does not fit on the disk: the ballast file is smaller or missing until there is enough free space",
				slog.Uint64("reserve_bytes", wanted), slog.Uint64("free_bytes", w.free.Load()), slog.Uint64("needed_bytes", marks.Low+wanted-w.ballast))
		}
		// A ballast that is just enough for a start is better than none.
		wanted = max(w.ballast, min(wanted, marks.start()))
	}
	grows := wanted > w.ballast
	if !grows && w.ballast <= wanted+overhead || !fits(wanted) {
		return
	}
	var f store.File
	var err error
	if grows {
		f, err = w.opts.FS.OpenReadWrite(w.ballastPath(), "ballast")
	} else {
		f, err = w.opts.FS.Create(w.ballastPath(), "ballast")
	}
	if err == nil {
		err = errors.Join(f.Preallocate(0, int64(wanted)), f.Close())
	}
	if err != nil {
		w.opts.Logger.Warn("failed to reserve space in the ballast file", slog.Any("error", err))
	}
	w.ballast = wanted // a failure is not retried until the wanted size changes
}
