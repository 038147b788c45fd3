package replica

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/meta/schema"
)

// A follower can serve a read too. Its leader passes the read barrier for it, and answers with a Mark. Once the follower
// has applied the log up to that mark, it has all that the leader had. kv/txn/doc_barrier.go has the proof.

const (
	// maxMarkLag is how many entries a follower may lack for a reader to wait for it.
	maxMarkLag = 1000
	// After a follower has kept a reader waiting for a tick, its readers use the leader for followerPauseTicks.
	followerPauseTicks = 10
)

// Mark is a position in a group's log at which its leader has passed a read barrier. The zero value is a refusal.
type Mark struct{ Term, Index uint64 }

// Follower describes the replica that asks for a Mark.
type Follower struct {
	Witness
	// Committed is its commit index.
	Committed uint64
}

// completion is what a follower knows about the reads that it can serve.
type completion struct {
	// The replica has applied every commit up to the timestamp at, and has every shard that had come to its group at the
	// cluster.View.PlacementRev placement. Both stay true for ever, and each holds without the other.
	at, placement atomic.Uint64
	// pausedUntil is in ns since the Unix epoch.
	pausedUntil atomic.Int64

	// expected says what will hold once the replica has applied an index. The group's mutex guards it.
	expected expectation
}

type expectation struct {
	at        schema.Timestamp
	placement int64
	index     uint64
}

// AsFollower describes this replica in a request for a Mark.
func (g *Group) AsFollower() Follower { return Follower{g.Witness(), g.commit.Load()} }

// MarkFor passes the read barrier at ts for a follower. It refuses if that takes over a tick, because the barrier also
// waits for tables that the follower's readers may not need.
func (g *Group) MarkFor(ctx context.Context, ts schema.Timestamp, f Follower) Mark {
	term := g.Serving()
	if term == 0 {
		return Mark{}
	}
	// Expect checks that the follower still has this term when the answer arrives. With three voters, that is a majority.
	if g.ConfirmedBy(f.Witness) == term {
		ctx = WithVouched(ctx, &Vouched{UpTo: ts, Terms: []GroupTerm{{Group: g.id, Term: term}}})
	}
	if !g.Settled(ctx, ts) {
		ctx, cancel := context.WithTimeout(ctx, g.h.opts.Tick)
		defer cancel()
		if g.ReadBarrier(ctx, ts) != nil {
			return Mark{}
		}
	}
	g.m.mu.Lock()
	index, logTerm, isSameTerm := g.m.applied, g.m.appliedTerm, g.Serving() == term
	g.m.mu.Unlock()
	if !isSameTerm {
		return Mark{}
	}
	if f.Committed < index {
		// The follower would otherwise get the last entries, or hear of their commit, only with later ones (spare.go, notices.go).
		notice := &pb.Message{Type: pb.MsgApp.Enum(), From: &g.log.Replica, To: &f.Replica, Term: &term, Index: &index, LogTerm: &logTerm, Commit: &index}
		g.driver.drive(func(in *letters) { in.calls = append(in.calls, func() { g.driver.sendAppend(notice) }) })
	}
	return Mark{term, index}
}

// Expect takes the answer of MarkFor at a timestamp. placement is a cluster.View.PlacementRev from before the request.
func (g *Group) Expect(m Mark, at schema.Timestamp, placement int64) {
	// A follower that has seen a later term may have helped to elect a leader, whose commits the mark lacks.
	if m.Index == 0 || g.term.Load() != m.Term {
		g.pauseReads()
		return
	}
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	e := &g.completion.expected
	*e = expectation{max(e.at, at), max(e.placement, placement), max(e.index, m.Index)}
}

// IsComplete reports whether this replica needs no read barrier for a timestamp and a cluster.View.PlacementRev.
func (g *Group) IsComplete(at schema.Timestamp, placement int64) bool {
	c := &g.completion
	return at != 0 && uint64(at) <= c.at.Load() && uint64(placement) <= c.placement.Load()
}

// AwaitExpected waits until IsComplete holds, if a call of Expect has covered its arguments. It gives up after a tick.
func (g *Group) AwaitExpected(ctx context.Context, at schema.Timestamp, placement int64) (isCovered, isComplete bool) {
	c, m := &g.completion, g.m
	m.mu.Lock()
	e, applied := c.expected, m.applied
	m.mu.Unlock()
	switch {
	case e.at < at || e.placement < placement:
		return false, false
	// A replica that is far behind would not catch up within the tick.
	case applied < e.index && (e.index-applied > maxMarkLag || !g.awaitApplied(ctx, e.index)):
		if ctx.Err() == nil {
			g.pauseReads()
		}
		return true, false
	}
	raise(&c.at, e.at)
	raise(&c.placement, schema.Timestamp(e.placement))
	return true, true
}

// awaitApplied reports whether the replica has applied an index within a tick.
func (g *Group) awaitApplied(ctx context.Context, index uint64) bool {
	m := g.m
	timer := time.NewTimer(g.h.opts.Tick)
	defer timer.Stop()
	for {
		m.mu.Lock()
		if m.applied >= index {
			m.mu.Unlock()
			return true
		}
		if m.advanced == nil {
			m.advanced = make(chan struct{})
		}
		advanced := m.advanced
		m.mu.Unlock()
		admission.TaskOf(ctx).AwaitNode()
		select {
		case <-advanced:
		case <-timer.C:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

func (g *Group) pauseReads() {
	g.completion.pausedUntil.Store(time.Now().Add(followerPauseTicks * g.h.opts.Tick).UnixNano())
}

// SuitsReaders reports whether reading a storage from this follower is likely to succeed, and to be quick. Safety
// does not depend on it.
func (g *Group) SuitsReaders(storage schema.TableID) bool {
	switch {
	// Without a leader no mark can come, and a learner may still be catching up.
	case g.leaderID.Load() == 0 || g.silent.Load() || !slices.Contains(g.Voters(), g.log.Replica):
		return false
	// Append-only shards would first have to be rebuilt, and damaged files may fail the read.
	case g.m.rows.IsAppendOnly(storage) || g.m.rows.IsCorrupt() || len(g.h.opts.Data.Damaged()) > 0:
		return false
	}
	return time.Now().UnixNano() >= g.completion.pausedUntil.Load()
}

// Drops returns a number that grows before a replica on this node drops a table, an index or a shard, or takes a snapshot
// that may lack some.
func (h *Host) Drops() uint64 { return h.drops.Load() }
