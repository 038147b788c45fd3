package wal

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/dejaq/fasti/kv/storage/store"
)

// Power cuts at random moments are tested together with the records' meaning, by raftlog's TestCrash.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func tryOpen(o Options) (l *Log, payloads []string, err error) {
	l, err = Open(o, func(_ Position, p []byte) error {
		payloads = append(payloads, string(p))
		return nil
	})
	if err == nil && l.IsNew() {
		err = l.Establish()
	}
	return l, payloads, err
}

func open(t testing.TB, o Options) (*Log, []string) {
	l, payloads, err := tryOpen(o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	return l, payloads
}

// commit appends and syncs one batch.
func commit(l *Log, payloads ...string) error {
	var batch []Record
	for _, p := range payloads {
		batch = append(batch, Record{Prefix: []byte(p[:1]), Data: []byte(p[1:])})
	}
	end, err := l.Append(batch)
	if err != nil {
		return err
	}
	return l.Sync(end)
}

func small(fs store.FS) Options { return Options{Dir: "log", FS: fs, FileSize: 200} }

// edit replaces the content of a file.
func edit(t testing.TB, fs store.FS, path string, change func([]byte) []byte) {
	f, err := fs.Open(path)
	require.NoError(t, err)
	content, err := io.ReadAll(f)
	require.NoError(t, errors.Join(err, f.Close()))
	f, err = fs.Create(path, writeCategory)
	require.NoError(t, err)
	_, err = f.Write(change(content))
	require.NoError(t, errors.Join(err, f.Close()))
}

func flip(offset uint32) func([]byte) []byte {
	return func(b []byte) []byte {
		b[offset] ^= 1 << (offset % 8)
		return b
	}
}

// The stored bytes must not change without a new version.
func TestFormat(t *testing.T) {
	h := salt(7).encodeHeader(header{synced: 28, length: 5, checksum: 9, continues: true}, positionOf(3, 100))
	require.Equal(t, "030000001c0000000500008009000000012823a06d8c61ee", hex.EncodeToString(h[:]))
	require.Equal(t, "0100000007000000000000000200000003000000ec1e20ae", hex.EncodeToString(control{7, 2, 3}.encode()))
}

// Concurrent writers on a real disk read their records back, also before a sync and after a restart.
// Some records are longer than the buffer and than a file.
func TestConcurrentWriters(t *testing.T) {
	o := Options{Dir: t.TempDir(), FileSize: 128 << 10}
	l, _ := open(t, o)
	var written, found [4][]string
	var writers sync.WaitGroup
	for w := range written {
		writers.Go(func() {
			rng, reader := rand.New(rand.NewPCG(uint64(w), 1)), l.NewReader()
			defer reader.Close()
			for i := range 100 {
				batch := []Record{{Data: bytes.Repeat([]byte{byte(w), byte(i)}, 1+rng.IntN(1<<rng.IntN(18)))}}
				_, appendErr := l.Append(batch)
				got, err := reader.Read(batch[0].At, len(batch[0].Data))
				if err = errors.Join(appendErr, err); err != nil || !bytes.Equal(got, batch[0].Data) {
					t.Errorf("record %d of writer %d: %v", i, w, err)
				}
				written[w] = append(written[w], string(got))
			}
		})
	}
	writers.Wait()
	require.NoError(t, l.Close())
	_, payloads := open(t, o)
	for _, p := range payloads {
		found[p[0]] = append(found[p[0]], p)
	}
	require.Equal(t, written, found)
}

// A flipped bit in any byte before the last sync is an error, and so is a missing or shortened file.
// The last batch is dropped whole, unless a marker says that it was durable (W3).
func TestCorruption(t *testing.T) {
	disk := store.NewCrashableMem()
	l, _ := open(t, small(disk))
	var want []string
	lengths := map[string]uint32{"log/" + controlName: controlSize}
	for i := range 6 {
		want = append(want, fmt.Sprint("first", i), "second")
		require.NoError(t, commit(l, want[2*i:]...))
		lengths[l.path(l.End().File())] = l.End().offset()
	}
	torn := l.End()
	require.NoError(t, commit(l, "a", "b"))
	end := l.End()
	require.Equal(t, []uint32{3, 3}, []uint32{torn.File(), end.File()})
	changed := func(path string, change func([]byte) []byte) store.FS {
		fs := disk.CrashClone(store.CrashCloneCfg{})
		edit(t, fs, path, change)
		return fs
	}
	requireDamaged := func(fs store.FS, path string) {
		for range 2 { // the first attempt must not hide anything from the second
			var damage *store.DamageError
			_, _, err := tryOpen(small(fs))
			require.ErrorAs(t, err, &damage)
			require.Equal(t, path, damage.Path)
		}
	}
	for path, length := range lengths {
		for offset := range length {
			requireDamaged(changed(path, flip(offset)), path)
		}
		fs := changed(path, func([]byte) []byte { return nil })
		requireDamaged(fs, path)
		require.NoError(t, fs.Remove(path))
		requireDamaged(fs, path)
	}
	requireDamaged(changed(l.path(2), func(b []byte) []byte { return b[:fileStart] }), l.path(2))

	for at := torn; at < end; at++ {
		fs := changed(l.path(3), flip(at.offset()))
		recovered, got := open(t, small(fs))
		require.Equal(t, want, got)
		require.NoError(t, errors.Join(commit(recovered, "c"), recovered.Close()))
		_, got = open(t, small(fs))
		require.Equal(t, append(want, "c"), got)
	}
	require.NoError(t, l.Close())
	requireDamaged(changed(l.path(3), flip(end.offset()-1)), l.path(3))
}

// The old records of a reused file do not come back, even if one begins exactly at the end (W2).
func TestReusedFile(t *testing.T) {
	disk := store.NewCrashableMem()
	o := Options{Dir: "log", FS: disk}
	l, _ := open(t, o)
	fillBlock := func() { require.NoError(t, commit(l, string(make([]byte, blockSize-l.End().offset()-headerSize)))) }
	fillBlock()
	require.NoError(t, errors.Join(commit(l, "old"), l.Rotate(), l.Release(2), l.Rotate()))
	fillBlock()
	o.FS = disk.CrashClone(store.CrashCloneCfg{})
	edit(t, o.FS, l.path(3), func(b []byte) []byte {
		require.Equal(t, "old", string(b[blockSize+headerSize:][:3]))
		return b
	})
	_, got := open(t, o)
	require.Len(t, got, 1)
}

// Whichever disk operation fails once, the log reports that once, never touches the disk again, and
// keeps what it has acknowledged (W6).
func TestFailedOperation(t *testing.T) {
	for failing := 1; failing < 40; failing++ {
		disk, countdown, reports := store.NewCrashableMem(), 1<<30, 0
		o := small(store.Intercept(disk, func(op store.DiskOperation, _ string) error {
			if op == store.DiskRead {
				return nil
			}
			if countdown--; countdown == 0 {
				return syscall.EIO
			}
			return nil
		}))
		o.OnFatal = func(error) { reports++ }
		l, _ := open(t, o)
		countdown = failing
		acknowledged := 0
		for countdown > 0 && commit(l, "some", "records") == nil {
			acknowledged += 2
		}
		require.ErrorIs(t, l.Sync(l.End()), syscall.EIO)
		require.ErrorIs(t, commit(l, "refused"), syscall.EIO)
		require.NoError(t, l.Close())
		require.Equal(t, []int{0, 1}, []int{countdown, reports})
		_, got := open(t, small(disk.CrashClone(store.CrashCloneCfg{})))
		require.Len(t, got, acknowledged)
	}
}

// A record is written although the disk has no space for the zeros after it.
func TestNoSpaceForZeros(t *testing.T) {
	disk, full := store.MemFS(), false
	o := Options{Dir: "log", FS: store.Intercept(disk, func(op store.DiskOperation, _ string) error {
		if op == store.DiskWrite && full {
			full = false
			return syscall.ENOSPC
		}
		return nil
	})}
	l, _ := open(t, o)
	var want []string
	for i := range 4 {
		full, want = i%2 == 0, append(want, string(bytes.Repeat([]byte{byte(i + 1)}, 2*zerosAhead)))
		require.NoError(t, commit(l, want[i]))
	}
	require.NoError(t, l.Close())
	_, got := open(t, o)
	require.Equal(t, want, got)
}

// A sync that does not finish is noticed after 10 s, forgiven when it goes on, and fatal after 30 s.
func TestStalledDisk(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var stall atomic.Int64
		fatal := make(chan error, 1)
		fs := store.Intercept(store.DiskFS(), func(op store.DiskOperation, _ string) error {
			if op == store.DiskSync {
				time.Sleep(time.Duration(stall.Swap(0)))
			}
			return nil
		})
		l, _ := open(t, Options{Dir: dir, FS: fs, OnFatal: func(err error) { fatal <- err }})
		for _, length := range []time.Duration{25 * time.Second, 35 * time.Second} {
			stall.Store(int64(length))
			done := make(chan error, 1)
			go func() { done <- commit(l, "x") }()
			time.Sleep(9 * time.Second)
			require.False(t, l.Stalled())
			time.Sleep(6 * time.Second)
			require.True(t, l.Stalled())
			require.Empty(t, fatal)
			require.Equal(t, length > store.StallLimit, <-done != nil)
			require.False(t, l.Stalled())
		}
		require.ErrorContains(t, <-fatal, "disk is stalled: sync of ")
	})
}

// Whatever bytes replace a part of a file, Open fails or returns the records that were written. Only
// a change that reaches the final marker may cost some of them.
func FuzzOpen(f *testing.F) {
	disk := store.NewCrashableMem()
	l, _ := open(f, small(disk))
	var want []string
	for i := range 12 {
		want = append(want, fmt.Sprint("record ", i))
		require.NoError(f, commit(l, want[i]))
	}
	marker := l.End()
	require.NoError(f, l.Close())
	f.Add(uint32(0), uint8(12), []byte{9})
	f.Add(marker.File(), uint8(60), make([]byte, 200))
	f.Fuzz(func(t *testing.T, file uint32, offset uint8, garbage []byte) {
		fs, path := disk.CrashClone(store.CrashCloneCfg{}), "log/"+controlName
		if file %= marker.File() + 1; file > 0 {
			path = l.path(file)
		}
		edit(t, fs, path, func(b []byte) []byte {
			copy(b[min(int(offset), len(b)):], garbage)
			return b
		})
		_, got, err := tryOpen(small(fs))
		if err != nil {
			require.ErrorAs(t, err, new(*store.DamageError))
			return
		}
		require.Equal(t, want[:len(got)], got)
		require.True(t, len(got) == len(want) || positionOf(file, uint32(offset)+uint32(len(garbage))) > marker)
	})
}
