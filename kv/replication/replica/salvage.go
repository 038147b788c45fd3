package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file turns a replica whose group has lost its majority into a group of its own. It works on
// the stores of a stopped node.
//
// The whole log is applied, including the entries that the replica does not know to be committed,
// because a follower learns of a commit only after the client has. That is what would happen if the
// replica were elected leader.

// Salvage is a replica in the stores of a stopped node.
type Salvage struct {
	Group schema.GroupID
	// Replica is its ID in the group.
	Replica uint64

	log     *raftlog.Log
	data    *store.Store
	applied uint64 // as it was found
	// lastTerm is the term of the last log entry.
	lastTerm uint64
	members  *pb.ConfState // at applied
}

// FindSalvage returns the replicas in the stores of a stopped node. It and the methods of Salvage
// write to the stores, so the caller opens them on a store.Overlay to keep the files as they are.
func FindSalvage(log *raftlog.Store, data *store.Store) (found []*Salvage, err error) {
	ids := log.Groups()
	for _, id := range ids {
		s, err := findSalvage(log, data, id)
		if err != nil {
			return nil, fmt.Errorf("group %d: %w", id, err)
		}
		if s != nil {
			found = append(found, s)
		}
	}
	return found, nil
}

// findSalvage returns nil for a replica that was removed.
func findSalvage(log *raftlog.Store, data *store.Store, id schema.GroupID) (_ *Salvage, err error) {
	if replica, _, err := raftlog.Replicas(log, id); err != nil || replica == 0 {
		return nil, err
	}
	b := &raftlog.Batch{}
	l, err := raftlog.Open(log, id, 0, b, 0, nil)
	if err != nil {
		return nil, err
	}
	index, term := l.Origin()
	m, err := newMachine(id, data, index, term)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, m.close()) }()
	l.FinishInstall(b, m.applied, m.appliedTerm)
	if err := log.Commit(b); err != nil {
		return nil, err
	}
	if m.applied+1 < l.First() || m.applied > l.Last() {
		return nil, fmt.Errorf("the data is at index %d, but the log has entries %d to %d", m.applied, l.First(), l.Last())
	}
	s := &Salvage{Group: id, Replica: l.Replica, log: l, data: data, applied: m.applied, members: cmp.Or(m.members, l.Boot)}
	s.lastTerm, err = l.Term(l.Last())
	return s, err
}

// Empty reports whether the replica was still waiting for its first snapshot.
func (s *Salvage) Empty() bool { return s.applied == 0 }

// Compare orders two replicas of a group by how recent their logs are, as a Raft election does.
func (s *Salvage) Compare(o *Salvage) int {
	return cmp.Or(cmp.Compare(s.lastTerm, o.lastTerm), cmp.Compare(s.log.Last(), o.log.Last()))
}

// eachEntry calls f with the log's entries from an index on.
func (s *Salvage) eachEntry(ctx context.Context, from uint64, f func(*pb.Entry) error) error {
	for from <= s.log.Last() {
		entries, err := s.log.Entries(from, s.log.Last()+1, checkBytes)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		for _, e := range entries {
			if err := f(e); err != nil {
				return err
			}
		}
		from += uint64(len(entries))
	}
	return nil
}

// HasAllCommits reports whether the replica certainly has every committed entry, provided that it is
// the most recent of the surviving replicas. That holds if the survivors are a majority of the
// voters, because every committed entry is in the log of one of them.
func (s *Salvage) HasAllCommits(ctx context.Context, survivors []uint64) (bool, error) {
	// Raft computes the members that result from the changes in the log.
	scratch := raft.NewMemoryStorage()
	origin := &pb.SnapshotMetadata{Index: new(uint64(1)), Term: new(uint64(1)), ConfState: s.members}
	if err := scratch.ApplySnapshot(&pb.Snapshot{Metadata: origin}); err != nil {
		return false, err
	}
	node, err := raft.NewRawNode(&raft.Config{
		ID: s.Replica, ElectionTick: electionTicks, HeartbeatTick: 1, Storage: scratch, MaxInflightMsgs: 1,
		Logger: raftLogger{slog.New(slog.DiscardHandler)},
	})
	if err != nil {
		return false, err
	}
	survives := func(c *pb.ConfState) bool {
		return hasMajority(c.Voters, survivors) && (len(c.VotersOutgoing) == 0 || hasMajority(c.VotersOutgoing, survivors))
	}
	complete := survives(s.members)
	err = s.eachEntry(ctx, s.applied+1, func(e *pb.Entry) error {
		if e.GetType() == pb.EntryNormal {
			return nil
		}
		change, err := decodeMemberChange(e)
		if err == nil {
			// The members before an uncommitted change may have gone on without it.
			committed := e.GetIndex() <= s.log.Hard.GetCommit()
			complete = survives(node.ApplyConfChange(change)) && (complete || committed)
		}
		return err
	})
	return complete, err
}

func hasMajority(voters, survivors []uint64) bool {
	lost := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return slices.Contains(survivors, id) })
	return 2*len(lost) < len(voters)
}

func decodeMemberChange(e *pb.Entry) (pb.ConfChangeI, error) {
	if e.GetType() == pb.EntryConfChange {
		v1 := &pb.ConfChange{}
		return v1, proto.Unmarshal(e.Data, v1)
	}
	v2 := &pb.ConfChangeV2{}
	return v2, proto.Unmarshal(e.Data, v2)
}

// newStandaloneMachine returns a machine that can apply entries without a Host.
func newStandaloneMachine(gid schema.GroupID, data *store.Store, index, term uint64) (*machine, error) {
	m, err := newMachine(gid, data, index, term)
	if err != nil {
		return nil, err
	}
	m.ownRows = rowstore.New(data, 0, slog.New(slog.DiscardHandler))
	return m, m.openRows(m.ownRows)
}

// replay applies the entries that a data store lacks. The caller closes the machine.
func (s *Salvage) replay(ctx context.Context, data *store.Store) (*machine, error) {
	index, term := s.log.Origin()
	m, err := newStandaloneMachine(s.Group, data, index, term)
	if err != nil {
		return nil, err
	}
	if err := s.applyRest(ctx, m); err != nil {
		return nil, errors.Join(fmt.Errorf("group %d: %w", s.Group, err), m.close())
	}
	return m, nil
}

// applyRest applies the entries that a machine lacks.
func (s *Salvage) applyRest(ctx context.Context, m *machine) error {
	return s.eachEntry(ctx, m.applied+1, func(e *pb.Entry) error {
		command := e.Data
		if e.GetType() != pb.EntryNormal {
			command = nil // the members are about to be replaced
		}
		return m.apply(e.GetIndex(), e.GetTerm(), command, func(*result) {})
	})
}

// SalvagedState describes a replica after its whole log has been applied.
type SalvagedState struct {
	Shards []ShardStat
	// Prepared maps each transaction that is prepared and not resolved to its anchor.
	Prepared map[TxnID]schema.GroupID
	// Decided has the outcomes of the two-phase commits that have this group as their anchor, or
	// that it has begun to resolve.
	Decided map[TxnID]Outcome
	// Newest is the highest timestamp that the replica has seen.
	Newest schema.Timestamp
}

// Replay applies the whole log to the replica's own data store, and describes the result.
func (s *Salvage) Replay(ctx context.Context) (*SalvagedState, error) {
	m, err := s.replay(ctx, s.data)
	if err != nil {
		return nil, err
	}
	state := &SalvagedState{
		Prepared: map[TxnID]schema.GroupID{}, Decided: map[TxnID]Outcome{},
		Newest: max(m.bound, m.newest, m.floorOne, m.floorTwo, m.rows.Horizon()),
	}
	m.shards.each(0, 0, func(s *shardState, _ *shard) {
		state.Shards = append(state.Shards, s.stat(nil))
		state.Newest = max(state.Newest, s.lastTS)
	})
	for txn, p := range m.preps {
		state.Prepared[txn] = p.anchor
		state.Newest = max(state.Newest, p.readTS, p.attemptTS)
	}
	for txn, d := range m.two {
		state.Decided[txn] = d.Outcome
	}
	for txn, done := range m.progress {
		state.Decided[txn] = Outcome{Committed: true, TS: done.ts}
		state.Newest = max(state.Newest, done.ts)
	}
	return state, m.close()
}

// EachResolved calls f with the outcome of each transaction that the retained log has resolved. A
// participant keeps no other record of an abort, and none of a commit that a plain cmdResolve has
// resolved.
func (s *Salvage) EachResolved(ctx context.Context, f func(TxnID, Outcome)) error {
	return s.eachEntry(ctx, s.log.First(), func(e *pb.Entry) error {
		if e.GetType() != pb.EntryNormal || len(e.Data) == 0 {
			return nil
		}
		cmd, _, _, body, err := decodeHeader(e.Data)
		if err != nil || cmd != cmdResolve && cmd != cmdResolveAndRecord {
			return err
		}
		txn, o, err := decodeOutcome(body)
		if err == nil {
			f(txn, o)
		}
		return err
	})
}

// CopyTo replaces the group's keys in another data store by those of the replica.
func (s *Salvage) CopyTo(ctx context.Context, data *store.Store) (err error) {
	from, to := keys.GroupBounds(s.Group)
	it, err := s.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	files, empty := data.NewImport(), true
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		var value []byte
		if value, err = it.ValueAndErr(); err == nil {
			err, empty = cmp.Or(files.Set(it.Key(), value), ctx.Err()), false
		}
	}
	switch err = cmp.Or(err, it.Error()); {
	case err != nil:
		return errors.Join(err, files.Drop())
	case empty:
		return data.Clear(from, to)
	}
	return files.Install(ctx, from, to)
}

// Refounding describes a group that starts again with a single replica.
type Refounding struct {
	Group schema.GroupID
	// Replica is the ID of the new replica.
	Replica uint64
	// From is the surviving replica, whose keys the data store must have. If it is nil, the group
	// starts empty.
	From *Salvage
	// Outcomes settles the prepared transactions. One that it lacks is aborted.
	Outcomes map[TxnID]Outcome
	// Bound becomes the timestamp oracle's bound in the system group.
	Bound schema.Timestamp
}

// Refound writes the groups into a new log store, and brings their keys in the data store up to
// date. It deletes the keys of all other groups. It is not atomic: after a failure the caller
// discards both stores.
func Refound(ctx context.Context, log *raftlog.Store, data *store.Store, groups []Refounding) error {
	present, err := groupsIn(data)
	if err != nil {
		return err
	}
	for _, id := range present {
		if !slices.ContainsFunc(groups, func(r Refounding) bool { return r.Group == id && r.From != nil }) {
			if err := data.Clear(keys.GroupBounds(id)); err != nil {
				return err
			}
		}
	}
	for i := range groups {
		if err := groups[i].write(ctx, log, data); err != nil {
			return fmt.Errorf("group %d: %w", groups[i].Group, err)
		}
	}
	return data.Flush()
}

func (r *Refounding) write(ctx context.Context, log *raftlog.Store, data *store.Store) (err error) {
	var m *machine
	if r.From != nil {
		m, err = r.From.replay(ctx, data)
	} else {
		m, err = newStandaloneMachine(r.Group, data, raftlog.BootIndex, raftlog.BootTerm)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.close()) }()

	// The following changes are applied as entries of a new term, and the new log begins after them.
	term := m.appliedTerm + 1
	for txn := range m.preps {
		// This entry is not logged, and at any level the other replicas get its record with a snapshot.
		command := appendOutcome(appendHeader(nil, cmdResolveAndRecord, term, 0), txn, r.Outcomes[txn])
		if err := m.apply(m.applied+1, term, command, func(*result) {}); err != nil {
			return err
		}
	}
	if r.Group == schema.SystemGroup {
		if err := m.apply(m.applied+1, term, appendTS(appendHeader(nil, cmdBound, term, 0), r.Bound), func(*result) {}); err != nil {
			return err
		}
	}
	voters := []uint64{r.Replica}
	if err := m.setMembers(m.applied+1, term, &pb.ConfState{Voters: voters}, func() {}); err != nil {
		return err
	}

	b := &raftlog.Batch{}
	l, err := raftlog.Open(log, r.Group, 0, b, r.Replica, voters)
	if err != nil {
		return err
	}
	l.Reset(b, &pb.SnapshotMetadata{Index: &m.applied, Term: &term})
	l.Append(b, nil, &pb.HardState{Term: &term, Vote: new(uint64(0)), Commit: &m.applied})
	return log.Commit(b)
}
