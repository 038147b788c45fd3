package session

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// A session forwards a short statement to the leader of its rows, where a worker runs it (worker.go). Unless the plan
// names that leader, the session tries the manager, which leads the small tables and has the timestamps, the sequences and
// the advisory locks. A wrong guess is only slower, because the session can always run the statement itself.

const (
	// A statement is short if it examines at most maxShortRows, and works for at most maxShortWork.
	maxShortRows, maxShortWork = 10_000, 100 * time.Millisecond
	// maxForwardedBytes bounds the text and the parameters of a forwarded statement.
	maxForwardedBytes = 1 << 20
	// After maxMisses runs in a row that have not gained from a worker, a statement stays here for a pause.
	maxMisses = 3
	// The first pause is brief, because one event, such as a new shard, makes all concurrent runs miss. Each further
	// pause is pauseGrowth times as long, up to missPause. About 90 hits undo one such step.
	firstPause, missPause   = 20 * time.Millisecond, 5 * time.Second
	pauseGrowth, pauseDecay = 4, 64
	// originPause is how long a statement stays here after it has needed its session. It will probably do so
	// again, and the worker's attempt is then wasted.
	originPause = time.Minute
	// followerPause is how long a query goes to its leader after a follower has failed it. That is brief, because a
	// busy follower is late now and then, and the leader is the node that least needs more work.
	followerPause = 250 * time.Millisecond
)

// forwardGuesses says, by the fingerprints of statements, which ones a node forwards. Statements that share a
// slot mislead each other, which is harmless.
type forwardGuesses [4093]forwardGuess

type forwardGuess struct {
	// credit is how many further misses end the forwarding. It is 0 while the statement runs here.
	credit atomic.Int32
	// pausedUntil is in Unix nanoseconds.
	pausedUntil atomic.Int64
	// nextPause is the time.Duration of the pause after the next misses, unless it is below firstPause.
	nextPause atomic.Int64
	// group is the schema.GroupID in which a worker has last found the rows of a plan that names none.
	group atomic.Uint32
	// hasWritten describes its last forwarded run, and wasShort its last one here.
	hasWritten, wasShort atomic.Bool
	// running counts its runs that could choose between a leader and a follower.
	running atomic.Int32
	// leaderUntil is the time, in Unix nanoseconds, until which it goes to no follower on another node.
	leaderUntil atomic.Int64
}

// noteShort lets a statement be forwarded from now on, unless it is pausing.
func (g *forwardGuess) noteShort() {
	if time.Now().UnixNano() >= g.pausedUntil.Load() {
		g.credit.Store(maxMisses)
	}
}

func (g *forwardGuess) pause(d time.Duration) {
	g.pausedUntil.Store(time.Now().Add(d).UnixNano())
	g.credit.Store(0)
	g.group.Store(uint32(schema.SystemGroup))
}

// backOff starts the pause that follows misses.
func (g *forwardGuess) backOff() {
	// The runs that were under way when a pause began do not prolong it.
	d := time.Until(time.Unix(0, g.pausedUntil.Load()))
	if d <= 0 {
		d = max(time.Duration(g.nextPause.Load()), firstPause)
		g.nextPause.Store(int64(min(pauseGrowth*d, missPause)))
	}
	g.pause(d)
}

// avoid follows a run that has not gone well at a follower, or at a leader for 0.
func (g *forwardGuess) avoid(follower schema.NodeID) {
	if follower != 0 {
		g.leaderUntil.Store(time.Now().Add(followerPause).UnixNano())
	}
}

func (g *forwardGuess) note(v verdict) {
	if v.elsewhere != schema.SystemGroup {
		g.group.Store(uint32(v.elsewhere))
	}
	switch g.hasWritten.Store(v.hasWritten); {
	case v.kind == verdictHit:
		g.credit.Store(maxMisses)
		if next := g.nextPause.Load(); next > int64(firstPause) {
			g.nextPause.Store(next - next/pauseDecay)
		}
	case v.kind == verdictNeedsOrigin:
		g.pause(originPause)
	case g.credit.Add(-1) <= 0:
		g.backOff()
	}
}

func (s *Session) isShort() bool {
	return s.runner.Recorder.Rows.Examined() <= maxShortRows && s.runner.Backend.Task.Worked() <= maxShortWork
}

// forwardOrQuery is query for a statement that a worker may run instead.
func (s *Session) forwardOrQuery(ctx context.Context, p *portal, limit uint32, last bool, w *pgwire.Writer) error {
	var f statement.Forwardable
	// A function could use the session's other portals.
	ok := s.guesses != nil && isForwardable(p.statement.AST) && (len(s.portals) == 0 || len(s.portals) == 1 && s.portals[p.name] == p)
	if ok {
		f, ok = s.runner.Forwarder.Plan(p.statement, p.params)
	}
	if !ok || limit > 0 && f.Plan.Fields != nil || !s.runner.Description.Fits(f.Plan) {
		return s.query(ctx, p, limit, last, w)
	}
	guess := &s.guesses[(p.statement.Described.Fingerprint+uint64(s.runner.CurrentDatabase()))%uint64(len(s.guesses))]
	isGuessed := f.Group == schema.SystemGroup
	var follower schema.NodeID
	if db := s.runner.Engine.DB; f.Query != nil && !s.runner.Vars.Values().ForwardsAlways {
		// A follower needs one round trip if it is on this node and the manager leads its group. Otherwise the leader
		// answers sooner, and so is the better choice until concurrent runs show that the query is a load to share.
		hasReplicas := db.HasReplicas(f.Query)
		if hasReplicas && (isGuessed || !f.IsTentative && db.IsOnManager(f.Group)) {
			return s.queryHere(ctx, p, f, guess, limit, last, w)
		}
		defer guess.running.Add(-1)
		switch isCrowded := guess.running.Add(1) > 1; {
		case isCrowded && hasReplicas:
			return s.queryHere(ctx, p, f, guess, limit, last, w)
		// An advisory lock or a sequence would take the follower to the manager anyway.
		case isCrowded && f.IsAlone && f.Plan.Effect != expr.Acts && time.Now().UnixNano() >= guess.leaderUntil.Load():
			follower = db.FollowerFor(f.Query)
		}
	}
	if isGuessed {
		f.Group = schema.GroupID(guess.group.Load())
	} else if guess.credit.Load() <= 0 {
		guess.noteShort()
	}
	isLedHere := s.runner.Engine.DB.Leads(f.Group) && !f.IsTentative
	if isLedHere && isGuessed && f.Group != schema.SystemGroup {
		guess.pause(missPause) // only a worker would notice that the rows have moved on
	}
	if !isLedHere && (guess.credit.Load() > 0 || s.runner.Vars.Values().ForwardsAlways) {
		if err := s.forward(ctx, p, f, follower, guess, last, w); !errors.Is(err, txn.ErrNotForwarded) {
			return err
		}
		defer s.runner.Sequences.EndStatement()
		if err := context.Cause(ctx); err != nil {
			return err
		}
	}
	return s.queryHere(ctx, p, f, guess, limit, last, w)
}

// queryHere is query, and notes whether the statement is worth forwarding.
func (s *Session) queryHere(ctx context.Context, p *portal, f statement.Forwardable, guess *forwardGuess, limit uint32, last bool, w *pgwire.Writer) error {
	if guess.wasShort.Load() && !f.Plan.Writes && f.Plan.Locks == "" {
		ctx = wire.Brief(ctx) // for the parts that other nodes run
	}
	uses := s.runner.RelationUses()
	err := s.query(ctx, p, limit, last, w)
	isShort := err == nil && s.isShort()
	if guess.wasShort.Load() != isShort { // all cores read it
		guess.wasShort.Store(isShort)
	}
	if isShort && guess.credit.Load() <= 0 && s.runner.RelationUses() != uses {
		guess.noteShort()
	}
	return err
}

// isForwardable reports whether a worker runs a kind of statement.
func isForwardable(st ast.Stmt) bool {
	_, isDo := st.(*ast.Do)
	return !isDo && mayDeferConfirmation(st)
}

// forward has a worker run a statement. After txn.ErrNotForwarded, the statement has had no effect. follower is txn.Job.Follower.
func (s *Session) forward(ctx context.Context, p *portal, f statement.Forwardable, follower schema.NodeID, guess *forwardGuess, last bool, w *pgwire.Writer) error {
	r := s.runner
	data := wire.Writer{B: make([]byte, 0, 512+len(p.statement.Text))}
	data.Bytes(r.Forwarder.WorkerIdentity())
	r.Forwarder.WriteOrigin(&data, f.Plan)
	writeRequest(&data, r.Backend.State().Query, p, f.Plan, w.IsSimple())
	if len(data.B) > maxForwardedBytes {
		return txn.ErrNotForwarded
	}
	if err := r.Confirmation.Confirm(); err != nil { // the manager may have used its own leaders for this request
		return err
	}
	job, err := r.Forwarder.NewJob(ctx, f.Plan)
	if err != nil {
		return err
	}
	job.Group, job.Follower, job.Data, job.IsLikelyRead = f.Group, follower, data.B, !job.MayWrite || !guess.hasWritten.Load()
	r.Backend.Task.StepAside() // the worker has it admitted
	strongLocks := r.Engine.DB.StrongLocks()
	reply, err := r.Engine.DB.Forward(ctx, &job)
	if ctx.Err() != nil {
		r.Engine.DB.Admission().NoteAbandoned() // it has probably waited at its worker, which cannot pace this node's logins
	}
	if err != nil {
		if errors.Is(err, txn.ErrNotForwarded) {
			guess.group.Store(uint32(schema.SystemGroup)) // that group may be gone
			guess.avoid(follower)
		}
		return err
	}
	in := wire.NewReader(reply)
	v := readVerdict(in)
	if v.kind == verdictMiss {
		guess.avoid(follower)
	}
	if guess.note(v); !in.Bool() {
		// Whoever has locked a table meanwhile may have reset its sequence.
		r.Sequences.ImportSpent(in, func() bool { return r.Engine.DB.StrongLocks() == strongLocks })
		return txn.ErrNotForwarded
	}
	replies, err := s.readOutcome(in, p, job.Txn != nil)
	result, tag := pgwire.CutTag(replies)
	if w.Replay(result); err == nil {
		// After autocommit, this session's own transaction is empty. It ends too, even if the statement has been cancelled meanwhile.
		err = r.Tx.CommitIfLast(ctx, last)
	}
	// The worker has published the notifications of its commit, and a session has its own before ReadyForQuery.
	if err == nil && job.Txn == nil && v.hasWritten && (f.Plan.Routines || f.Plan.Procedure != nil || f.Plan.Effect == expr.Acts) {
		r.Notifications.CatchUp()
	}
	if err == nil {
		r.SendNotices()
		w.Replay(tag)
	}
	return err
}
