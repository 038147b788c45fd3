package raftlog

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

func entry(index, term uint64, size int) *pb.Entry {
	typ := pb.EntryNormal
	e := &pb.Entry{Index: &index, Term: &term, Type: &typ}
	if size > 0 {
		e.Data = bytes.Repeat([]byte{byte(index)}, size)
	}
	return e
}

// The log answers raft as a plain list of entries would (raft.Storage), whatever was
// appended, replaced, truncated and reopened, with a cache too small for it; another
// group in the same store is not disturbed.
func TestLogMatchesModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		db, err := OpenStore(Options{Dir: "l", FS: store.MemFS()})
		require.NoError(rt, err)
		defer func() { require.NoError(rt, db.Close()) }()
		cache := rapid.IntRange(1, 4000).Draw(rt, "cache")
		open := func(gid schema.GroupID) *Log {
			b := &Batch{}
			l, err := Open(db, gid, cache, b, 1, []uint64{1, 2})
			require.NoError(rt, err)
			require.NoError(rt, db.Commit(b))
			return l
		}
		apply := func(f func(b *Batch) error) {
			b := &Batch{}
			require.NoError(rt, f(b))
			require.NoError(rt, db.Commit(b))
		}
		l, other := open(1), open(2)
		apply(func(b *Batch) error { other.Append(b, []*pb.Entry{entry(11, 1, 3)}, nil); return nil })
		// model[i] is entry i+10; the first one stands for what was truncated.
		model := []*pb.Entry{entry(10, 1, 0)}
		first := uint64(10)
		term := uint64(1)
		for range rapid.IntRange(1, 25).Draw(rt, "steps") {
			last := first + uint64(len(model)) - 1
			switch rapid.IntRange(0, 5).Draw(rt, "step") {
			case 0, 1, 2: // append, perhaps over the end
				from := last + 1
				if rapid.IntRange(0, 3).Draw(rt, "replace") == 0 {
					from = uint64(rapid.IntRange(int(first)+1, int(last)+1).Draw(rt, "from"))
					term++
				}
				model = model[:from-first]
				var ents []*pb.Entry
				for i := range rapid.IntRange(1, 6).Draw(rt, "entries") {
					ents = append(ents, entry(from+uint64(i), term, rapid.IntRange(0, 300).Draw(rt, "size")))
				}
				hard := &pb.HardState{Term: &term, Vote: &term, Commit: &from}
				apply(func(b *Batch) error { l.Append(b, ents, hard); return nil })
				model = append(model, ents...)
			case 3:
				to := uint64(rapid.IntRange(int(first), int(last)).Draw(rt, "truncate"))
				if to == first {
					continue
				}
				apply(func(b *Batch) error { return l.Truncate(b, to) })
				model, first = model[to-first:], to
			case 4:
				l = open(1)
			}
		}
		last := first + uint64(len(model)) - 1
		gotFirst, _ := l.FirstIndex()
		gotLast, _ := l.LastIndex()
		require.Equal(rt, []uint64{first + 1, last}, []uint64{gotFirst, gotLast})
		for i := first; i <= last; i++ {
			got, err := l.Term(i)
			require.NoError(rt, err)
			require.Equal(rt, model[i-first].GetTerm(), got)
		}
		_, err = l.Term(last + 1)
		require.Equal(rt, raft.ErrUnavailable, err)
		_, err = l.Term(first - 1)
		require.Equal(rt, raft.ErrCompacted, err)
		_, err = l.Entries(first, last+1, 1)
		require.Equal(rt, raft.ErrCompacted, err)
		if first < last {
			lo := uint64(rapid.IntRange(int(first)+1, int(last)).Draw(rt, "lo"))
			hi := uint64(rapid.IntRange(int(lo)+1, int(last)+1).Draw(rt, "hi"))
			limit := uint64(rapid.IntRange(0, 2000).Draw(rt, "limit"))
			got, err := l.Entries(lo, hi, limit)
			require.NoError(rt, err)
			require.NotEmpty(rt, got)
			size := uint64(0)
			for i, e := range got {
				want := model[lo-first+uint64(i)]
				require.Equal(rt, fmt.Sprint(want), fmt.Sprint(e))
				size += uint64(len(e.Data))
			}
			require.True(rt, len(got) == 1 || size <= limit)
			all, err := l.Entries(lo, hi, 1<<30)
			require.NoError(rt, err)
			require.Len(rt, all, int(hi-lo))
		}
		require.Equal(rt, uint64(11), open(2).last.Load())
		if first == last {
			require.GreaterOrEqual(rt, l.bytes.Load(), int64(0))
		}
	})
}

// The log knows, to a megabyte, how much of it lies behind an entry, after a truncation and
// after its end was replaced too.
func TestLogBytes(t *testing.T) {
	db, err := OpenStore(Options{Dir: "l", FS: store.MemFS()})
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	b := &Batch{}
	l, err := Open(db, 1, 1<<10, b, 1, []uint64{1, 2})
	require.NoError(t, err)
	write := func(from, to uint64) {
		for i := from; i <= to; i++ {
			l.Append(b, []*pb.Entry{entry(i, from, 1<<20)}, nil)
		}
		require.NoError(t, db.Commit(b))
	}
	write(11, 30)
	require.Equal(t, uint64(10), l.Behind(32<<20))
	require.InDelta(t, 25, l.Behind(5<<20), 1)
	require.Equal(t, uint64(30), l.Behind(5))
	require.InDelta(t, 10<<20, l.upTo(20), 1<<20)
	l.SetFlushed(20)
	require.InDelta(t, 10<<20, l.unflushed.Load(), 1<<20)
	require.NoError(t, l.Truncate(b, 15))
	require.InDelta(t, 15<<20, l.bytes.Load(), 1<<20)
	write(26, 27)
	require.LessOrEqual(t, l.Behind(1), uint64(27))
	require.NoError(t, l.Truncate(b, 27))
	require.Zero(t, l.bytes.Load()+l.unflushed.Load())
}

// After a restart as much of the log stays for others as before.
func TestLogKeptAfterRestart(t *testing.T) {
	db, err := OpenStore(Options{Dir: "l", FS: store.MemFS()})
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	b := &Batch{}
	l, err := Open(db, 1, 1, b, 1, []uint64{1, 2})
	require.NoError(t, err)
	for i := range uint64(100) {
		l.Append(b, []*pb.Entry{entry(BootIndex+1+i, 1, bytesStep/10)}, nil)
	}
	require.NoError(t, db.Commit(b))
	before := l.Behind(5 * bytesStep)
	l, err = Open(db, 1, 1, nil, 1, nil)
	require.NoError(t, err)
	require.InDelta(t, before, l.Behind(5*bytesStep), 15)
}

// A tombstone replaces the log of one group, and survives a later replica of that group.
func TestErase(t *testing.T) {
	db, err := OpenStore(Options{Dir: "l", FS: store.MemFS()})
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	create := func(gid schema.GroupID, replica uint64) {
		b := &Batch{}
		l, err := Open(db, gid, 1, b, replica, []uint64{replica})
		require.NoError(t, err)
		require.EqualValues(t, BootIndex, l.Last())
		l.Append(b, []*pb.Entry{entry(BootIndex+1, 1, 3)}, nil)
		require.NoError(t, db.Commit(b))
	}
	ids := func(gid schema.GroupID) []uint64 {
		stored, removed, err := Replicas(db, gid)
		require.NoError(t, err)
		return []uint64{stored, removed}
	}
	create(1, 7)
	create(2, 8)
	require.NoError(t, Erase(db, 1, 7))
	require.Equal(t, []uint64{0, 7}, ids(1))
	require.Equal(t, []uint64{8, 0}, ids(2))
	create(1, 9)
	require.Equal(t, []uint64{9, 7}, ids(1))
}

func FuzzDecodeMembers(f *testing.F) {
	f.Add(EncodeMembers(3, &pb.ConfState{Voters: []uint64{1, 1 << 40}, Learners: []uint64{3}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		replica, members, err := DecodeMembers(b)
		if err != nil {
			return
		}
		again, same, err := DecodeMembers(EncodeMembers(replica, members))
		require.NoError(t, err)
		require.Equal(t, replica, again)
		require.Equal(t, members, same)
	})
}
