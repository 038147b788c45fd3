package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/base/admission"
)

// Commits wait for the followers, but only the leader sees how long they take. And a follower's compactions
// can fall behind, but only the leader can slow the writers down. So a heartbeat carries the leader's
// admission.Pressure, and its answer the debt of the follower's compactions in percent. Both use the field
// LogTerm, which Raft and earlier releases ignore in these messages.

// debtLasts is how long the debt of a silent follower counts.
const debtLasts = 2 * time.Second

// followerDebts has the latest report of each follower of a group.
type followerDebts struct {
	mu      sync.Mutex
	reports []debtReport
}

type debtReport struct {
	replica uint64
	debt    float64
	at      time.Time
}

func (f *followerDebts) note(replica uint64, debt float64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reports = slices.DeleteFunc(f.reports, func(r debtReport) bool { return r.replica == replica || time.Since(r.at) > debtLasts })
	f.reports = append(f.reports, debtReport{replica, debt, time.Now()})
}

// ofMajority returns the debt of the slowest follower in the fastest majority. One slow node thus slows no load.
func (f *followerDebts) ofMajority(voters []uint64) float64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	debts := []float64{0} // the leader's own is counted apart
	for _, r := range f.reports {
		if time.Since(r.at) <= debtLasts && slices.Contains(voters, r.replica) {
			debts = append(debts, r.debt)
		}
	}
	slices.Sort(debts)
	return debts[min(len(voters)/2, len(debts)-1)]
}

// reportPressure fills in an outgoing message.
func (g *Group) reportPressure(m *Message) {
	switch m.GetType() {
	case pb.MsgHeartbeat:
		// Only the followers of the groups that commit can be the cause.
		if g.hasSmallCommits() {
			m.LogTerm = new(uint64(g.h.opts.Admission.OwnPressure()))
		}
	case pb.MsgHeartbeatResp:
		m.LogTerm = new(uint64(100 * g.h.opts.Data.CompactionDebt()))
	default:
	}
}

// notePressure receives what reportPressure has sent.
func (g *Group) notePressure(m *Message) {
	switch m.GetType() {
	case pb.MsgHeartbeat:
		g.h.opts.Admission.NotePressure(admission.Pressure(m.GetLogTerm()))
	case pb.MsgHeartbeatResp:
		g.debts.note(m.GetFrom(), float64(m.GetLogTerm())/100)
	default:
	}
}

// isSmall reports whether a transaction's duration says something about the state of the node.
func (w *Write) isSmall() bool { return w.Staged == 0 && len(w.WriteSet) <= bulkBytes }

// noteSmallCommit is deferred by a small commit or prepare that has its locks, and by the decision of one.
func (g *Group) noteSmallCommit(began time.Time) {
	g.smallCommitAt.Store(began.UnixNano())
	g.h.opts.Admission.NoteCommitTime(time.Since(began))
}

// hasSmallCommits reports whether the group has led a small commit in the last seconds.
func (g *Group) hasSmallCommits() bool {
	const recently = 5 * time.Second
	return time.Since(time.Unix(0, g.smallCommitAt.Load())).Abs() < recently
}

// isBusy reports whether small commits are likely to arrive during a large entry.
func (g *Group) isBusy() bool {
	// Such an entry can make the store flush, which holds up the commits of other groups too.
	return g.hasSmallCommits() || g.h.opts.Admission.IsBusy()
}

// paceWrite waits until a large entry with newBytes of new rows may be proposed. The caller calls done
// once the entry is applied.
func (g *Group) paceWrite(ctx context.Context, newBytes int) (done func()) {
	if g.isBusy() {
		g.h.opts.Data.AwaitMemTable(ctx)
	}
	debt := g.h.opts.Data.CompactionDebt()
	if voters := g.voters.Load(); voters != nil {
		debt = max(debt, g.debts.ofMajority(*voters))
	}
	return g.h.opts.Admission.PaceWrite(ctx, newBytes, debt)
}
