package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	pb "go.etcd.io/raft/v3/raftpb"
)

// applyQueue holds the committed entries that a group has yet to apply. It needs no bound, because Raft
// hands out at most MaxCommittedSizePerReady bytes that are not acknowledged yet. A channel could fill
// up during one long resolve. It would then block the worker, and so all the worker's other groups.
type applyQueue struct {
	mu     sync.Mutex
	cond   sync.Cond
	msgs   []*pb.Message
	spare  []*pb.Message // for msgs
	calls  []func()      // to be called between two entries: a few
	taken  bool          // a goroutine is applying messages that it has taken
	closed bool
}

func (q *applyQueue) init() { q.cond.L = &q.mu }

// ask makes the applier call f between two entries. Each caller waits for its call before it asks
// again, so the calls need no bound. f is not called if the queue is closed.
func (q *applyQueue) ask(f func()) {
	q.mu.Lock()
	q.calls = append(q.calls, f)
	q.mu.Unlock()
	q.cond.Signal()
}

func (q *applyQueue) push(m *pb.Message) {
	q.add(m)
	q.cond.Signal()
}

// add is like push, but does not wake the applier. The caller must call takeBrief soon.
func (q *applyQueue) add(m *pb.Message) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.msgs = append(q.msgs, m)
}

// pop waits for messages or calls, and takes them. The caller applies them and then calls release. ok
// is false if the queue is closed.
func (q *applyQueue) pop() (msgs []*pb.Message, calls []func(), ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	// Even a closed queue waits while another goroutine applies its messages, so that nothing is applied
	// after the applier has ended.
	for q.taken || len(q.msgs)+len(q.calls) == 0 && !q.closed {
		q.cond.Wait()
	}
	if q.closed {
		return nil, nil, false
	}
	calls, q.calls = q.calls, nil
	return q.take(), calls, true
}

// takeBrief takes the queued messages if all are brief and no other goroutine is applying. The caller
// then applies them and calls release. Otherwise takeBrief returns nil, and leaves them to the applier.
func (q *applyQueue) takeBrief(maxBytes int) []*pb.Message {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.taken || q.closed || len(q.msgs) == 0:
		return nil
	case len(q.calls) > 0 || slices.ContainsFunc(q.msgs, func(m *pb.Message) bool { return !brief(m, maxBytes) }):
		q.cond.Signal()
		return nil
	}
	return q.take()
}

func (q *applyQueue) take() []*pb.Message {
	msgs := q.msgs
	q.msgs, q.spare, q.taken = q.spare, nil, true
	return msgs
}

// release ends what pop or takeBrief has begun.
func (q *applyQueue) release(msgs []*pb.Message) {
	clear(msgs)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.spare, q.taken = msgs[:0], false
	if len(q.msgs)+len(q.calls) > 0 || q.closed {
		q.cond.Signal()
	}
}

func (q *applyQueue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.cond.Broadcast()
}

// briefBytes bounds the entries that a goroutine other than the applier may apply. They take a few
// microseconds.
const briefBytes = 8 << 10

// brief reports whether a message has nothing but small commits.
func brief(m *pb.Message, maxBytes int) bool {
	size := 0
	for _, e := range m.Entries {
		// An entry without data begins a term.
		if size += len(e.Data); size > maxBytes || e.GetType() != pb.EntryNormal || len(e.Data) == 0 {
			return false
		}
		cmd, _, _, body, err := decodeHeader(e.Data)
		if err != nil || cmd != cmdCommit {
			return false
		}
		r := reader{b: body}
		r.count(commitItemSize)
		if c := r.commitItem(); r.err != nil || c.staged > 0 { // such a one has the entry for itself
			return false
		}
	}
	return m.Snapshot == nil
}

// runApply is the goroutine that applies a group's committed entries.
func (g *Group) runApply() {
	for {
		msgs, calls, ok := g.applyq.pop()
		if !ok {
			return
		}
		for _, call := range calls {
			call()
		}
		if !g.applyAll(msgs, g.driver.send) {
			return
		}
	}
}

// applyBrief applies the entries that have just been committed, if they are brief. Their proposers then
// need not wait for the applier to wake up.
func (g *Group) applyBrief(maxBytes int) {
	if msgs := g.applyq.takeBrief(maxBytes); msgs != nil {
		g.applyAll(msgs, g.driver.in.leave) // the answer can wait, because Raft has no further entries to hand out
	}
}

// applyAll applies what was taken from the queue, and answers raft. It reports whether the group can go on.
func (g *Group) applyAll(msgs []*pb.Message, answer func(*pb.Message)) bool {
	defer g.applyq.release(msgs)
	for _, m := range msgs {
		if m.Snapshot != nil {
			if err := g.driver.install(m); err != nil {
				g.fatal(err)
				return false
			}
			continue
		}
		for _, e := range m.Entries {
			if err := g.apply(e); err != nil {
				g.fatal(err)
				return false
			}
		}
		for _, r := range m.Responses {
			answer(r)
		}
	}
	return true
}

// apply applies one committed entry.
func (g *Group) apply(e *pb.Entry) error {
	index, term := e.GetIndex(), e.GetTerm()
	switch e.GetType() {
	case pb.EntryConfChange, pb.EntryConfChangeV2:
		return g.applyMembers(e)
	}
	if len(e.Data) > 0 {
		return g.m.apply(index, term, e.Data, g.committer.applied)
	}
	// This is the empty entry of a new leader, so all entries of earlier terms are applied. The leader
	// can serve once it has recovered the locks of the prepared transactions.
	l := g.newLeader(term)
	if l != nil {
		if err := l.recover(); err != nil {
			return fmt.Errorf("recover locks: %w", err)
		}
		// The group serves meanwhile. The readers of those shards wait, and so does the applier if an
		// entry needs such a shard in memory.
		g.m.rows.Lock()
		g.m.rows.BeginRebuild()
		g.m.rows.Unlock()
	}
	return g.m.apply(index, term, nil, func(*result) {
		if l != nil {
			l.serve()
		}
	})
}

// applyMembers applies a change of members. It passes the change to Raft through the worker.
func (g *Group) applyMembers(e *pb.Entry) error {
	cc, err := decodeMemberChange(e)
	if err != nil {
		return fmt.Errorf("change of members: %w", err)
	}
	if g.m.alike && !g.shared.Load() {
		// A new replica gets a snapshot of the present state. The log lacks the rewrites of a sole replica,
		// so they are flushed, or a crash could undo them.
		g.shared.Store(true)
		if err := g.h.opts.Data.Flush(); err != nil {
			return err
		}
	}
	done := make(chan *pb.ConfState, 1)
	g.driver.post(func(in *letters) {
		in.calls = append(in.calls, func() { done <- g.driver.raft.ApplyConfChange(cc) })
	})
	select {
	case members := <-done:
		g.setSole(members)
		r := &result{term: e.GetTerm()}
		if b := cc.AsV2().Context; len(b) == 8 {
			r.number = binary.LittleEndian.Uint64(b)
		}
		return g.m.setMembers(e.GetIndex(), e.GetTerm(), members, func() { g.committer.applied(r) })
	case <-g.ctx.Done():
		return errors.New("closed")
	}
}

// setSole records the group's voters, whether this replica is the only one, and whether other replicas
// follow it. No other replica can depose a sole voter, so its leadership needs no confirmation.
func (g *Group) setSole(c *pb.ConfState) {
	var voters *[]uint64
	if len(c.VotersOutgoing) == 0 {
		voters = new(slices.Clone(c.Voters))
	}
	g.voters.Store(voters)
	// During a change of members, the outgoing voters count too.
	g.sole.Store(len(c.Voters) == 1 && c.Voters[0] == g.log.Replica && len(c.VotersOutgoing) == 0)
	g.followed.Store(!single(c))
	g.shared.Store(!single(c) && g.m.alike)
}

// single reports whether a group has one replica and will have no other without a change.
func single(c *pb.ConfState) bool {
	return len(c.Voters) == 1 && len(c.VotersOutgoing)+len(c.Learners)+len(c.LearnersNext) == 0
}
