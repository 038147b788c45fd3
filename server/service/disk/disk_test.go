package disk

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/sql/sqlerr"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeDisk has as much space as a test says, less the ballast.
type fakeDisk struct {
	store.FS
	free atomic.Uint64
}

const total = 10 << 30

func (d *fakeDisk) ballast() bool {
	_, err := d.Stat(ballastFile)
	return err == nil
}

func (d *fakeDisk) GetDiskUsage(string) (store.DiskUsage, error) {
	free := d.free.Load()
	if d.ballast() {
		free -= MarksOf(total).start()
	}
	return store.DiskUsage{AvailBytes: free, TotalBytes: total}, nil
}

// The life of a disk that fills up: growth is refused below the low mark and allowed again
// above it, the node is stopped below the last one, and starts again on the ballast, once.
func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		marks := MarksOf(total)
		require.Equal(t, Marks{Low: 512 << 20, Last: 96 << 20}, marks)
		d := &fakeDisk{FS: store.MemFS()}
		stopped := make(chan error, 10)
		watch := func() (*Watcher, error) {
			return Watch(Options{FS: d, Ballast: int64(marks.start()), Stop: func(err error) { stopped <- err }})
		}
		d.free.Store(5 << 30)
		w, err := watch()
		require.NoError(t, err)
		require.True(t, d.ballast())
		set := func(free uint64) {
			d.free.Store(free + marks.start())
			time.Sleep(2 * interval)
		}
		set(marks.Low)
		require.NoError(t, w.Room())
		set(marks.Low - 1)
		require.Equal(t, sqlerr.DiskFull, sqlerr.Code(w.Room()))
		require.NoError(t, w.Reserve())
		set(marks.Low)
		require.NoError(t, w.Room())
		set(marks.Last)
		require.Error(t, w.Reserve())
		require.Empty(t, stopped)
		set(marks.Last - 1)
		require.ErrorContains(t, <-stopped, "is full: 95 MiB are free")
		w.Close()

		set(marks.Last + 1) // files go with a stop, and come back with the start
		w, err = watch()
		require.NoError(t, err)
		require.False(t, d.ballast())
		require.Error(t, w.Room())
		d.free.Store(marks.Last - 1)
		time.Sleep(2 * interval)
		require.Error(t, <-stopped)
		w.Close()
		_, err = watch()
		require.ErrorContains(t, err, "95 MiB are free, but the node needs 96 MiB to start")

		d.free.Store(marks.Last)
		w, err = watch()
		require.NoError(t, err)
		d.free.Store(marks.Low)
		time.Sleep(2 * interval)
		require.NoError(t, w.Room())
		require.False(t, d.ballast(), "it would take the disk below the low mark")
		d.free.Store(marks.Low + marks.start())
		time.Sleep((resizeEvery + 1) * interval)
		require.True(t, d.ballast())
		require.NoError(t, w.Room())
		require.Empty(t, stopped)
		w.Close()
	})
}

func TestReclaimOutlastsFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		marks, d := MarksOf(total), &fakeDisk{FS: store.MemFS()}
		d.free.Store(5 << 30)
		var calls atomic.Int64
		w, err := Watch(Options{FS: d, Ballast: int64(marks.start()), Reclaim: func() { calls.Add(1) }})
		require.NoError(t, err)
		defer w.Close()
		callsWith := func(free uint64, span time.Duration) int64 {
			d.free.Store(free + marks.start())
			time.Sleep(span)
			synctest.Wait()
			return calls.Swap(0)
		}
		require.Zero(t, callsWith(marks.Low, time.Minute))
		require.Positive(t, callsWith(marks.Low-1, reclaimEvery*interval))
		require.Positive(t, callsWith(marks.Low, reclaimAfter))
		require.Zero(t, callsWith(marks.Low, time.Minute))
	})
}

// Small disks keep most of themselves, large ones do not lose a 20th.
func TestMarks(t *testing.T) {
	for total, want := range map[uint64]Marks{
		400 << 20: {Low: 100 << 20, Last: 50 << 20},
		1 << 30:   {Low: 256 << 20, Last: 96 << 20},
		100 << 30: {Low: 4 << 30, Last: 512 << 20},
		10 << 40:  {Low: 4 << 30, Last: 512 << 20},
	} {
		require.Equal(t, want, MarksOf(total))
	}
}

// smallDisk is the real file system, reporting a size for which the ballast is 8 MiB.
type smallDisk struct{ store.FS }

func (smallDisk) GetDiskUsage(string) (store.DiskUsage, error) {
	return store.DiskUsage{AvailBytes: 32 << 20, TotalBytes: 32 << 20}, nil
}

// A copied data directory has an empty ballast file, which the next start fills again.
func TestCopiedBallast(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, ballastFile)
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	w, err := Watch(Options{Dir: dir, FS: smallDisk{store.DiskFS()}, Stop: func(error) {}})
	require.NoError(t, err)
	w.Close()
	var stat syscall.Stat_t
	require.NoError(t, syscall.Stat(path, &stat))
	require.GreaterOrEqual(t, stat.Blocks*512, int64(8<<20))
}

// largeDisk is the real file system, reporting 100 GiB of which so many bytes are free.
type largeDisk struct {
	store.FS
	free atomic.Uint64
}

func (d *largeDisk) GetDiskUsage(string) (store.DiskUsage, error) {
	return store.DiskUsage{AvailBytes: d.free.Load(), TotalBytes: 100 << 30}, nil
}

// The ballast follows the size of the stores in both directions, also across a restart.
func TestBallastFollowsData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, data := t.TempDir(), t.TempDir()
		d := &largeDisk{FS: store.DiskFS()}
		d.free.Store(50 << 30)
		watch := func(ballast int64) *Watcher {
			w, err := Watch(Options{Dir: dir, FS: d, Stores: []string{data}, Ballast: ballast, Stop: func(error) {}})
			require.NoError(t, err)
			return w
		}
		requireBallast := func(want int) {
			t.Helper()
			time.Sleep((resizeEvery + 1) * interval)
			info, err := os.Stat(filepath.Join(dir, ballastFile))
			require.NoError(t, err)
			require.InDelta(t, want, allocated(info), 1<<20)
		}
		file := filepath.Join(data, "1.sst")
		require.NoError(t, os.WriteFile(file, nil, 0o600))
		w := watch(0)
		requireBallast(64 << 20)
		require.NoError(t, os.Truncate(file, 70<<20))
		requireBallast(128 << 20)
		require.NoError(t, os.Truncate(file, 10<<30))
		requireBallast(608 << 20)
		w.Close()
		require.NoError(t, os.Truncate(file, 0))
		w = watch(0)
		requireBallast(64 << 20)
		w.Close()
		w = watch(8 << 20)
		requireBallast(8 << 20)
		w.Close()
	})
}

// A small ballast is enough to start on a large disk, although it is far below the last mark.
func TestStartOnSmallBallast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, stopped := &largeDisk{FS: store.MemFS()}, make(chan error, 1)
		options := Options{FS: d, Stop: func(err error) { stopped <- err }}
		set := func(free uint64) {
			d.free.Store(free)
			time.Sleep(2 * interval)
		}
		set(31 << 20)
		_, err := Watch(options)
		require.ErrorContains(t, err, "needs 32 MiB")

		set(minBallast)
		w, err := Watch(options)
		require.NoError(t, err)
		defer w.Close()
		set(32 << 20)
		require.Empty(t, stopped)
		set(1 << 30) // the usual mark applies again
		set(511 << 20)
		require.Len(t, stopped, 1)
	})
}

// A removed ballast is back before writes resume, because they could otherwise take its space.
func TestBallastReturnsBeforeWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &fakeDisk{FS: store.MemFS()}
		d.free.Store(MarksOf(total).Low - 1)
		w, err := Watch(Options{FS: d, Stop: func(error) {}})
		require.NoError(t, err)
		defer w.Close()
		require.Error(t, w.Room())
		require.False(t, d.ballast())

		d.free.Store(total / 2)
		time.Sleep(interval + interval/2)
		require.NoError(t, w.Room())
		require.True(t, d.ballast())
	})
}

// Compactions end before they take the node to the mark at which it stops, also a lowered one.
func TestCheckCompactionSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &largeDisk{FS: store.MemFS()}
		d.free.Store(minBallast)
		w, err := Watch(Options{FS: d, Stop: func(error) {}})
		require.NoError(t, err)
		defer w.Close()
		requireFloor := func(floor uint64) {
			d.free.Store(floor)
			require.NoError(t, w.CheckCompactionSpace())
			d.free.Store(floor - 1)
			require.Equal(t, sqlerr.DiskFull, sqlerr.Code(w.CheckCompactionSpace()))
		}
		requireFloor(48 << 20)
		d.free.Store(1 << 30)
		time.Sleep(2 * interval)
		requireFloor(768 << 20)
	})
}

// A reserve that does not fit is reported once, and a smaller ballast stands in until it fits.
func TestReserveThatDoesNotFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		d := &largeDisk{FS: store.MemFS()}
		d.free.Store(10 << 30)
		ballastAfterRun := func() uint64 {
			w, err := Watch(Options{FS: d, Ballast: 20 << 30, Stop: func(error) {}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
			require.NoError(t, err)
			time.Sleep(3 * resizeEvery * interval)
			w.Close()
			return w.ballast
		}
		require.EqualValues(t, 608<<20, ballastAfterRun())
		require.Equal(t, 1, strings.Count(log.String(), "--reserve does not fit"))
		d.free.Store(50 << 30)
		require.EqualValues(t, 20<<30, ballastAfterRun())
		require.Equal(t, 1, strings.Count(log.String(), "--reserve does not fit"))
	})
}
