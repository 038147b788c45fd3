package replica

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
)

// commitNotices picks out the appends that only tell a follower the new commit index. With their answers
// they are half of Raft's messages. A follower can wait for the next append or heartbeat, which has that index
// too, because its readers ask for a notice (MarkFor). Raft tolerates the loss of any message. The worker owns this.
type commitNotices struct {
	// lastUrgent is the last entry that followers should apply at once. Elections depend on the entries
	// that change the members or begin a term, and the recovery of a group on those that move shards.
	lastUrgent uint64
	// committed is the commit index at the beginning of the turn.
	committed uint64
	// probed has the followers that have answered a heartbeat or refused an append in this turn. Raft then
	// sends an empty append to find out what they lack.
	probed []uint64
}

func (n *commitNotices) beginTurn(committed uint64) { n.committed, n.probed = committed, n.probed[:0] }

func (n *commitNotices) received(m *pb.Message) {
	if (m.GetType() == pb.MsgHeartbeatResp || m.GetReject()) && !slices.Contains(n.probed, m.GetFrom()) {
		n.probed = append(n.probed, m.GetFrom())
	}
}

func (n *commitNotices) appended(entries []*pb.Entry) {
	for _, e := range entries {
		if cmd, _, _, _, err := decodeHeader(e.Data); e.GetType() != pb.EntryNormal || err != nil || cmd == cmdMove {
			n.lastUrgent = e.GetIndex()
		}
	}
}

// canWait reports whether a message may be dropped.
func (n *commitNotices) canWait(m *pb.Message) bool {
	return m.GetType() == pb.MsgApp && len(m.Entries) == 0 && n.committed >= n.lastUrgent && !slices.Contains(n.probed, m.GetTo())
}
