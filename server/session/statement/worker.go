package statement

import (
	"context"
	"math"
	"net/netip"
	"slices"
	"time"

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

// A worker is a Runner that runs the statements of sessions on other nodes, which are called their
// origins. It serves all sessions that have the same database, roles and settings, apart from labels.
// It keeps only plans between statements. Any other state that a statement needs or changes must travel
// with it. If that is impossible, the statement ends with txn.ErrNeedsOrigin, and its origin runs it.

// Worker is the part of a Runner that stands for an origin. It owns the state of the present visit, and is idle
// in a client's own session.
type Worker struct {
	runner *Runner
	// isWorker is set by NewWorker.
	isWorker bool
	visit    visit
	// clockOffset is how far the clock of the visit's origin is ahead.
	clockOffset time.Duration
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
		r.Identity.assumed[name] = schema.ObjectID(in.Uint())
	}
	r.Vars.Import(in)
	r.Backend, r.Recorder = &monitor.Backend{Task: e.DB.Admission().NewTask()}, new(stats.Recorder)
	r.Recorder.Rows.Node, r.Worker.isWorker, r.Sequences.IsWorker = rows, true, true
	if err := in.Done(); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// WorkerKey returns a text that is equal for two identities if they differ only in labels; see settings.Registry.CopyWithoutLabels.
func WorkerKey(e *Engine, identity []byte) string {
	in := settingsIn(identity)
	key := wire.Writer{B: slices.Clone(identity[:len(identity)-len(settingsIn(identity).Rest())])}
	e.Settings.CopyWithoutLabels(&key, in)
	return string(key.B)
}

// settingsIn returns a reader of the settings in an identity. They follow the database and three roles.
func settingsIn(identity []byte) *wire.Reader {
	in := wire.NewReader(identity)
	for range 4 {
		in.Bytes()
		in.Uint()
	}
	return in
}

// Relabel makes an idle worker serve another identity that has the same WorkerKey. It keeps its plans.
func (wk *Worker) Relabel(identity []byte) { wk.runner.Vars.Relabel(settingsIn(identity)) }

// visit is a worker's state during one statement.
type visit struct {
	guest *txn.Guest
	// setReply is the argument of Visit, and settings are those with which the statement has begun.
	setReply func() error
	settings settings.Snapshot
}

// Visit makes a worker stand for the session whose WriteOrigin is read from in, until leave is called. Commit and
// HandBack call setReply when the statement has done all its work.
func (wk *Worker) Visit(g *txn.Guest, in *wire.Reader, setReply func() error) (leave func()) {
	r := wk.runner
	r.Vars.Refresh()
	wk.readOrigin(in, g.IsLent())
	wk.visit = visit{g, setReply, r.Vars.Save()}
	r.Advisory = g.Advisory(replica.SessionID(r.pid))
	r.Notifications = r.Engine.Notifications.NewSession(r.pid, r.Engine.Epoch, notify.Client{ChannelPrefix: notify.ChannelPrefix(r.databaseID)})
	// The next visit may be for another session, and must find nothing of this one.
	return func() {
		r.Tx.rollback()
		r.Advisory.Close()
		r.Sequences.Discard()
		if wk.visit = (visit{}); r.random.IsRepeatable() {
			r.random = op.Random{}
		}
	}
}

// readOrigin begins a worker's transaction from the result of WriteOrigin.
func (wk *Worker) readOrigin(in *wire.Reader, isLent bool) {
	r := wk.runner
	// The statement's clock continues from the origin's, so that a client never sees it run backwards.
	r.pid, wk.clockOffset = uint32(in.Uint()), time.Unix(0, in.Int()).Sub(r.Engine.Clock())
	r.Tx.BeginImplicit()
	r.Tx.start, r.several = time.Unix(0, in.Int()), false
	for _, end := range [...]*netip.AddrPort{&r.Backend.Client, &r.server} {
		if end.UnmarshalBinary(in.Bytes()) != nil {
			in.Fail("invalid address")
		}
	}
	r.Tx.xids.listedAs = in.Uint()
	if r.Sequences.Import(in); !isLent {
		return
	}
	r.Tx.status, r.Tx.isolation = max(Implicit, Status(in.UintMax(uint64(Block)))), in.String()
	r.Tx.readOnly, r.Tx.deferrable, r.several = in.Bool(), in.Bool(), in.Bool()
	r.Tx.statements, r.Tx.ran = int(in.UintMax(math.MaxInt32)), int(in.UintMax(math.MaxInt32))
	r.Tx.lentXID = in.Uint()
	r.Vars.ImportLocal(in)
}

// WriteEffects appends what a worker's statement has left in a lent transaction, besides rows and locks.
func (wk *Worker) WriteEffects(w *wire.Writer) {
	r := wk.runner
	w.Len(r.Tx.ran)
	w.Bool(r.Tx.wrote)
	w.Bool(r.Tx.usesSequence)
	r.Notifications.Export(w)
}

// NeedOrigin precedes any use of a session's own state, or of its node's. It fails in a worker. Any goroutine
// of a statement may call it.
func (wk *Worker) NeedOrigin() error {
	if !wk.isWorker {
		return nil
	}
	return wk.visit.guest.NeedOrigin()
}

// BeginLastingEffect precedes anything that a rollback does not undo, or that a statement must not repeat.
// Any goroutine of a statement may call it.
func (r *Runner) BeginLastingEffect() error {
	if err := r.Worker.NeedOrigin(); err != nil {
		return err
	}
	return r.Confirmation.Confirm()
}

// HandBack takes the place of Commit after a statement of a lent transaction.
func (wk *Worker) HandBack(ctx context.Context) error {
	r := wk.runner
	// Deferred checks and SET LOCAL last until the commit, and do not travel back.
	if r.Tx.foreign.IsDeferring() || r.Tx.triggers.IsDeferring() || r.Vars.HasLocalChanges(wk.visit.settings) {
		return wk.NeedOrigin()
	}
	return wk.prepareReply(ctx)
}

// prepareReply is the last step of a worker before it commits, or gives a transaction back.
func (wk *Worker) prepareReply(ctx context.Context) error {
	r := wk.runner
	t, g := r.Tx.txn, wk.visit.guest
	commitsRows := t != nil && t.HasWrites() && !g.IsLent()
	// Notifications without rows have no commit record, so the origin could not tell whether they were sent.
	if r.Vars.HasLastingChanges(r.Tx.saved) || r.random.IsRepeatable() || !commitsRows && !g.IsLent() && r.Notifications.Pending() {
		return wk.NeedOrigin()
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	r.SendNotices()
	if err := wk.visit.setReply(); err != nil || commitsRows {
		return err
	}
	r.Sequences.ForgetSpent() // a later failure would leave their term unconfirmed
	return g.LeaveToOrigin(ctx, t, r.Confirmation.deferral.reliance)
}
