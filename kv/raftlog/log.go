package raftlog

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

// The first replicas of a group start from this state, as if it had received a raft snapshot of
// an empty group, so that no election is needed to agree on the first members.
const (
	BootIndex = 10
	BootTerm  = 1
)

// Kinds of keys in the log store, behind the group.
const (
	logBoot      = 'c' // replica id, first members
	logEntry     = 'e' // index → term, type, data
	logHard      = 'h' // term, vote, commit
	logTruncated = 't' // index, term of the last entry dropped
	logInstalls  = 'i' // index, term of the snapshot that is being installed
	logRemoved   = 'r' // ID of the last replica that was removed
)

const (
	entryKeySize    = 4 + 1 + 8
	entryHeaderSize = 8 + 1
	// entryOverhead is what an entry costs above its data, roughly.
	entryOverhead = 32
	// bytesStep is the distance of the marks from which truncation learns how many
	// bytes it drops.
	bytesStep = 1 << 20
)

func appendLogKey(dst []byte, gid schema.GroupID, kind byte) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(gid)), kind)
}

func appendEntryKey(dst []byte, gid schema.GroupID, index uint64) []byte {
	return binary.BigEndian.AppendUint64(appendLogKey(dst, gid, logEntry), index)
}

// Log is the raft log of one group in the shared log store. It belongs to one
// goroutine at a time. Others may only read Replica and Boot, and call First, Last, Bytes and Unflushed.
//
// Invariant L1: the entries first … last are in the store or in a batch that the
// worker applies before it lets raft run again, and the newest of them, in one
// run, in the cache.
type Log struct {
	db  *store.Store
	gid schema.GroupID
	// Replica is the ID of this replica in the group. It never changes.
	Replica uint64
	// Hard is the hard state as it is stored.
	Hard pb.HardState
	// Boot are the group's first members. It has none if this replica was added later.
	Boot *pb.ConfState
	// Conf are the members with which Raft starts. They are Boot unless the owner sets newer ones.
	Conf *pb.ConfState
	// State describes the state that a snapshot would have now. The owner sets it.
	State func() (*pb.SnapshotMetadata, error)

	cache entryCache
	// truncTerm is the term of entry first-1.
	truncTerm uint64

	first, last atomic.Uint64
	// bytes are of the entries held, unflushed of those that the data store would lose;
	// roughly.
	bytes, unflushed atomic.Int64
	// written are the bytes of all entries since the log was opened, dropped those of them
	// that are truncated, flushed those that the data store has durably.
	written, dropped, flushed int64
	marks                     []byteMark // rising
}

// byteMark says how many bytes were written up to an entry.
type byteMark struct {
	index   uint64
	written int64
}

var _ raft.Storage = (*Log)(nil)

// Open loads what the store holds of a group's log. A group that it does not
// know is added to boot with voters as its members and itself as replica.
func Open(db *store.Store, gid schema.GroupID, cacheBytes int, boot *store.Batch, replica uint64, voters []uint64) (*Log, error) {
	l := &Log{db: db, gid: gid, cache: entryCache{max: cacheBytes}}
	v, err := getCopy(db.Reader(), appendLogKey(nil, gid, logBoot))
	switch {
	case err == store.ErrNotFound:
		return l, l.bootstrap(boot, replica, voters)
	case err != nil:
		return nil, err
	}
	if l.Replica, l.Boot, err = DecodeMembers(v); err != nil {
		return nil, err
	}
	l.Conf = l.Boot
	var truncated, term, vote, commit uint64
	if v, err = getCopy(db.Reader(), appendLogKey(nil, gid, logTruncated)); err != nil {
		return nil, fmt.Errorf("truncated state: %w", err)
	}
	if err = takeUint64s(v, &truncated, &l.truncTerm); err != nil {
		return nil, err
	}
	if v, err = getCopy(db.Reader(), appendLogKey(nil, gid, logHard)); err != nil {
		return nil, fmt.Errorf("hard state: %w", err)
	}
	if err = takeUint64s(v, &term, &vote, &commit); err != nil {
		return nil, err
	}
	l.Hard = pb.HardState{Term: &term, Vote: &vote, Commit: &commit}
	l.first.Store(truncated + 1)
	l.last.Store(truncated)
	from, to := appendEntryKey(nil, gid, truncated+1), appendEntryKey(nil, gid, math.MaxUint64)
	it, err := db.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return nil, err
	}
	if it.Last() {
		l.last.Store(binary.BigEndian.Uint64(it.Key()[5:]))
	}
	if err := it.Close(); err != nil {
		return nil, err
	}
	n, err := db.DiskUsage(from, to)
	if err != nil {
		return nil, err
	}
	// Where the bytes lie is not known: as if the entries were alike.
	entries, steps := l.last.Load()-truncated, max(1, n/bytesStep)
	for i := range steps {
		l.addBytes(truncated+(entries*(i+1)+steps-1)/steps, int64(n/steps))
	}
	return l, nil
}

func (l *Log) bootstrap(b *store.Batch, replica uint64, voters []uint64) error {
	l.Replica, l.Boot = replica, &pb.ConfState{Voters: voters}
	l.Conf = l.Boot
	index, term := l.Origin()
	vote, commit := uint64(0), index
	l.Hard = pb.HardState{Term: &term, Vote: &vote, Commit: &commit}
	l.truncTerm = term
	l.first.Store(index + 1)
	l.last.Store(index)
	for _, kv := range []struct {
		kind  byte
		value []byte
	}{
		{logBoot, EncodeMembers(replica, l.Conf)},
		{logTruncated, appendUint64s(nil, index, term)},
		{logHard, appendUint64s(nil, term, vote, commit)},
	} {
		if err := b.Set(appendLogKey(nil, l.gid, kv.kind), kv.value, nil); err != nil {
			return err
		}
	}
	return nil
}

// Origin returns the index and the term of the state that this replica began with: that of
// the group's first members, or, if it came later, nothing, so that the leader sends it a
// snapshot.
func (l *Log) Origin() (index, term uint64) {
	if len(l.Boot.Voters) == 0 {
		return 0, 0
	}
	return BootIndex, BootTerm
}

// FinishInstall does what a crash has interrupted in the installation of a snapshot: if
// the data has it already, the log begins behind it.
func (l *Log) FinishInstall(b *store.Batch, applied, appliedTerm uint64) error {
	v, err := getCopy(l.db.Reader(), appendLogKey(nil, l.gid, logInstalls))
	if err == store.ErrNotFound {
		return nil
	} else if err != nil {
		return err
	}
	var index, term uint64
	if err := takeUint64s(v, &index, &term); err != nil {
		return err
	}
	if applied != index || appliedTerm != term {
		return b.Delete(appendLogKey(nil, l.gid, logInstalls), nil)
	}
	if err := l.Reset(b, &pb.SnapshotMetadata{Index: &index, Term: &term}); err != nil {
		return err
	}
	l.Hard.Commit = &index
	if l.Hard.GetTerm() < term {
		vote := uint64(0)
		l.Hard.Term, l.Hard.Vote = &term, &vote
	}
	return l.Append(b, nil, &l.Hard)
}

// Append adds entries, which follow each other and the log or replace its end, and
// a hard state, nil for none, to a batch.
func (l *Log) Append(b *store.Batch, ents []*pb.Entry, hard *pb.HardState) error {
	if len(ents) > 0 && ents[0].GetIndex() <= l.last.Load() {
		l.marks = slices.DeleteFunc(l.marks, func(m byteMark) bool { return m.index >= ents[0].GetIndex() })
	}
	for _, e := range ents {
		d := b.SetDeferred(entryKeySize, entryHeaderSize+len(e.Data))
		appendEntryKey(d.Key[:0], l.gid, e.GetIndex())
		binary.LittleEndian.PutUint64(d.Value, e.GetTerm())
		d.Value[8] = byte(e.GetType())
		copy(d.Value[entryHeaderSize:], e.Data)
		if err := d.Finish(); err != nil {
			return err
		}
		l.addBytes(e.GetIndex(), int64(entryOverhead+len(e.Data)))
	}
	if n := len(ents); n > 0 {
		last := ents[n-1].GetIndex()
		if old := l.last.Load(); last < old {
			if err := b.DeleteRange(appendEntryKey(nil, l.gid, last+1), appendEntryKey(nil, l.gid, old+1), nil); err != nil {
				return err
			}
		}
		l.cache.append(ents)
		l.last.Store(last)
	}
	if hard != nil {
		l.Hard.Term, l.Hard.Vote, l.Hard.Commit = hard.Term, hard.Vote, hard.Commit
		d := b.SetDeferred(5, 24)
		appendLogKey(d.Key[:0], l.gid, logHard)
		appendUint64s(d.Value[:0], hard.GetTerm(), hard.GetVote(), hard.GetCommit())
		return d.Finish()
	}
	return nil
}

func (l *Log) addBytes(index uint64, n int64) {
	l.written += n
	l.count()
	switch at := len(l.marks) - 1; {
	case at < 0 && l.written-l.dropped >= bytesStep, at >= 0 && l.written-l.marks[at].written >= bytesStep:
		l.marks = append(l.marks, byteMark{index, l.written})
	}
}

// SetFlushed notes that the data store has the effects up to an entry durably.
func (l *Log) SetFlushed(index uint64) {
	l.flushed = l.upTo(index)
	l.count()
}

// count publishes the sums.
func (l *Log) count() {
	l.bytes.Store(l.written - l.dropped)
	l.unflushed.Store(l.written - max(l.dropped, l.flushed))
}

// upTo returns how many bytes were written up to an entry that is held, or to a little before.
func (l *Log) upTo(index uint64) int64 {
	if index >= l.last.Load() {
		return l.written
	}
	n := l.dropped
	for _, m := range l.marks {
		if m.index > index {
			break
		}
		n = m.written
	}
	return n
}

// Behind returns the entry behind which the log has at most n bytes.
func (l *Log) Behind(n int64) uint64 {
	if l.written-l.dropped <= n {
		return l.first.Load() - 1
	}
	for _, m := range l.marks {
		if l.written-m.written <= n {
			return m.index
		}
	}
	return l.last.Load()
}

// Truncate drops the entries up to and including index, which is applied and
// durable in the data store. The batch need not be synced: what it deletes is not
// needed, and comes back with the old truncated state if it is lost.
func (l *Log) Truncate(b *store.Batch, index uint64) error {
	term, err := l.Term(index)
	if err != nil {
		return fmt.Errorf("truncate at %d: %w", index, err)
	}
	// Each range begins where the one before ended: ranges with one common start
	// would be split at every end (pebble #2415).
	if err := b.DeleteRange(appendEntryKey(nil, l.gid, l.first.Load()), appendEntryKey(nil, l.gid, index+1), nil); err != nil {
		return err
	}
	if err := b.Set(appendLogKey(nil, l.gid, logTruncated), appendUint64s(nil, index, term), nil); err != nil {
		return err
	}
	l.dropped = l.upTo(index)
	l.marks = slices.DeleteFunc(l.marks, func(m byteMark) bool { return m.index <= index })
	l.count()
	l.first.Store(index + 1)
	l.truncTerm = term
	l.cache.dropBelow(index + 1)
	return nil
}

// Reset empties the log, so that it continues after a snapshot that the data store holds.
func (l *Log) Reset(b *store.Batch, s *pb.SnapshotMetadata) error {
	index, term := s.GetIndex(), s.GetTerm()
	if err := b.DeleteRange(appendEntryKey(nil, l.gid, 0), appendEntryKey(nil, l.gid, math.MaxUint64), nil); err != nil {
		return err
	}
	if err := b.Set(appendLogKey(nil, l.gid, logTruncated), appendUint64s(nil, index, term), nil); err != nil {
		return err
	}
	l.first.Store(index + 1)
	l.last.Store(index)
	l.truncTerm = term
	l.cache.reset()
	l.dropped, l.marks = l.written, l.marks[:0]
	l.count()
	return b.Delete(appendLogKey(nil, l.gid, logInstalls), nil)
}

// BeginInstall durably notes that a snapshot is about to replace the group's data, so that
// FinishInstall can complete the installation after a crash. Any goroutine may call it.
func (l *Log) BeginInstall(s *pb.SnapshotMetadata) error {
	b := l.db.NewBatch()
	defer b.Close()
	if err := b.Set(appendLogKey(nil, l.gid, logInstalls), appendUint64s(nil, s.GetIndex(), s.GetTerm()), nil); err != nil {
		return err
	}
	return l.db.Apply(b, true)
}

// Installing reports whether the note of BeginInstall is stored. Any goroutine may call it.
func (l *Log) Installing() bool {
	_, err := getCopy(l.db.Reader(), appendLogKey(nil, l.gid, logInstalls))
	return err == nil
}

// First returns the index of the first entry that is held.
func (l *Log) First() uint64 { return l.first.Load() }

// Last returns the index of the last entry, which is First - 1 if none is held.
func (l *Log) Last() uint64 { return l.last.Load() }

// Bytes estimates the size of the entries that are held.
func (l *Log) Bytes() int64 { return l.bytes.Load() }

// Unflushed estimates the size of the entries that a restart would have to apply again.
func (l *Log) Unflushed() int64 { return l.unflushed.Load() }

// BytesUpTo estimates how much a truncation at an entry would drop.
func (l *Log) BytesUpTo(index uint64) int64 { return l.upTo(index) - l.dropped }

// SetCacheBytes limits the newest entries that stay in memory, from the next Append on.
func (l *Log) SetCacheBytes(n int) { l.cache.max = n }

// InitialState implements raft.Storage.
func (l *Log) InitialState() (*pb.HardState, *pb.ConfState, error) { return &l.Hard, l.Conf, nil }

// FirstIndex implements raft.Storage.
func (l *Log) FirstIndex() (uint64, error) { return l.first.Load(), nil }

// LastIndex implements raft.Storage.
func (l *Log) LastIndex() (uint64, error) { return l.last.Load(), nil }

// Term implements raft.Storage.
func (l *Log) Term(i uint64) (uint64, error) {
	switch first := l.first.Load(); {
	case i == first-1:
		return l.truncTerm, nil
	case i < first:
		return 0, raft.ErrCompacted
	case i > l.last.Load():
		return 0, raft.ErrUnavailable
	}
	if e := l.cache.get(i); e != nil {
		return e.GetTerm(), nil
	}
	v, c, err := l.db.Get(appendEntryKey(nil, l.gid, i))
	if err != nil {
		return 0, fmt.Errorf("entry %d of group %d: %w", i, l.gid, err)
	}
	defer c.Close()
	if len(v) < entryHeaderSize {
		return 0, fmt.Errorf("entry %d of group %d: %d bytes", i, l.gid, len(v))
	}
	return binary.LittleEndian.Uint64(v), nil
}

// Entries implements raft.Storage.
func (l *Log) Entries(lo, hi, maxSize uint64) ([]*pb.Entry, error) {
	if lo < l.first.Load() {
		return nil, raft.ErrCompacted
	}
	if hi > l.last.Load()+1 {
		return nil, raft.ErrUnavailable
	}
	var out []*pb.Entry
	size := uint64(0)
	if lo < l.cache.first() {
		var err error
		if out, size, err = l.read(lo, min(hi, l.cache.first()), maxSize); err != nil {
			return nil, err
		}
		lo += uint64(len(out))
		if lo < l.cache.first() {
			return out, nil
		}
	}
	for ; lo < hi; lo++ {
		e := l.cache.get(lo)
		if size += uint64(entryOverhead + len(e.Data)); size > maxSize && len(out) > 0 {
			break
		}
		out = append(out, e)
	}
	return out, nil
}

// read returns entries from the store, at least one, and their size.
func (l *Log) read(lo, hi, maxSize uint64) (out []*pb.Entry, size uint64, err error) {
	it, err := l.db.NewIter(&store.IterOptions{LowerBound: appendEntryKey(nil, l.gid, lo), UpperBound: appendEntryKey(nil, l.gid, hi)})
	if err != nil {
		return nil, 0, err
	}
	defer func() {
		if e := it.Close(); err == nil {
			err = e
		}
	}()
	for ok := it.First(); ok; ok = it.Next() {
		v, err := it.ValueAndErr()
		if err != nil {
			return nil, 0, err
		}
		if size += uint64(entryOverhead + len(v)); size > maxSize && len(out) > 0 {
			return out, size, nil
		}
		index := binary.BigEndian.Uint64(it.Key()[5:])
		if index != lo+uint64(len(out)) || len(v) < entryHeaderSize {
			return nil, 0, fmt.Errorf("log of group %d: entry %d missing or damaged", l.gid, lo+uint64(len(out)))
		}
		term, typ := binary.LittleEndian.Uint64(v), pb.EntryType(v[8])
		e := &pb.Entry{Index: &index, Term: &term, Type: &typ}
		if len(v) > entryHeaderSize {
			e.Data = append([]byte(nil), v[entryHeaderSize:]...)
		}
		out = append(out, e)
	}
	if len(out) == 0 {
		return nil, 0, fmt.Errorf("log of group %d: entry %d missing", l.gid, lo)
	}
	return out, size, nil
}

// Snapshot implements raft.Storage: it names the state that sendSnapshot will send, or an
// older one.
func (l *Log) Snapshot() (*pb.Snapshot, error) {
	s, err := l.State()
	if err != nil {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return &pb.Snapshot{Metadata: s}, nil
}
