package session

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/session/internal/replication"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file runs the statements that other nodes forward to this one; see forward.go and statement.NewWorker.

// maxIdleWorkers bounds the workers that a node keeps for their plans.
const maxIdleWorkers = 256

var errOtherCatalog = errors.New("session: the origin has planned the statement over another catalog")

// worker is a session that runs forwarded statements.
type worker struct {
	*Session
	// identity is that of its last origin, and key the result of statement.WorkerKey for that.
	identity, key string
	replies       *pgwire.Writer
	// attempts counts those of the running statement.
	attempts int
	// relationUses is that of its Runner before the running statement.
	relationUses uint64
}

// workers has a node's idle workers. It is safe for concurrent use.
type workers struct {
	engine *Engine
	rows   *op.RowCounts

	mu sync.Mutex
	// idle has the longest idle worker first.
	idle []*worker
}

// ServeForwarded runs the statements that other nodes forward, until stop is called. rows counts what they read,
// and onRun is called for each.
func (e *Engine) ServeForwarded(rows *op.RowCounts, onRun func()) (stop func()) {
	ws := &workers{engine: e, rows: rows}
	remove := e.DB.ServeForwarded(func(ctx context.Context, g *txn.Guest, job []byte) error {
		onRun()
		return ws.serve(ctx, g, job)
	})
	return func() {
		remove() // which waits for the running ones
		for _, w := range ws.idle {
			w.runner.Close()
		}
	}
}

// takeIdle returns an idle worker that suits, or nil. The one that was used last is the most likely to be in the processor's cache.
func (ws *workers) takeIdle(suits func(*worker) bool) *worker {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for i, w := range slices.Backward(ws.idle) {
		if suits(w) {
			ws.idle = slices.Delete(ws.idle, i, i+1)
			return w
		}
	}
	return nil
}

// take returns a worker for an identity.
func (ws *workers) take(identity []byte) (_ *worker, err error) {
	if w := ws.takeIdle(func(w *worker) bool { return w.identity == string(identity) }); w != nil {
		return w, nil
	}
	// Sessions that each have their own name or tenant in a setting can share the workers' plans.
	key := statement.WorkerKey(&ws.engine.Engine, identity)
	if w := ws.takeIdle(func(w *worker) bool { return w.key == key }); w != nil {
		w.identity = string(identity)
		w.runner.Worker.Relabel(identity)
		return w, nil
	}
	s := &Session{portals: map[string]*portal{}, isWorker: true}
	w := &worker{Session: s, identity: string(identity), key: key, replies: pgwire.NewRecording(s.Encoding)}
	if s.runner, err = statement.NewWorker(&ws.engine.Engine, sessionHost{s}, identity, w.replies, ws.rows); err != nil {
		return nil, err
	}
	s.catalog, s.slots = newCatalogSession(s), replication.NewSession(s.runner, 0)
	s.runner.Slots = s.slots
	return w, nil
}

func (ws *workers) put(w *worker) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if len(ws.idle) == maxIdleWorkers {
		ws.idle[0].runner.Close()
		ws.idle = slices.Delete(ws.idle, 0, 1)
	}
	ws.idle = append(ws.idle, w)
}

// serve runs one job.
func (ws *workers) serve(ctx context.Context, g *txn.Guest, job []byte) error {
	in := wire.NewReader(job)
	w, err := ws.take(in.Bytes())
	if err != nil {
		return err
	}
	hasReturned := false
	defer func() {
		if w.replies.Record(false); hasReturned {
			ws.put(w)
		} else { // after a panic
			w.runner.Close()
		}
	}()
	err = w.serve(ctx, g, in)
	hasReturned = true
	return err
}

// serve runs a statement for its origin, and sets the reply.
func (w *worker) serve(ctx context.Context, g *txn.Guest, in *wire.Reader) error {
	r, p := w.runner, new(portal)
	ctx = admission.WithTask(ctx, r.Backend.Task)
	nodeWaits := r.Backend.Task.NodeWaits()
	w.relationUses = r.RelationUses()
	reply := func(v verdict, hasRun bool, failure *sqlerr.Error) {
		out := wire.Writer{B: make([]byte, 0, 96+len(w.replies.Recorded()))}
		v.write(&out)
		if out.Bool(hasRun); hasRun {
			w.writeOutcome(&out, p, w.replies.Recorded(), failure, g.IsLent())
		} else {
			r.Sequences.ExportSpent(&out)
		}
		g.SetReply(out.B)
	}
	var q request
	leave := r.Worker.Visit(g, in, func() error {
		if p.statement.LastPlan.Definitions() != q.definitions {
			return errOtherCatalog
		}
		g.ReturnsNoRows = p.statement.LastPlan.Fields == nil
		reply(w.judge(nodeWaits), true, nil)
		return nil
	})
	defer leave()
	defer r.Backend.Task.Finish()
	if q = readRequest(in); in.Done() != nil {
		return in.Done()
	}
	err := w.run(ctx, &q, p, g.IsLent())
	if err == nil {
		if g.IsLent() {
			g.KeepLoan()
		}
		return nil
	}
	failure, isSQL := errors.AsType[*sqlerr.Error](r.Translate(err))
	switch {
	case errors.Is(err, txn.ErrUnknown):
		return err
	case errors.Is(context.Cause(ctx), txn.ErrNeedsOrigin):
		reply(verdict{kind: verdictNeedsOrigin}, false, nil)
	case !isSQL || isAboutNode(failure) || r.Tx.View().DefinitionsRev() != q.definitions || errors.Is(context.Cause(ctx), txn.ErrNotForwarded):
		reply(verdict{kind: verdictMiss}, false, nil)
	default:
		position, v := failure.Pos, w.judge(nodeWaits) // the origin turns the position into characters
		failure, _ = errors.AsType[*sqlerr.Error](r.Fail(err, q.text))
		if failure.Pos = position; position > 0 {
			failure.Pos += q.offset
		}
		w.replies.DropResult()
		reply(v, true, failure)
	}
	// A statement that the origin runs again is counted there.
	r.Recorder.Rows.Take()
	r.Recorder.Rows.TakeExamined()
	return nil
}

// judge returns the verdict on a statement that has run. nodeWaits is that of its task at its beginning.
func (w *worker) judge(nodeWaits int64) (v verdict) {
	r := w.runner
	t := r.Tx.CurrentTxn()
	if t != nil {
		v.hasWritten, v.elsewhere = t.HasWrites(), t.GroupElsewhere()
	}
	// The manager needs another node only for rows. Any other leader also asks for timestamps, but its query
	// begins again if it has needed rows of another group.
	hasFetched := r.Backend.Task.NodeWaits() != nodeWaits
	if !r.Engine.DB.Leads(schema.SystemGroup) {
		hasFetched = w.attempts > 1 && !v.hasWritten || t != nil && t.LacksReplicas()
	}
	if hasFetched || !w.isShort() || v.elsewhere != schema.SystemGroup || r.RelationUses() == w.relationUses {
		v.kind = verdictMiss
	}
	return v
}

// isAboutNode reports whether an error may come from the worker's node and not from the statement. The origin
// then runs the statement, and meets the error again if it is the statement's own.
func isAboutNode(e *sqlerr.Error) bool {
	// These are the classes of connections, conflicts, resources, interventions, system errors and internal errors.
	return e.Severity != "" || e.Code != sqlerr.DeadlockDetected && slices.Contains([]string{"08", "40", "53", "57", "58", "XX"}, e.Code[:min(2, len(e.Code))])
}

// run is Session.execute for a forwarded statement. Its replies are complete before the commit begins.
func (w *worker) run(ctx context.Context, q *request, p *portal, isLent bool) (err error) {
	r := w.runner
	if r.Tx.View().DefinitionsRev() > q.definitions {
		return errOtherCatalog
	}
	ctx, scope := r.WithStatementTimeout(ctx)
	defer scope.End()
	defer r.ResetTimeout()
	if p.statement, err = w.parseOne("", q.text); err != nil {
		return err
	}
	if p.statement.ParamTypes, err = w.typesOf(q.paramOIDs); err != nil || !isForwardable(p.statement.AST) {
		return errOtherCatalog // the origin has found the types
	}
	p.params, p.results, w.taggedRows, w.attempts = q.params, q.results, 0, 0
	w.replies.Record(q.isSimple)
	r.EnterStatement(q.query, p.statement.Described.Fingerprint, !isLent, w.replies)
	defer r.LeaveStatement()
	defer p.Close()
	return r.WithCause(ctx, r.Confirmation.Settle(w.retryPortal(ctx, p, func() error {
		w.attempts++
		r.Confirmation.Defer()
		if err := w.attempt(ctx, p, 0, false, w.replies); err != nil {
			return err
		}
		switch {
		case !isLent:
			return r.Tx.Commit(ctx)
		case len(w.portals) > 0: // a function has left a cursor open
			return r.Worker.NeedOrigin()
		}
		return r.Worker.HandBack(ctx)
	})))
}
