package store

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// The files of a log on disk are longer than what is written, over several of them and
// when they are used again. What a killed process leaves, which a copy of the directory
// stands for, opens with all that was written.
func TestLogAhead(t *testing.T) {
	dir := t.TempDir()
	open := func(name string) *Store {
		s, err := Open(Options{Dir: filepath.Join(dir, name), Kind: RaftLog, MemTableSize: 256 << 10})
		require.NoError(t, err)
		return s
	}
	s := open("log")
	const n = 20000
	for i := range n {
		set(t, s, i%1000 == 0, i)
	}
	set(t, s, true, n)
	files, err := filepath.Glob(filepath.Join(dir, "log", "*.log"))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, f := range files {
		info, err := os.Stat(f)
		require.NoError(t, err)
		require.Zero(t, info.Size()%logBlock)
	}
	require.NoError(t, os.CopyFS(filepath.Join(dir, "killed"), os.DirFS(filepath.Join(dir, "log"))))
	require.NoError(t, s.Close())
	for _, name := range []string{"log", "killed"} {
		s := open(name)
		for i := range n + 1 {
			require.True(t, has(t, s, i), "%s: %d", name, i)
		}
		require.NoError(t, s.Close())
	}
}

// Where the disk has no room for zeros ahead but for what is written, later zeros leave that as it is.
func TestLogAheadOfFullDisk(t *testing.T) {
	path := filepath.Join(t.TempDir(), "1.log")
	f, err := vfs.Default.Create(path, walCategory)
	require.NoError(t, err)
	full := &fullFile{File: f}
	w, err := ahead(full, walCategory)
	require.NoError(t, err)
	var all []byte
	for i := range 4 {
		p := bytes.Repeat([]byte{byte(i + 1)}, logStep-100)
		all = append(all, p...)
		full.room = math.MaxInt
		if i%2 == 0 {
			full.room = (len(all) + logBlock - 1) / logBlock * logBlock
		}
		_, err := w.Write(p)
		require.NoError(t, err)
		require.NoError(t, w.SyncData())
	}
	require.NoError(t, w.Close())
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	require.True(t, bytes.Equal(all, got[:len(all)]))
}

// fullFile is a file on a disk that is full at times, when somebody writes ahead.
type fullFile struct {
	vfs.File
	room int // bytes that it may have
}

func (f *fullFile) WriteAt(p []byte, at int64) (int, error) {
	if int(at)+len(p) > f.room {
		return 0, syscall.ENOSPC
	}
	return f.File.WriteAt(p, at)
}

// After each sync a file of the log has all that was written to it, and zeros to the end of the block;
// behind that is what was there before. Pieces are of any length, from a new file on and over an old one.
func TestLogFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "000001.log")
	rng := rand.New(rand.NewPCG(1, 2))
	var old []byte
	for range 3 {
		f, err := vfs.Default.Create(name+".new", walCategory)
		if old != nil {
			require.NoError(t, f.Close())
			f, err = vfs.Default.ReuseForWrite(name, name+".new", walCategory)
		}
		require.NoError(t, err)
		f, err = ahead(f, walCategory)
		require.NoError(t, err)
		var written []byte
		for range 60 {
			p := make([]byte, rng.IntN(1<<rng.IntN(21)+1))
			for i := range p {
				p[i] = byte(rng.Uint32() | 1)
			}
			n, err := f.Write(p)
			require.NoError(t, err)
			require.Equal(t, len(p), n)
			written = append(written, p...)
			if rng.IntN(3) > 0 {
				continue
			}
			require.NoError(t, f.SyncData())
			got, err := os.ReadFile(name + ".new")
			require.NoError(t, err)
			want := append(append([]byte(nil), written...), make([]byte, -len(written)&(logBlock-1))...)
			if len(old) > len(want) {
				want = append(want, old[len(want):]...)
			}
			require.GreaterOrEqual(t, len(got), len(want))
			require.True(t, bytes.Equal(want, got[:len(want)]), "%d bytes", len(written))
			require.Empty(t, bytes.Trim(got[len(want):], "\x00"))
		}
		require.NoError(t, f.Close())
		old, err = os.ReadFile(name + ".new")
		require.NoError(t, err)
		require.NoError(t, os.Rename(name+".new", name))
	}
}

// Shrink removes recycled log files and deleted entries from the disk, and keeps all other entries.
func TestShrink(t *testing.T) {
	options := Options{Dir: t.TempDir(), Kind: RaftLog, MemTableSize: 8 << 20}
	used := func() (total int64) {
		files, err := os.ReadDir(options.Dir)
		require.NoError(t, err)
		for _, f := range files {
			var stat syscall.Stat_t
			if syscall.Stat(filepath.Join(options.Dir, f.Name()), &stat) == nil {
				total += stat.Blocks * 512
			}
		}
		return total
	}
	s, err := Open(options)
	require.NoError(t, err)
	set(t, s, true, 1)
	require.Less(t, used(), int64(1<<20), "of an empty store")

	value, random := make([]byte, 256<<10), rand.NewChaCha8([32]byte{})
	apply := func(fill func(b *Batch) error) {
		b := s.NewBatch()
		require.NoError(t, errors.Join(fill(b), s.Apply(b, false), b.Close()))
	}
	for i := range 200 {
		_, _ = random.Read(value)
		apply(func(b *Batch) error { return b.Set([]byte{0xfe, byte(i)}, value, nil) })
	}
	apply(func(b *Batch) error { return b.DeleteRange([]byte{0xfe}, []byte{0xfe, 199}, nil) })
	require.Greater(t, used(), int64(50<<20))
	require.NoError(t, s.Shrink(t.Context(), int64(len(value))))
	set(t, s, true, 2)
	require.Eventually(t, func() bool { return used() < 2*shrinkSlack }, time.Minute, 10*time.Millisecond)
	require.NoError(t, s.Close())

	s, err = Open(options)
	require.NoError(t, err)
	require.True(t, has(t, s, 1) && has(t, s, 2))
	got, closer, err := s.Get([]byte{0xfe, 199})
	require.NoError(t, err)
	require.Equal(t, value, got)
	require.NoError(t, errors.Join(closer.Close(), s.Close()))
}
