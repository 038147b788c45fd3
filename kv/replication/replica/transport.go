package replica

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

// Message is a message of raft.
type Message = pb.Message

// Transport reaches the replicas of a group on other nodes. It knows the node of a
// replica by the group's metadata.
type Transport interface {
	// Send passes a message to replica m.To of the group, whose Host gets it through Receive. Send does
	// not block. It may lose, delay, repeat and reorder messages, and returns false if the message is
	// certainly lost. The caller must not change the message afterwards.
	Send(g schema.GroupID, m *Message) bool
	// SendSnapshot sends a snapshot to replica m.To. ReceiveSnapshot of that replica's Host reads what
	// write produces, and SendSnapshot returns its error. It must not return while write is still
	// running, because the caller then releases the state that write reads.
	SendSnapshot(ctx context.Context, g schema.GroupID, m *Message, write func(io.Writer) error) error
}

// Participant is a group as the other groups of a transaction see it. Its calls reach the group's
// leader on any node.
type Participant interface {
	Status(ctx context.Context, txn TxnID, attempt schema.Timestamp) (Status, schema.Timestamp, error)
	StatusAt(ctx context.Context, txn TxnID, attempt, at schema.Timestamp) (Status, schema.Timestamp, error)
	Decide(ctx context.Context, txn TxnID, attempt schema.Timestamp, commit bool) (Outcome, error)
	Resolve(ctx context.Context, txn TxnID, o Outcome) error
}

// Urgent reports whether a message keeps a leader in office or elects one. A transport that delays such
// messages behind others causes elections.
func Urgent(m *Message) bool {
	switch m.GetType() {
	case pb.MsgHeartbeat, pb.MsgHeartbeatResp, pb.MsgVote, pb.MsgVoteResp, pb.MsgPreVote, pb.MsgPreVoteResp, pb.MsgTimeoutNow:
		return true
	}
	return false
}

var _ Participant = (*Committer)(nil)

// participant returns a group wherever it is led, nil if it cannot be reached.
func (h *Host) participant(id schema.GroupID) Participant {
	if h.opts.Participant != nil {
		return h.opts.Participant(id)
	}
	if g := h.Group(id); g != nil {
		return &g.committer
	}
	return nil
}

// inboxMax bounds the messages of other nodes that wait for a group's worker; raft
// repeats what is dropped.
const inboxMax = 4096

// Receive takes a message that the Transport of another node has sent. One for a replica
// that is not here, or not any more, is dropped.
func (h *Host) Receive(gid schema.GroupID, m *Message) { h.receive(gid, m, false) }

// ReceiveAndRun is Receive, but takes the worker's turn if the worker is idle, and applies what that
// commits if it is small. That saves waking other goroutines, but may wait for the disk, so it must not
// be used where Urgent messages would queue behind it.
func (h *Host) ReceiveAndRun(gid schema.GroupID, m *Message) { h.receive(gid, m, true) }

func (h *Host) receive(gid schema.GroupID, m *Message, mayRun bool) {
	if h.opts.Banned(schema.ReplicaNode(m.GetFrom())) {
		return
	}
	g := h.Group(gid)
	// Proposals are never forwarded, snapshots come through ReceiveSnapshot, and a message may be for an earlier replica of
	// this node.
	if g == nil || g.silent.Load() || m.GetTo() != g.log.Replica || m.GetType() == pb.MsgProp || m.GetType() == pb.MsgSnap || raft.IsLocalMsg(m.GetType()) {
		return
	}
	g.notePressure(m)
	add := func(in *letters) {
		if len(in.msgs) < inboxMax {
			in.msgs = append(in.msgs, m)
		}
	}
	switch {
	case !mayRun:
		g.driver.post(add)
	case len(m.Entries) > 0:
		// The leader waits for the sync of these entries. The applier can take the earlier ones meanwhile.
		g.driver.takeTurn(add, false)
	default:
		g.driver.drive(add)
	}
}

// SetSilent makes the replica drop all messages from and to the others, or ends that. Its log then
// stops growing. To Raft this is a network partition, so it is safe at any time.
func (g *Group) SetSilent(silent bool) { g.silent.Store(silent) }

// Silent reports what SetSilent has set.
func (g *Group) Silent() bool { return g.silent.Load() }

// send passes a message on to where it belongs.
func (d *driver) send(m *Message) {
	g := d.g
	d.reportAppendOnly(m)
	g.reportPressure(m)
	switch {
	case m.GetTo() == g.log.Replica:
		d.postMessage(m)
	case g.h.opts.Transport == nil:
		// A snapshot takes long, and the worker serves other groups too.
	case m.GetType() == pb.MsgSnap:
		g.h.wg.Go(func() { d.sendSnapshot(m) })
	case g.silent.Load():
		// When Raft hears of the loss, it probes the replica instead of streaming entries to it.
	case !g.h.opts.Transport.Send(g.id, m):
		d.post(func(in *letters) {
			if !slices.Contains(in.unreachable, m.GetTo()) {
				in.unreachable = append(in.unreachable, m.GetTo())
			}
		})
	}
}

// sendSnapshot sends the group's present state in place of the older snapshot that Raft has named. It
// then reports the result to Raft.
func (d *driver) sendSnapshot(m *Message) {
	g := d.g
	to := m.GetTo()
	took, err := g.h.sendState(g, m)
	if err != nil && g.ctx.Err() == nil {
		g.h.logger.Warn("failed to send a snapshot", slog.Uint64("group", uint64(g.id)), slog.Uint64("to", to), slog.Any("error", err))
		d.snapshotFailed(to, err, took)
	}
	// Raft sends that replica no entries until it hears the result.
	d.post(func(in *letters) {
		in.calls = append(in.calls, func() {
			status := raft.SnapshotFinish
			if err != nil {
				status = raft.SnapshotFailure
			}
			d.raft.ReportSnapshot(to, status)
		})
	})
}

// snapshotPause bounds, in ticks, the delay before Raft is told that a snapshot has failed.
const snapshotPause = 300

// snapshotFailed pauses after a failed snapshot, for a few times as long as the attempt took, because
// Raft retries at once. If the attempt has met damaged rows, it first transfers the leadership to a
// replica that may be sound. It does that only once, because that replica may be damaged too.
func (d *driver) snapshotFailed(to uint64, err error, took time.Duration) {
	g := d.g
	h, most := g.h, snapshotPause*g.h.opts.Tick
	// The heir must not be the replica that needs the snapshot.
	if heir := g.successor(); store.Damage(err) != nil && heir != 0 && heir != to && d.resigned.CompareAndSwap(false, true) {
		ctx, cancel := context.WithTimeout(h.ctx, most)
		defer cancel()
		if err := g.Transfer(ctx, heir); err != nil || g.Serving() != 0 { // nobody has taken over
			d.resigned.Store(false)
		}
	}
	_ = tick.Sleep(h.ctx, min(4*took, most))
}
