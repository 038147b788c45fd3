package statement

import (
	"context"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/server/service/notify"
	"github.com/dejaq/fasti/server/service/stats"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// A worker is a Runner that runs the statements of other nodes' sessions, their origins. It serves all sessions with one
// identity: the same database, roles and settings. It keeps nothing of a statement but plans. What the statement needs
// or leaves travels with it, or else it ends with txn.ErrNeedsOrigin, and its origin runs it.

// Identity returns the argument of NewWorker for this session.
func (r *Runner) Identity() []byte {
	if values := r.Vars.Values(); values != r.identityOf {
		var w wire.Writer
		w.String(r.database)
		w.Uint(uint64(r.databaseID))
		for _, name := range []string{r.user, values.SessionUser, values.Role} {
			w.String(name)
			w.Uint(uint64(r.assumed[name])) // a later role of that name is another
		}
		r.Vars.Export(&w)
		r.identity, r.identityOf = w.B, values
	}
	return r.identity
}

// NewWorker returns a worker that writes to a recording Writer. rows counts what its scans read. No view
// shows it, because the origin stands for it. The caller closes it.
func NewWorker(e *Engine, h Host, identity []byte, to *pgwire.Writer, rows *op.RowCounts) (*Runner, error) {
	in := wire.NewReader(identity)
	database := &schema.Object{Name: in.String(), ID: schema.ObjectID(in.Uint())}
	user, userID := in.String(), schema.ObjectID(in.Uint())
	// The origin has the timers that end a session, and cancels the statement then.
	r := newRunner(e, h, pgwire.Startup{User: user, Replies: to, Terminate: func(*sqlerr.Error) {}}, database, userID)
	for range 2 {
		name := in.String()
		r.assumed[name] = schema.ObjectID(in.Uint())
	}
	r.Vars.Import(in)
	r.Backend, r.Recorder = &monitor.Backend{Task: e.DB.Admission().NewTask()}, new(stats.Recorder)
	r.Recorder.Rows.Node, r.isWorker, r.Sequences.IsWorker = rows, true, true
	if err := in.Done(); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// visit is a worker's state during one statement.
type visit struct {
	guest *txn.Guest
	// setReply is the argument of Visit, and settings are those with which the statement has begun.
	setReply func() error
	settings settings.Snapshot
}

// Visit makes a worker stand for the session whose WriteOrigin is read from in, until leave is called. Commit and
// HandBack call setReply when the statement has done all its work.
func (r *Runner) Visit(g *txn.Guest, in *wire.Reader, setReply func() error) (leave func()) {
	r.Vars.Refresh()
	r.readOrigin(in, g.IsLent())
	r.visit = visit{g, setReply, r.Vars.Save()}
	r.Advisory = g.Advisory(replica.SessionID(r.pid))
	r.Notifications = r.Engine.Notifications.NewSession(r.pid, r.Engine.Epoch, notify.Client{ChannelPrefix: notify.ChannelPrefix(r.databaseID)})
	return func() {
		r.rollback()
		r.Advisory.Close()
		r.Sequences.Discard()
		if r.visit = (visit{}); r.random.IsRepeatable() {
			r.random = op.Random{}
		}
	}
}

// NeedOrigin precedes any use of a session's own state, or of its node's. It fails in a worker. Any goroutine
// of a statement may call it.
func (r *Runner) NeedOrigin() error {
	if !r.isWorker {
		return nil
	}
	return r.visit.guest.NeedOrigin()
}

// BeginLastingEffect precedes anything that a rollback does not undo, or that a statement must not repeat.
// Any goroutine of a statement may call it.
func (r *Runner) BeginLastingEffect() error {
	if err := r.NeedOrigin(); err != nil {
		return err
	}
	return r.Confirm()
}

// HandBack takes the place of Commit after a statement of a lent transaction.
func (r *Runner) HandBack(ctx context.Context) error {
	if r.foreign.IsDeferring() || r.triggers.IsDeferring() || r.Vars.HasLocalChanges(r.visit.settings) {
		return r.NeedOrigin()
	}
	return r.prepareReply(ctx)
}

// prepareReply is the last step of a worker before it commits, or gives a transaction back.
func (r *Runner) prepareReply(ctx context.Context) error {
	t, g := r.tx.txn, r.visit.guest
	commitsRows := t != nil && t.HasWrites() && !g.IsLent()
	// Notifications without rows have no commit record, so the origin could not tell whether they were sent.
	if r.Vars.HasLastingChanges(r.tx.saved) || r.random.IsRepeatable() || !commitsRows && !g.IsLent() && r.Notifications.Pending() {
		return r.NeedOrigin()
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	r.SendNotices()
	if err := r.visit.setReply(); err != nil || commitsRows {
		return err
	}
	r.Sequences.ForgetSpent() // a later failure would leave their term unconfirmed
	return g.LeaveToOrigin(ctx, t, r.deferral.reliance)
}
