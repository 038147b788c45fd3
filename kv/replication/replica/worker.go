package replica

import (
	"fmt"
	"log/slog"
	"sync"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/wal"
)

const (
	// turnGroups bounds the groups whose writes share one batch of the log.
	turnGroups = 64
	// turnBytes is when a turn writes what it has and goes on with another batch, so
	// that a load does not build batches that are larger than a log file.
	turnBytes = 4 << 20
)

// worker drives the raft state machines of some groups, which it alone touches, so
// that none needs a lock. In each turn it feeds what came in to all groups that
// have something, and writes what they want logged as one batch: one fsync serves
// all groups of the turn. It does not wait for the fsync: the syncer does, and
// brings the groups the answers, which are input for a later turn.
//
// When it rests, whoever has something for one group takes the turn himself (Group.drive), and applies
// what that has committed: a commit that is alone waits for fewer goroutines to wake up.
type worker struct {
	h      *Host
	ready  chan *Group // each group at most once
	syncer syncer
	busy   chan struct{} // holds a token while somebody takes a turn
	// failed: a turn has, and what groups wanted written then is lost. Who has the token writes it.
	failed bool
	// driven: who takes the turn calls applyBrief after it. Who has the token writes it.
	driven bool
	// collected is the output of the current turn, and written the position after the worker's last
	// batch. Both belong to the holder of the token.
	collected turn
	written   wal.Position
}

func newWorker(h *Host) *worker {
	// Removed replicas may still be queued, hence the spare room.
	return &worker{h: h, ready: make(chan *Group, 2*MaxReplicas), syncer: syncer{h: h, wake: make(chan struct{}, 1)}, busy: make(chan struct{}, 1)}
}

// inbox is what waits for a group's worker.
type inbox struct {
	mu     sync.Mutex
	queued bool // somebody comes: the group is in its worker's ready channel, or being driven
	closed bool // the replica has stopped, and nothing is accepted
	letters
}

// letters are bounded by the group's budget of proposals (props), by raft's own
// limits on outstanding work (msgs), and by their callers, who wait (reads, calls).
type letters struct {
	ticks int
	msgs  []*pb.Message
	props []*proposal
	reads []uint64
	calls []func()
	// unreachable are replicas that the Transport does not reach.
	unreachable []uint64
	// snapshots have arrived; installed says that the one which raft took is installed.
	snapshots []*incoming
	installed bool
}

// post adds to the inbox and sees to it that the worker comes.
func (g *Group) post(add func(*letters)) {
	if g.in.put(add) {
		g.w.ready <- g // has room: each group is in it at most once
	}
}

// drive is post for those who hold no mutex: if the worker rests, the caller does its work.
func (g *Group) drive(add func(*letters)) {
	if g.takeTurn(add, true) {
		g.applyBrief(briefBytes)
	}
}

// takeTurn adds to the inbox, and takes the worker's turn if the worker is idle. If it returns true
// and applies is set, the caller must call applyBrief.
func (g *Group) takeTurn(add func(*letters), applies bool) bool {
	if !g.in.put(add) {
		return false
	}
	w := g.w
	select {
	case w.busy <- struct{}{}:
	default:
		w.ready <- g
		return false
	}
	w.driven = applies
	err := w.turn([]*Group{g})
	w.driven = false
	<-w.busy
	if err != nil {
		w.h.fatal(err)
	}
	return err == nil
}

// put adds to the inbox and reports whether the caller has to see to it.
func (in *inbox) put(add func(*letters)) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed {
		return false
	}
	add(&in.letters)
	queued := in.queued
	in.queued = true
	return !queued
}

// close drops the contents of the inbox and everything that is added later.
func (in *inbox) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closed, in.letters = true, letters{}
}

// leave adds a message that can wait until somebody comes for another reason: for a heartbeat at most.
func (in *inbox) leave(m *pb.Message) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.msgs = append(in.msgs, m)
}

func (g *Group) postMessage(m *pb.Message) {
	g.post(func(in *letters) { in.msgs = append(in.msgs, m) })
}

// take empties the inbox.
func (in *inbox) take() letters {
	in.mu.Lock()
	defer in.mu.Unlock()
	out := in.letters
	in.queued, in.letters = false, letters{}
	return out
}

// run is the worker's goroutine; it ends when stop is closed.
func (w *worker) run(stop <-chan struct{}) {
	defer func() {
		w.busy <- struct{}{} // for ever: nobody takes a turn any more
	}()
	groups := make([]*Group, 0, turnGroups)
	for {
		select {
		case <-stop:
			return
		case g := <-w.ready:
			groups = append(groups[:0], g)
		}
		for more := true; more && len(groups) < turnGroups; {
			select {
			case g := <-w.ready:
				groups = append(groups, g)
			default:
				more = false
			}
		}
		w.busy <- struct{}{}
		err := w.turn(groups)
		<-w.busy
		if err != nil {
			w.h.fatal(err)
			return
		}
	}
}

// turn lets raft run in some groups and writes their logs. After a failure it does nothing: raft would
// go on behind entries that are not there.
func (w *worker) turn(groups []*Group) (err error) {
	if w.failed {
		return nil
	}
	defer func() {
		if p := recover(); p != nil {
			err = raftFailure(p)
		}
		w.failed = err != nil
	}()
	t := &w.collected
	for i, g := range groups {
		if err := g.step(t); err != nil {
			return fmt.Errorf("group %d: %w", g.id, err)
		}
		if t.batch.Len() > turnBytes && i < len(groups)-1 {
			if err := w.write(t); err != nil {
				return err
			}
		}
	}
	return w.write(t)
}

// write writes what a turn has collected and has it synced if someone waits for it.
// A batch that nobody waits for, such as a truncation, reaches the disk with the next sync.
func (w *worker) write(t *turn) (err error) {
	if !t.batch.Empty() {
		if w.written, err = w.h.opts.Log.Write(&t.batch); err != nil {
			return err
		}
	}
	if len(t.answers) > 0 {
		w.syncer.add(t.answers, w.written)
		clear(t.answers)
		t.answers = t.answers[:0]
	}
	return nil
}

// turn collects what the groups of one turn want written.
type turn struct {
	batch   raftlog.Batch
	answers []answer
}

// step feeds the inbox of a group to its raft and takes what comes out.
func (g *Group) step(t *turn) error {
	if g.stopped {
		return nil
	}
	in := g.in.take()
	for range in.ticks {
		g.raft.Tick()
		if g.ticks++; g.ticks%electionTicks == 0 {
			g.pastCommits = [2]uint64{g.pastCommits[1], g.commit.Load()}
		}
	}
	g.notices.beginTurn(g.commit.Load())
	for _, m := range in.msgs {
		if m.GetFrom() != g.log.Replica {
			g.lastHeard[m.GetFrom()] = g.ticks
			g.notices.received(m)
			g.spare.received(m, g.stableVoters())
			g.noteAppendOnly(m)
		}
		// Step refuses messages of replicas it does not know; that is no failure.
		_ = g.raft.Step(m)
	}
	for _, id := range in.unreachable {
		g.raft.ReportUnreachable(id)
	}
	for _, f := range in.calls {
		f()
	}
	for _, id := range in.reads {
		g.raft.ReadIndex(appendUint64s(nil, id))
	}
	if len(in.props) > 0 {
		g.stepProposals(in.props)
	}
	if in.installed {
		g.goOn(t)
	}
	offered := append(g.offered, in.snapshots...)
	g.offered = nil
	for _, s := range offered {
		if st := g.raft.BasicStatus(); st.Applied < st.GetCommit() {
			// What is committed may change the members, and comes before the snapshot's.
			g.offered = append(g.offered, s)
			continue
		}
		if err := g.offer(t, s); err != nil {
			return err
		}
	}
	g.takeReadies(t)
	if len(g.held) > 0 || in.ticks == 0 {
		return nil
	}
	g.log.SetCacheBytes(int(g.h.logEntries.Limit()) / max(1, len(g.h.list()))) // replicas come and go
	return g.truncateLog(&t.batch)
}

func (g *Group) takeReadies(t *turn) {
	for g.raft.HasReady() {
		g.takeReady(t, g.raft.Ready())
	}
}

// stepProposals appends proposals to the log if this replica still leads in the
// term in which they were evaluated, and else refuses them.
func (g *Group) stepProposals(props []*proposal) {
	ents := make([]*pb.Entry, 0, len(props))
	taken := props[:0]
	for _, p := range props {
		if !g.leading || p.term != g.term.Load() {
			g.finishProposal(p, errStale)
			continue
		}
		ents = append(ents, &pb.Entry{Data: p.data})
		taken = append(taken, p)
	}
	if len(ents) == 0 {
		return
	}
	err := g.raft.Step(&pb.Message{Type: pb.MsgProp.Enum(), From: &g.log.Replica, Entries: ents})
	if err != nil {
		for _, p := range taken {
			g.finishProposal(p, fmt.Errorf("%w: %w", ErrNotLeader, err))
		}
	}
}

// takeReady does what one Ready asks for.
func (g *Group) takeReady(t *turn, rd raft.Ready) {
	if rd.SoftState != nil || rd.HardState != nil {
		g.takeState(rd)
	}
	for _, r := range rd.ReadStates {
		g.confirmed(r)
	}
	for _, m := range rd.Messages {
		switch m.GetTo() {
		case raft.LocalAppendThread:
			switch {
			case m.Snapshot != nil:
				g.held = append(g.held, m)
				g.applyq.push(m)
			case len(g.held) > 0:
				g.held = append(g.held, m)
			default:
				g.write(t, m)
			}
		case raft.LocalApplyThread:
			if g.w.driven {
				g.applyq.add(m)
			} else {
				g.applyq.push(m)
			}
		default:
			if m.GetType() != pb.MsgApp {
				g.send(m)
			} else if !g.notices.canWait(m) {
				g.sendAppend(m)
			}
		}
	}
}

// write writes what an append message wants in the log, and has its answers wait for that.
func (g *Group) write(t *turn, m *pb.Message) {
	hard := g.hard
	if m.Term != nil {
		hard = &pb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}
	}
	g.hard = nil
	if hard != nil && !raft.MustSync(hard, &g.log.Hard, len(m.Entries)) {
		g.hard, hard = hard, nil
	}
	g.log.Append(&t.batch, m.Entries, hard)
	g.notices.appended(m.Entries)
	if len(m.Responses) > 0 {
		t.answers = append(t.answers, answer{g: g, msgs: m.Responses})
	}
}

// takeState follows raft's state: term, leader, and whether that is this replica.
func (g *Group) takeState(rd raft.Ready) {
	if rd.HardState != nil {
		g.term.Store(rd.HardState.GetTerm())
		g.commit.Store(rd.HardState.GetCommit())
	}
	if rd.SoftState != nil {
		g.leaderID.Store(rd.SoftState.Lead)
		g.leading = rd.SoftState.RaftState == raft.StateLeader
	}
	term := g.term.Load()
	switch {
	case !g.leading && g.leaderTerm != 0:
		g.deposed()
	case g.leading && g.leaderTerm != term:
		g.deposed()
		g.elected(term)
	default:
		return
	}
	g.h.logger.Debug("leadership changed", slog.Uint64("group", uint64(g.id)), slog.Uint64("term", term), slog.Bool("leads", g.leading))
}

const (
	// truncateBytes is when entries are worth dropping however few they are.
	truncateBytes = 4 << 20
	// electionTicks is how long a follower waits for its leader.
	electionTicks = 10
	// heartbeatTicks is the time between two heartbeats of a leader.
	heartbeatTicks = 2
)

// truncateLog drops what the last flush of the data store made superfluous, if
// that is worth a record.
func (g *Group) truncateLog(b *raftlog.Batch) error {
	to := g.durable.Load()
	g.log.SetFlushed(to)
	if to = min(to, g.raft.BasicStatus().Applied); g.worthTruncating(to) && g.followed.Load() {
		to = min(to, g.behindOthers())
	}
	if !g.worthTruncating(to) {
		return nil
	}
	return g.log.Truncate(b, to)
}

// behindOthers returns up to which entry no other replica needs the log. One that is away
// has Options.LogKeep to come back, or more (lag.go); for one that catches up, by a snapshot perhaps, the log
// stays as long as it is shorter than another snapshot.
func (g *Group) behindOthers() uint64 {
	to, most := g.log.Behind(g.h.opts.LogKeep), g.log.Behind(max(g.h.opts.LogKeep, g.size.Load()))
	forAbsent := to
	if g.h.quiet.Load() {
		// Entries stay only for replicas that are known to lack them.
		to = max(to, g.log.Behind(quietLogKeep))
	}
	g.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		switch {
		case !g.leading:
		case g.heard(id):
			to = min(to, max(p.Match, most))
		default:
			to = min(to, max(p.Match, forAbsent), g.keepFor(p.Match))
		}
	})
	if !g.leading && g.h.opts.Laggards != nil { // this replica may lead when they return
		for _, match := range g.h.opts.Laggards(g.id) {
			to = min(to, g.keepFor(match))
		}
	}
	return to
}

// heard reports whether a replica has sent something lately. The worker calls it; raft's own
// mark is taken back at each look at the quorum.
func (g *Group) heard(id uint64) bool {
	at, ok := g.lastHeard[id]
	return ok && g.ticks-at < 2*electionTicks
}

func (g *Group) worthTruncating(to uint64) bool {
	first := g.log.First()
	return to >= first+g.h.opts.TruncateMin || to >= first && g.log.BytesUpTo(to) >= truncateBytes
}

// raftConfig returns the configuration of a group's raft.
func (g *Group) raftConfig() *raft.Config {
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
