package replica

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

const (
	// electionTicks is how long a follower waits for its leader.
	electionTicks = 10
	// heartbeatTicks is the time between two heartbeats of a leader.
	heartbeatTicks = 2
)

// driver runs Raft for one group. It feeds Raft with ticks, messages and proposals, and does what Raft
// asks for: it writes the log, sends messages and snapshots, and passes committed entries to the applier.
// Other goroutines reach Raft only through the inbox.
type driver struct {
	g  *Group
	w  *worker
	in inbox

	// reads has the requests of ReadIndex that wait for an answer: number → chan struct{}.
	reads sync.Map
	// resigned is set when the group was handed over because a snapshot met corruption here.
	resigned atomic.Bool
	// savedTicks belongs to the Host's clock; see tick.
	savedTicks int

	// The remaining fields belong to the goroutine that takes the worker's turn.
	stopped    bool // raft must not run any more
	raft       *raft.RawNode
	leading    bool
	leaderTerm uint64 // term of Group.leader, 0 for none
	// incoming is the snapshot that Raft has accepted or is about to be offered. held has the writes that
	// Raft has requested since it accepted it. They wait until the applier has installed the snapshot.
	incoming *incoming
	held     []*pb.Message
	// hard is a state that differs from the one in the log only by its commit index, or nil. Raft does
	// not need that index to be durable, so it is written with the next entries.
	hard    *pb.HardState
	offered []*incoming // snapshots that wait until what is committed is applied
	// lastHeard says in which tick another replica has sent something.
	ticks     int
	lastHeard map[uint64]int
	notices   commitNotices
	spare     spareAppends
	// pastCommits has the commit index at the last two multiples of electionTicks, the older one first.
	pastCommits [2]uint64
	// appendOnly says which followers had append-only shards when they last answered a heartbeat.
	appendOnly map[uint64]bool
}

func (d *driver) init(g *Group) {
	d.g, d.lastHeard, d.appendOnly = g, map[uint64]int{}, map[uint64]bool{}
}

// start creates the Raft node from the group's log, and assigns it to a worker.
func (d *driver) start(w *worker) (err error) {
	d.w = w
	d.raft, err = raft.NewRawNode(d.raftConfig())
	return err
}

// post adds to the inbox and sees to it that the worker comes.
func (d *driver) post(add func(*letters)) {
	if d.in.put(add) {
		d.w.ready <- d // has room: each group is in it at most once
	}
}

// drive is like post, but the caller does the worker's work if the worker is idle. The caller must hold
// no mutex.
func (d *driver) drive(add func(*letters)) {
	if d.takeTurn(add, true) {
		d.g.applyBrief(briefBytes)
	}
}

// takeTurn adds to the inbox, and takes the worker's turn if the worker is idle. If it returns true
// and applies is set, the caller must call applyBrief.
func (d *driver) takeTurn(add func(*letters), applies bool) bool {
	if !d.in.put(add) {
		// The replica has stopped, or another goroutine has queued the group, and that turn will find the
		// addition.
		return false
	}
	w := d.w
	// Never wait for the turn: the worker comes anyway once the group is queued.
	select {
	case w.busy <- struct{}{}:
	default:
		w.ready <- d
		return false
	}
	w.driven = applies
	err := w.turn([]*driver{d})
	w.driven = false
	<-w.busy
	if err != nil {
		w.h.fatal(err)
	}
	return err == nil
}

func (d *driver) postMessage(m *pb.Message) {
	d.post(func(in *letters) { in.msgs = append(in.msgs, m) })
}

// step feeds the inbox of a group to its raft and takes what comes out.
func (d *driver) step(t *turn) error {
	g := d.g
	if d.stopped {
		return nil
	}
	in := d.in.take()
	for range in.ticks {
		d.raft.Tick()
		if d.ticks++; d.ticks%electionTicks == 0 {
			d.pastCommits = [2]uint64{d.pastCommits[1], g.commit.Load()}
		}
	}
	// This comes before the messages, which may raise the commit index.
	d.notices.beginTurn(g.commit.Load())
	for _, m := range in.msgs {
		// A leader also acknowledges its entries to itself, which says nothing about the others.
		if m.GetFrom() != g.log.Replica {
			d.lastHeard[m.GetFrom()] = d.ticks
			d.notices.received(m)
			d.spare.received(m, g.Voters())
			d.noteAppendOnly(m)
		}
		// Step refuses messages of replicas it does not know; that is no failure.
		_ = d.raft.Step(m)
	}
	for _, id := range in.unreachable {
		d.raft.ReportUnreachable(id)
	}
	for _, f := range in.calls {
		f()
	}
	for _, id := range in.reads {
		d.raft.ReadIndex(appendUint64s(nil, id))
	}
	if len(in.props) > 0 {
		d.stepProposals(in.props)
	}
	// This comes before the offers, because only one snapshot can be incoming.
	if in.installed {
		d.resumeAfterSnapshot(t)
	}
	offered := append(d.offered, in.snapshots...)
	d.offered = nil
	for _, s := range offered {
		if st := d.raft.BasicStatus(); st.Applied < st.GetCommit() {
			// What is committed may change the members, and comes before the snapshot's.
			d.offered = append(d.offered, s)
			continue
		}
		if err := d.offer(t, s); err != nil {
			return err
		}
	}
	d.takeReadies(t)
	// The log is about to be replaced while a snapshot is installed. Otherwise one look for each tick is enough.
	if len(d.held) > 0 || in.ticks == 0 {
		return nil
	}
	g.log.SetCacheBytes(int(g.h.logEntries.Limit()) / max(1, len(g.h.list()))) // replicas come and go
	return d.truncateLog(&t.batch)
}

func (d *driver) takeReadies(t *turn) {
	for d.raft.HasReady() {
		d.takeReady(t, d.raft.Ready())
	}
}

// stepProposals appends proposals to the log if this replica still leads in the
// term in which they were evaluated, and else refuses them.
func (d *driver) stepProposals(props []*proposal) {
	g := d.g
	ents := make([]*pb.Entry, 0, len(props))
	taken := props[:0]
	for _, p := range props {
		// Its locks and checks count only in its own term (I4).
		if !d.leading || p.term != g.term.Load() {
			g.committer.finishProposal(p, errStale)
			continue
		}
		ents = append(ents, &pb.Entry{Data: p.data})
		taken = append(taken, p)
	}
	if len(ents) == 0 {
		return
	}
	// One message for all entries gives each follower one append.
	err := d.raft.Step(&pb.Message{Type: pb.MsgProp.Enum(), From: &g.log.Replica, Entries: ents})
	if err != nil {
		for _, p := range taken {
			g.committer.finishProposal(p, fmt.Errorf("%w: %w", ErrNotLeader, err))
		}
	}
}

// takeReady does what one Ready asks for.
func (d *driver) takeReady(t *turn, rd raft.Ready) {
	// The state comes first, so that a deposed leader has lost its term before a read gets its answer.
	if rd.SoftState != nil || rd.HardState != nil {
		d.takeState(rd)
	}
	for _, r := range rd.ReadStates {
		d.confirmed(r)
	}
	for _, m := range rd.Messages {
		switch m.GetTo() {
		case raft.LocalAppendThread:
			switch {
			// The applier installs the snapshot. Later entries follow it in the log, so they must wait for that.
			case m.Snapshot != nil:
				d.held = append(d.held, m)
				d.g.applyq.push(m)
			case len(d.held) > 0:
				d.held = append(d.held, m)
			default:
				d.write(t, m)
			}
		case raft.LocalApplyThread:
			// The goroutine that drives this turn applies the entries afterwards, so the applier need not
			// wake up.
			if d.w.driven {
				d.g.applyq.add(m)
			} else {
				d.g.applyq.push(m)
			}
		default:
			if m.GetType() != pb.MsgApp {
				d.send(m)
			} else if !d.notices.canWait(m) {
				d.sendAppend(m)
			}
		}
	}
}

// write adds the entries and the state of an append message to the turn's batch. The message's answers
// wait until that batch is synced.
func (d *driver) write(t *turn, m *pb.Message) {
	hard := d.hard
	// Raft sets these fields only if its state has changed.
	if m.Term != nil {
		hard = &pb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}
	}
	d.hard = nil
	// A new commit index alone is not worth a record; see the field hard.
	if hard != nil && !raft.MustSync(hard, &d.g.log.Hard, len(m.Entries)) {
		d.hard, hard = hard, nil
	}
	d.g.log.Append(&t.batch, m.Entries, hard)
	d.notices.appended(m.Entries)
	if len(m.Responses) > 0 {
		t.answers = append(t.answers, answer{d: d, msgs: m.Responses})
	}
}

// takeState copies Raft's term, commit index and leader to the group. It begins or ends this replica's
// leadership accordingly.
func (d *driver) takeState(rd raft.Ready) {
	g := d.g
	if rd.HardState != nil {
		g.term.Store(rd.GetTerm())
		g.commit.Store(rd.GetCommit())
	}
	if rd.SoftState != nil {
		g.leaderID.Store(rd.Lead)
		d.leading = rd.RaftState == raft.StateLeader
	}
	term := g.term.Load()
	switch {
	case !d.leading && d.leaderTerm != 0:
		d.deposed()
	case d.leading && d.leaderTerm != term:
		// One Ready may cover both the loss of a term and the next election.
		d.deposed()
		d.elected(term)
	default:
		return
	}
	g.h.logger.Debug("leadership changed", slog.Uint64("group", uint64(g.id)), slog.Uint64("term", term), slog.Bool("leads", d.leading))
}

// raftConfig returns the configuration of a group's raft.
func (d *driver) raftConfig() *raft.Config {
	g := d.g
	return &raft.Config{
		ID:                        g.log.Replica,
		ElectionTick:              electionTicks,
		HeartbeatTick:             heartbeatTicks,
		Storage:                   g.log,
		Applied:                   g.m.applied,
		AsyncStorageWrites:        true,
		MaxSizePerMsg:             512 << 10,
		MaxCommittedSizePerReady:  4 << 20,
		MaxUncommittedEntriesSize: 32 << 20, // above the budget of proposals
		MaxInflightMsgs:           256,
		MaxInflightBytes:          8 << 20,
		CheckQuorum:               true,
		PreVote:                   true,
		// Safety: a forwarded proposal would come into the log of a term whose
		// leader has not checked it.
		DisableProposalForwarding: true,
		StepDownOnRemoval:         true,
		Logger:                    raftLogger{g.h.logger.With(slog.Uint64("group", uint64(g.id)))},
	}
}

// heard reports whether a replica has sent a message lately. Only the worker calls it. Raft's own flag
// would not do, because Raft clears it at each check of the quorum.
func (d *driver) heard(id uint64) bool {
	at, ok := d.lastHeard[id]
	return ok && d.ticks-at < 2*electionTicks
}

// replicas describes the members; the worker calls it.
func (d *driver) replicas() (out []ReplicaInfo) {
	for id, p := range d.raft.Status().Progress {
		out = append(out, ReplicaInfo{id, p.IsLearner, p.Match, d.heard(id) || id == d.g.log.Replica, d.appendOnly[id], d.isBehind(id, p.Match)})
	}
	slices.SortFunc(out, func(a, b ReplicaInfo) int { return cmp.Compare(a.ID, b.ID) })
	return out
}
