package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/meta/schema"
)

// This file makes a replica of a running node the only member of its group, after the group has lost its
// majority. Package rescue has the protocol. salvage.go does the same for a stopped node.

// Standing says how far a replica has come.
type Standing struct {
	Replica uint64
	// LastTerm and Last name the last log entry. Both are 0 if the replica waits for its first snapshot.
	LastTerm, Last uint64
	// Serving is Group.Serving.
	Serving uint64
	// Voters are those of the applied log. During a change, a majority of Outgoing is needed too.
	Voters, Outgoing []uint64
	// Moves has the phase of each unfinished move, and LastMove is the newest that has begun or ended.
	Moves    map[schema.Timestamp]MovePhase
	LastMove schema.Timestamp
}

// CanElect reports whether some replicas are a majority of the voters that this one knows.
func (s *Standing) CanElect(replicas []uint64) bool {
	return hasMajority(s.Voters, replicas) && (len(s.Outgoing) == 0 || hasMajority(s.Outgoing, replicas))
}

// Standing describes the replica.
func (g *Group) Standing(ctx context.Context) (Standing, error) {
	s := Standing{Replica: g.Replica(), Serving: g.Serving(), Moves: map[schema.Timestamp]MovePhase{}}
	g.m.mu.Lock()
	members := cmp.Or(g.m.members, g.log.Boot)
	s.Voters, s.Outgoing, s.LastMove = members.Voters, members.VotersOutgoing, g.m.lastMove
	for _, v := range g.Moves() {
		s.Moves[v.ID] = v.Phase
	}
	g.m.mu.Unlock()
	done := make(chan error, 1)
	g.driver.post(func(in *letters) {
		in.calls = append(in.calls, func() {
			term, err := g.log.Term(g.log.Last())
			s.LastTerm, s.Last = term, g.log.Last()
			done <- err
		})
	})
	select {
	case err := <-done:
		return s, err
	case <-g.ctx.Done():
		return Standing{}, ErrClosed
	case <-ctx.Done():
		return Standing{}, ctx.Err()
	}
}

// Contents has the methods of Group that describe a replica which does not run.
type Contents interface {
	Tables(table schema.TableID) []TableLoad
	Shards(table schema.TableID) []ShardStat
	Shard(id schema.ShardID) (ShardStat, bool)
	Moves() Moves
}

// Corrections make up for entries that a rescued replica has missed. They take effect in this order.
type Corrections struct {
	// EndMoves end as by Mover.End, with keep.
	EndMoves   []schema.Timestamp
	DropTables []schema.TableID
	Drop       []schema.ShardID
	// Open and Rev are as for Group.OpenShards.
	Open []ShardOpen
	Rev  int64
}

// Rescue makes the replica of a group its only member, unless the replica has reached term. It applies
// its whole log, and then what correct returns for the resulting state. The caller must know that no other
// replica can commit any more. After an error or a crash, it calls Rescue again.
func (h *Host) Rescue(id schema.GroupID, term uint64, correct func(Contents) Corrections) error {
	h.changing.Lock()
	defer h.changing.Unlock()
	g := h.Group(id)
	switch {
	case h.ctx.Err() != nil:
		return ErrClosed
	case g == nil || g.term.Load() >= term:
		return nil
	}
	if err := errors.Join(h.retire(g), h.rows.Forget(id)); err != nil {
		return err
	}
	err := h.appendRescue(id, term, correct)
	_, startErr := h.startReplica(id, g.Replica(), nil)
	return errors.Join(err, startErr)
}

// appendRescue extends the log of a stopped replica by the committed entries of a rescue.
func (h *Host) appendRescue(id schema.GroupID, term uint64, correct func(Contents) Corrections) (err error) {
	// The stop may have interrupted an entry or a snapshot, so the state is loaded as after a crash.
	b := &raftlog.Batch{}
	g, err := openGroup(h, id, b, 0, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.m.close(), h.rows.Forget(id)) }()
	g.log.Append(b, nil, &g.log.Hard)
	if err := h.opts.Log.Commit(b); err != nil { // the data must never be ahead of the durable log
		return err
	}
	if b = new(raftlog.Batch); g.log.Last() == 0 {
		err = g.installEmpty(b)
	} else {
		err = (&Salvage{log: g.log}).applyRest(h.ctx, g.m)
	}
	if err != nil {
		return err
	}
	// applyRest has skipped the changes of members, which a replay after a crash would apply.
	if err := h.opts.Data.Flush(); err != nil {
		return err
	}
	changes, err := changesToSole(cmp.Or(g.m.members, g.log.Boot), g.Replica())
	if err != nil {
		return err
	}
	entries, last := append(correct(g).entries(term), changes...), g.log.Last()
	for _, e := range entries {
		last++
		e.Index, e.Term = new(last), &term
	}
	g.log.Append(b, entries, &pb.HardState{Term: &term, Vote: new(uint64(0)), Commit: &last})
	return h.opts.Log.Commit(b)
}

// installEmpty gives a replica without any state the snapshot of an empty group. The only voter is on no
// node, so that the group stays without a leader if a crash comes before b is committed.
func (g *Group) installEmpty(b *raftlog.Batch) error {
	const index, term uint64 = raftlog.BootIndex, raftlog.BootTerm
	if err := g.log.BeginInstall(&pb.SnapshotMetadata{Index: new(index), Term: new(term)}); err != nil {
		return err
	}
	g.log.FinishInstall(b, index, term)
	return g.m.setMembers(index, term, &pb.ConfState{Voters: []uint64{schema.ReplicaID(1, 0)}}, func() {})
}

// changesToSole returns the entries that leave one replica as the only member.
func changesToSole(members *pb.ConfState, replica uint64) (entries []*pb.Entry, err error) {
	add := func(changes ...*pb.ConfChangeSingle) {
		kind, data, failure := pb.MarshalConfChange(&pb.ConfChangeV2{Changes: changes})
		entries, err = append(entries, &pb.Entry{Type: &kind, Data: data}), errors.Join(err, failure)
	}
	if len(members.VotersOutgoing) > 0 {
		add() // ends the joint configuration
	}
	add(&pb.ConfChangeSingle{Type: pb.ConfChangeAddNode.Enum(), NodeId: &replica})
	for _, id := range slices.Concat(members.Voters, members.Learners, members.LearnersNext) {
		if id != replica {
			add(&pb.ConfChangeSingle{Type: pb.ConfChangeRemoveNode.Enum(), NodeId: &id})
		}
	}
	return entries, err
}

func (c Corrections) entries(term uint64) (entries []*pb.Entry) {
	add := func(cmd command, body []byte) {
		entries = append(entries, &pb.Entry{Data: append(appendHeader(nil, cmd, term, 0), body...)})
	}
	for _, id := range c.EndMoves {
		add(cmdMove, appendTS(appendTS([]byte{byte(stepKeep)}, id), 0))
	}
	for _, id := range c.DropTables {
		add(cmdDropTable, binary.AppendUvarint(nil, uint64(id)))
	}
	const entryShards = MaxInline / keys.ShardLen / 2
	for part := range slices.Chunk(c.Drop, entryShards) {
		add(cmdDropShards, appendShardIDs(nil, part))
	}
	for part := range slices.Chunk(c.Open, entryShards) {
		add(cmdOpenShards, appendOpenShards(nil, part, c.Rev))
	}
	return entries
}
