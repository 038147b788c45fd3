package raftlog

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/replication/wal"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// On a real disk, an idle group does not keep the files from being released, and stays readable
// while it is copied forward. Shrink leaves little more than the retained entries.
func TestDiskSpace(t *testing.T) {
	const fileSize = 256 << 10
	o := Options{Dir: t.TempDir(), FileSize: fileSize}
	db, err := OpenStore(o)
	require.NoError(t, err)
	var b Batch
	idle, err := Open(db, 1, 0, &b, 1, []uint64{1})
	require.NoError(t, err)
	busy, err := Open(db, 2, 0, &b, 1, []uint64{1})
	require.NoError(t, err)
	kept := entry(11, 1, 100)
	idle.Append(&b, []*pb.Entry{kept, entry(12, 1, 0)}, nil)
	require.NoError(t, db.Commit(&b))
	var readers sync.WaitGroup
	size := func() int64 {
		n, err := db.DiskBytes()
		require.NoError(t, err)
		return n
	}
	for range 100 {
		readers.Go(func() {
			for range 50 {
				if got, err := idle.Entries(11, 12, 0); err != nil || !bytes.Equal(got[0].Data, kept.Data) {
					t.Errorf("read %v: %v", got, err)
				}
			}
		})
		busy.Append(&b, []*pb.Entry{entry(busy.Last()+1, 1, fileSize/5)}, nil)
		require.NoError(t, errors.Join(db.Commit(&b), busy.Truncate(&b, busy.Last()), db.Commit(&b), db.Clean(t.Context())))
		require.Less(t, size(), int64(4*fileSize))
		readers.Wait()
	}
	db.Shrink()
	require.NoError(t, db.Clean(t.Context()))
	require.Less(t, size(), int64(fileSize/2))
	require.NoError(t, db.Close())
}

// The Pebble store of format 2 is converted whole, wherever the power fails during the conversion.
// testdata/format2 was written by the last release of that format, and was not closed.
func TestConversion(t *testing.T) {
	disk := store.NewCrashableMem()
	require.NoError(t, disk.MkdirAll("raft", 0o755))
	files, err := os.ReadDir("testdata/format2")
	require.NoError(t, err)
	for _, f := range files {
		writeFile(t, disk, "raft/"+f.Name(), readFile(t, store.DiskFS(), "testdata/format2/"+f.Name()))
	}
	everything := store.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))}
	disk = disk.CrashClone(everything)
	check := func(fs store.FS) {
		db, err := OpenStore(Options{Dir: "raft", FS: fs, FileSize: crashFileSize})
		require.NoError(t, err)
		require.Equal(t, []schema.GroupID{0, 1, 2, 3}, db.Groups())
		l, err := Open(db, 0, 0, nil, 0, nil)
		require.NoError(t, err)
		require.Equal(t, []uint64{7, 8, 9}, l.Boot.Voters)
		require.Equal(t, []uint64{7, 3, 8, 17, 14, 18}, []uint64{l.Replica, l.Hard.GetTerm(), l.Hard.GetVote(), l.Hard.GetCommit(), l.First(), l.Last()})
		require.EqualValues(t, 2, l.truncTerm)
		entries, err := l.Entries(14, 19, math.MaxUint64)
		require.NoError(t, err)
		want := []*pb.Entry{entry(14, 2, 50), entry(15, 2, 50), entry(16, 2, 50), entry(17, 3, 0), entry(18, 3, 9)}
		want[4].Type = pb.EntryConfChangeV2.Enum()
		require.Equal(t, want, entries)
		require.Equal(t, groupState{erased: 7}, db.state(1))
		require.Equal(t, numbers{40, 5}, db.state(2).install)
		stored, erased, err := Replicas(db, 3)
		require.NoError(t, errors.Join(err, db.Close()))
		require.Equal(t, []uint64{9, 7}, []uint64{stored, erased})
		names, err := fs.List("raft")
		require.NoError(t, err)
		for _, name := range names {
			require.Regexp(t, `^CONTROL$|\.wal$`, name)
		}
	}
	check(store.Overlay(disk))

	// A conversion that fills the disk frees the space again, and can be repeated.
	for room := range 2 {
		full := disk.CrashClone(everything)
		_, err := OpenStore(Options{Dir: "raft", OnFatal: func(err error) { t.Error(err) }, FS: store.Intercept(full, func(op store.DiskOperation, path string) error {
			if op == store.DiskSync && strings.HasSuffix(path, ".wal") {
				if room--; room < 0 {
					return syscall.ENOSPC
				}
			}
			return nil
		})})
		require.ErrorIs(t, err, syscall.ENOSPC)
		names, err := full.List("raft")
		require.NoError(t, err)
		require.NotContains(t, strings.Join(names, " "), ".wal")
		check(full)
	}

	check(store.Intercept(disk, func(op store.DiskOperation, _ string) error {
		for percent := 0; percent <= 100 && op != store.DiskRead; percent += 50 {
			check(disk.CrashClone(store.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: everything.RNG}))
		}
		return nil
	}))
}

// Any sequence of records is refused or gives complete logs.
func FuzzReplay(f *testing.F) {
	f.Add([]byte("e\x01\x0c\x01\x00data|m\x01\x0b\x01\x00old|c\x01\x00\x00\x00members|t\x01\x0a\x01\x0c|h\x01\x01\x01\x0a|i\x01\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, records []byte) {
		x := newIndex()
		for i, payload := range bytes.Split(records, []byte("|")) {
			if x.replay(wal.Position(i)<<31, payload) != nil {
				return
			}
		}
		if x.finishReplay() != nil {
			return
		}
		for _, g := range x.groups {
			require.Len(t, g.entries, int(g.last-g.truncated))
			x.count(-1, g.entries...)
		}
		for _, n := range x.liveBytes {
			require.Zero(t, n)
		}
	})
}
