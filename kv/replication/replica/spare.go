package replica

import (
	"slices"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
)

const (
	// Every raceEvery'th entry goes to both followers at once, which shows which of them is faster now.
	raceEvery = 8
	// maxSpareDelay is how long entries wait for that. It is also what a stall of the faster follower costs.
	maxSpareDelay = 15 * time.Millisecond
)

// spareAppends sends the entries of a busy group to its slower follower in batches. With three voters, a
// commit needs only the leader and the faster follower. The other one then wakes up, syncs and answers once
// for several entries. Raft tolerates the delay of any message. The worker owns this.
type spareAppends struct {
	// faster is the follower that was the first to acknowledge the entry acked.
	faster, acked uint64
	// held has the entries that wait, or is nil.
	held  *pb.Message
	timer *time.Timer
}

func (s *spareAppends) received(m *pb.Message, voters []uint64) {
	if m.GetType() == pb.MsgAppResp && !m.GetReject() && m.GetIndex() > s.acked && slices.Contains(voters, m.GetFrom()) {
		s.faster, s.acked = m.GetFrom(), m.GetIndex()
	}
}

// canWait reports whether a message has one entry of many small commits, for a follower that is not needed.
// Few clients would gain nothing from the saved work, and are better served by whichever follower is first.
func (s *spareAppends) canWait(m *pb.Message, voters []uint64) bool {
	// Only the slower of two followers can wait, only for a small entry that follows the last acknowledged one, and not in a
	// race.
	if len(voters) != 3 || m.GetTo() == s.faster || !slices.Contains(voters, m.GetTo()) || m.GetIndex() != s.acked ||
		m.GetIndex()%raceEvery == 0 || len(m.Entries) != 1 || !brief(m, briefBytes) {
		return false
	}
	body := reader{b: m.Entries[0].Data[headerSize:]}
	return body.count(commitItemSize) >= minDelayClients
}

// sendAppend sends an append now or soon. Each follower gets its appends in order.
func (d *driver) sendAppend(m *pb.Message) {
	s := &d.spare
	canWait := s.canWait(m, d.g.Voters())
	d.w.syncer.yields.Store(true)
	switch h := s.held; {
	case h == nil:
		// The message continues the held one, so both become one.
	case h.GetTo() == m.GetTo() && h.GetTerm() == m.GetTerm() && h.GetIndex()+uint64(len(h.Entries)) == m.GetIndex() && brief(m, briefBytes):
		if h.Entries, h.Commit = slices.Concat(h.Entries, m.Entries), m.Commit; !canWait {
			d.sendHeld()
		}
		return
		// The message must not overtake the held one, and only one can be held.
	case h.GetTo() == m.GetTo() || canWait:
		d.sendHeld()
	}
	if !canWait {
		d.send(m)
		return
	}
	s.held = m
	// The timer runs on another goroutine, and the held message belongs to the worker.
	s.timer = time.AfterFunc(maxSpareDelay, func() {
		d.post(func(in *letters) { in.calls = append(in.calls, d.sendHeld) })
	})
}

func (d *driver) sendHeld() {
	if s := &d.spare; s.held != nil {
		s.timer.Stop()
		d.send(s.held)
		s.held = nil
	}
}
