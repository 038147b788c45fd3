package raftlog

import (
	"fmt"
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/meta/schema"
)

// The first replicas of a group start from this state, as if it had received a raft snapshot of
// an empty group, so that no election is needed to agree on the first members.
const (
	BootIndex = 10
	BootTerm  = 1
)

const (
	// entryOverhead is what an entry costs above its data, roughly.
	entryOverhead = 32
	// bytesStep is the distance of the marks from which truncation learns how many
	// bytes it drops.
	bytesStep = 1 << 20
)

// Log is the raft log of one group in the shared log store. It belongs to one
// goroutine at a time. Others may only read Replica and Boot, and call First, Last, Bytes and Unflushed.
//
// Invariant L1: the entries first … last are in the store or in a batch that the
// worker applies before it lets raft run again, and the newest of them, in one
// run, in the cache.
type Log struct {
	db  *Store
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
func Open(db *Store, gid schema.GroupID, cacheBytes int, boot *Batch, replica uint64, voters []uint64) (*Log, error) {
	l := &Log{db: db, gid: gid, cache: entryCache{max: cacheBytes}}
	state := db.state(gid)
	if len(state.members) == 0 {
		l.Boot = &pb.ConfState{Voters: voters}
		index, term := l.Origin()
		state = groupState{
			members: EncodeMembers(replica, l.Boot), erased: state.erased, hard: numbers{term, 0, index},
			truncated: index, truncatedTerm: term, last: index,
		}
		state.addTo(boot, gid)
	}
	var err error
	if l.Replica, l.Boot, err = DecodeMembers(state.members); err != nil {
		return nil, err
	}
	l.Conf, l.truncTerm = l.Boot, state.truncatedTerm
	l.Hard = pb.HardState{Term: new(state.hard[0]), Vote: new(state.hard[1]), Commit: new(state.hard[2])}
	l.first.Store(state.truncated + 1)
	l.last.Store(state.last)
	for index := l.First(); index <= state.last; index++ {
		e, err := db.locate(gid, index)
		if err != nil {
			return nil, err
		}
		l.addBytes(index, entryOverhead+int64(e.size))
	}
	return l, nil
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
func (l *Log) FinishInstall(b *Batch, applied, appliedTerm uint64) {
	install := l.db.state(l.gid).install
	index, term := install[0], install[1]
	if index == 0 {
		return
	}
	if applied != index || appliedTerm != term {
		b.add(kindInstall, l.gid, numbers{}, nil)
		return
	}
	l.Reset(b, &pb.SnapshotMetadata{Index: &index, Term: &term})
	l.Hard.Commit = &index
	if l.Hard.GetTerm() < term {
		vote := uint64(0)
		l.Hard.Term, l.Hard.Vote = &term, &vote
	}
	l.Append(b, nil, &l.Hard)
}

// Append adds entries, which follow each other and the log or replace its end, and
// a hard state, nil for none, to a batch. The data of the entries must not change afterwards.
func (l *Log) Append(b *Batch, ents []*pb.Entry, hard *pb.HardState) {
	if len(ents) > 0 && ents[0].GetIndex() <= l.last.Load() {
		l.marks = slices.DeleteFunc(l.marks, func(m byteMark) bool { return m.index >= ents[0].GetIndex() })
	}
	for _, e := range ents {
		b.add(kindEntry, l.gid, numbers{e.GetIndex(), e.GetTerm(), uint64(e.GetType())}, e.Data)
		l.addBytes(e.GetIndex(), int64(entryOverhead+len(e.Data)))
	}
	if n := len(ents); n > 0 {
		l.cache.append(ents)
		l.last.Store(ents[n-1].GetIndex())
	}
	if hard != nil {
		l.Hard.Term, l.Hard.Vote, l.Hard.Commit = hard.Term, hard.Vote, hard.Commit
		b.add(kindHard, l.gid, numbers{hard.GetTerm(), hard.GetVote(), hard.GetCommit()}, nil)
	}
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
func (l *Log) Truncate(b *Batch, index uint64) error {
	term, err := l.Term(index)
	if err != nil {
		return fmt.Errorf("truncate at %d: %w", index, err)
	}
	b.add(kindBounds, l.gid, numbers{index, term, l.last.Load()}, nil)
	l.dropped = l.upTo(index)
	l.marks = slices.DeleteFunc(l.marks, func(m byteMark) bool { return m.index <= index })
	l.count()
	l.first.Store(index + 1)
	l.truncTerm = term
	l.cache.dropBelow(index + 1)
	return nil
}

// Reset empties the log, so that it continues after a snapshot that the data store holds.
func (l *Log) Reset(b *Batch, s *pb.SnapshotMetadata) {
	index, term := s.GetIndex(), s.GetTerm()
	b.add(kindBounds, l.gid, numbers{index, term, index}, nil)
	b.add(kindInstall, l.gid, numbers{}, nil)
	l.first.Store(index + 1)
	l.last.Store(index)
	l.truncTerm = term
	l.cache.reset()
	l.dropped, l.marks = l.written, l.marks[:0]
	l.count()
}

// BeginInstall durably notes that a snapshot is about to replace the group's data, so that
// FinishInstall can complete the installation after a crash. Any goroutine may call it.
func (l *Log) BeginInstall(s *pb.SnapshotMetadata) error {
	var b Batch
	b.add(kindInstall, l.gid, numbers{s.GetIndex(), s.GetTerm()}, nil)
	return l.db.Commit(&b)
}

// Installing reports whether the note of BeginInstall is stored. Any goroutine may call it.
func (l *Log) Installing() bool { return l.db.state(l.gid).install != numbers{} }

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
	e, err := l.db.locate(l.gid, i)
	return e.term, err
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
		if out, size, err = l.db.readEntries(l.gid, lo, min(hi, l.cache.first()), maxSize); err != nil {
			return nil, err
		}
		lo += uint64(len(out))
		if lo < l.cache.first() {
			return out, nil
		}
	}
	for ; lo < hi; lo++ {
		optimization.LogEntries.Count()
		e := l.cache.get(lo)
		if size += uint64(entryOverhead + len(e.Data)); size > maxSize && len(out) > 0 {
			break
		}
		out = append(out, e)
	}
	return out, nil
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
