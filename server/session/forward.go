package session

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// Small tables are led by the manager, which also has the timestamps, the sequences and the advisory locks. A
// session on another node therefore forwards its autocommit statements there (worker.go), if they have proved
// short. A wrong guess is only slower, because the session can always run the statement itself.

const (
	// A statement is short if it examines at most maxShortRows within maxShortTime.
	maxShortRows, maxShortTime = 10_000, time.Second
	// maxForwardedBytes bounds the text and the parameters of a forwarded statement.
	maxForwardedBytes = 1 << 20
	// After maxMisses runs in a row that have not gained from the manager, a statement stays here for missPause.
	maxMisses, missPause = 3, 5 * time.Second
	// originPause is how long a statement stays here after it has needed its session. A worker's attempt may
	// leave gaps in sequences, so it is not repeated often.
	originPause = 10 * time.Minute
)

// forwardGuesses says, by the fingerprints of statements, which ones a node forwards. Statements that share a
// slot mislead each other, which is harmless.
type forwardGuesses [4093]forwardGuess

type forwardGuess struct {
	// credit is how many further misses end the forwarding. It is 0 while the statement runs here.
	credit atomic.Int32
	// pausedUntil is in Unix nanoseconds.
	pausedUntil atomic.Int64
}

// noteLocalRun lets a short statement be forwarded from now on.
func (g *forwardGuess) noteLocalRun(isShort bool) {
	if isShort && time.Now().UnixNano() >= g.pausedUntil.Load() {
		g.credit.Store(maxMisses)
	}
}

func (g *forwardGuess) noteVerdict(v verdict) {
	pause := func(d time.Duration) {
		g.pausedUntil.Store(time.Now().Add(d).UnixNano())
		g.credit.Store(0)
	}
	switch {
	case v == verdictHit:
		g.credit.Store(maxMisses)
	case v == verdictNeedsOrigin:
		pause(originPause)
	case g.credit.Add(-1) <= 0:
		pause(missPause)
	}
}

func (s *Session) isShort(began time.Time) bool {
	return s.runner.Recorder.Rows.Examined() <= maxShortRows && time.Since(began) <= maxShortTime
}

// forwardOrQuery is query for a statement that the manager may run instead.
func (s *Session) forwardOrQuery(ctx context.Context, p *portal, limit uint32, last bool, w *pgwire.Writer) error {
	var plan *statement.Plan
	// A function could use the session's other portals.
	if s.guesses != nil && isForwardable(p.statement.AST) && (len(s.portals) == 0 || len(s.portals) == 1 && s.portals[p.name] == p) {
		plan = s.runner.PlanToForward(p.statement)
	}
	if plan == nil || limit > 0 && plan.Fields != nil {
		return s.query(ctx, p, limit, last, w)
	}
	guess := &s.guesses[(p.statement.Described.Fingerprint+uint64(s.runner.CurrentDatabase()))%uint64(len(s.guesses))]
	if guess.credit.Load() > 0 || s.runner.Vars.Values().ForwardsAlways {
		if err := s.forward(ctx, p, plan, guess, w); !errors.Is(err, txn.ErrNotForwarded) {
			return err
		}
		if err := context.Cause(ctx); err != nil {
			return err
		}
		return s.query(ctx, p, limit, last, w)
	}
	began := time.Now()
	err := s.query(ctx, p, limit, last, w)
	guess.noteLocalRun(err == nil && s.isShort(began))
	return err
}

// isForwardable reports whether a worker runs a kind of statement.
func isForwardable(st ast.Stmt) bool {
	_, isDo := st.(*ast.Do)
	return !isDo && mayDeferConfirmation(st)
}

// forward has a worker run a statement. After txn.ErrNotForwarded, the statement has had no effect.
func (s *Session) forward(ctx context.Context, p *portal, plan *statement.Plan, guess *forwardGuess, w *pgwire.Writer) error {
	r := s.runner
	job := wire.Writer{B: make([]byte, 0, 512+len(p.statement.Text))}
	job.Bytes(r.Identity())
	r.WriteOrigin(&job)
	writeRequest(&job, p, plan, w.IsSimple())
	if len(job.B) > maxForwardedBytes {
		return txn.ErrNotForwarded
	}
	if err := r.Confirm(); err != nil { // this node may have been the manager when it parsed the statement
		return err
	}
	r.Backend.Task.StepAside() // the worker has it admitted
	mayWrite := plan.Writes || plan.Routines || plan.Procedure != nil
	reply, err := r.Engine.DB.Forward(ctx, job.B, mayWrite)
	if err != nil {
		return err
	}
	in := wire.NewReader(reply)
	v, hasRun := verdict(in.Uint()), in.Bool()
	guess.noteVerdict(v)
	if !hasRun {
		return txn.ErrNotForwarded
	}
	if err := s.readOutcome(in, p, w); err != nil {
		return err
	}
	// This session's own transaction is empty. It ends too, whether or not the statement has been cancelled meanwhile.
	return r.Commit(ctx)
}
