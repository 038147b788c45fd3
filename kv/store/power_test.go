package store

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// When the power fails, a file of the log on a disk has what was synced, and any of the sectors that were written
// since, in new files and in such as are used again: the log opens, with all that was acknowledged.
func TestPowerLoss(t *testing.T) {
	disk := &powerFS{FS: vfs.Default, logs: map[string]*powerFile{}}
	dir := filepath.Join(t.TempDir(), "log")
	s, err := Open(Options{Dir: dir, FS: disk, Kind: RaftLog, MemTableSize: 1 << 20})
	require.NoError(t, err)
	var acked atomic.Int64
	stop := make(chan struct{})
	var wg sync.WaitGroup
	var checking sync.RWMutex // writers wait, or each check would have more to read than the one before by how long that took
	const writers = 3
	last := [writers]atomic.Int64{} // the number that each writer has had acknowledged
	for w := range writers {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(w), 1))
			for i := 1; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				checking.RLock()
				b := s.NewBatch()
				if err := b.Set(key(writers*i+w), bytes.Repeat([]byte{byte(i) | 1}, rng.IntN(1<<rng.IntN(17)+1)), nil); err != nil {
					panic(err)
				}
				sync := rng.IntN(4) > 0
				if err := s.Apply(b, sync); err != nil {
					panic(err)
				}
				if sync {
					last[w].Store(int64(i))
					acked.Add(1)
				}
				b.Close()
				checking.RUnlock()
			}
		})
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for i := 0; i < 12 || disk.reused.Load() == 0; i++ {
		for n := acked.Load() + int64(rng.IntN(30)); acked.Load() <= n; {
			time.Sleep(time.Duration(rng.IntN(1000)) * time.Microsecond)
		}
		var want [writers]int64
		for w := range want {
			want[w] = last[w].Load()
		}
		left := filepath.Join(t.TempDir(), "log")
		require.NoError(t, disk.fail(dir, left, rng))
		checking.Lock()
		after, err := Open(Options{Dir: left, Kind: RaftLog})
		require.NoError(t, err)
		for w := range want {
			for i := int64(1); i <= want[w]; i++ {
				require.True(t, has(t, after, int(writers*i)+w), "%d of %d", i, want[w])
			}
		}
		require.NoError(t, after.Close())
		checking.Unlock()
	}
	close(stop)
	wg.Wait()
	require.NoError(t, s.Close())
}

// powerFS knows what a disk must have of the files of a log when the power fails.
type powerFS struct {
	vfs.FS
	mu     sync.Mutex
	logs   map[string]*powerFile
	reused atomic.Int64 // files
}

// fail copies a directory as a power failure leaves it.
func (p *powerFS) fail(from, to string, rng *rand.Rand) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		return err
	}
	odds := rng.IntN(5) // of 4, that a sector is there
	for name, f := range p.logs {
		if _, err := os.Stat(filepath.Join(to, name)); err != nil {
			continue
		}
		left := bytes.Clone(f.synced)
		for _, w := range f.since {
			for at := 0; at < len(w.data); at += 512 {
				if rng.IntN(4) >= odds {
					continue
				}
				end := int(w.at) + at + 512
				if end > len(left) {
					left = append(left, make([]byte, end-len(left))...)
				}
				copy(left[end-512:end], w.data[at:])
			}
		}
		if err := os.WriteFile(filepath.Join(to, name), left, 0o600); err != nil {
			return err
		}
	}
	return nil
}

func (p *powerFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f, err := p.FS.Create(name, c)
	return p.file(name, f, nil), err
}

func (p *powerFS) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f, err := p.FS.ReuseForWrite(from, to, c)
	old := p.logs[filepath.Base(from)]
	delete(p.logs, filepath.Base(from))
	p.reused.Add(1)
	return p.file(to, f, old.synced), err
}

func (p *powerFS) Remove(name string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.FS.Remove(name)
}

func (p *powerFS) Rename(from, to string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.FS.Rename(from, to)
}

func (p *powerFS) file(name string, f vfs.File, synced []byte) vfs.File {
	x := &powerFile{File: f, fs: p, synced: synced}
	if strings.HasSuffix(name, ".log") {
		p.logs[filepath.Base(name)] = x
	}
	return x
}

type powerFile struct {
	vfs.File
	fs     *powerFS
	synced []byte
	since  []powerWrite
}

type powerWrite struct {
	at   int64
	data []byte
}

func (f *powerFile) Write(b []byte) (int, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	return f.File.Write(b)
}

func (f *powerFile) WriteAt(b []byte, at int64) (int, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.since = append(f.since, powerWrite{at, bytes.Clone(b)})
	return f.File.WriteAt(b, at)
}

func (f *powerFile) SyncData() error {
	if err := f.File.SyncData(); err != nil {
		return err
	}
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	for _, w := range f.since {
		if end := int(w.at) + len(w.data); end > len(f.synced) {
			f.synced = append(f.synced, make([]byte, end-len(f.synced))...)
		}
		copy(f.synced[w.at:], w.data)
	}
	f.since = nil
	return nil
}
