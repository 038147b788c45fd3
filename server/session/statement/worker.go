package statement

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/server/service/notify"
	"github.com/dejaq/fasti/server/service/stats"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// A worker is a Runner on the manager that runs the autocommit statements of other nodes' sessions, their origins.
// It serves all sessions with one identity: the same database, roles and settings. It keeps nothing of a statement
// but plans, so a statement that needs or leaves any other state ends with ErrNeedsOrigin, and its origin runs it.

// ErrNeedsOrigin ends a forwarded statement that only its own session can run.
var ErrNeedsOrigin = errors.New("statement: only the client's own session can run this")

// Identity returns the argument of NewWorker for this session, which must be outside a transaction block.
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
	r.Recorder.Rows.Node, r.isWorker = rows, true
	if err := in.Done(); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// WriteOrigin appends what a worker must know of this session besides its Identity.
func (r *Runner) WriteOrigin(w *wire.Writer) {
	w.Uint(uint64(r.pid))
	w.Int(r.Engine.Clock().UnixNano())
	for _, end := range [...]netip.AddrPort{r.Backend.Client, r.server} {
		var buffer [32]byte
		encoded, _ := end.AppendBinary(buffer[:0]) // it never fails
		w.Bytes(encoded)
	}
	r.Sequences.Export(w)
}

// visit is a worker's state during one statement.
type visit struct {
	guest   *txn.Guest
	decline context.CancelCauseFunc
	// beforeCommit is the argument of Visit.
	beforeCommit func() error
}

// Visit makes a worker stand for the session whose WriteOrigin is read from in, until leave is called. The statement
// must run with the returned context. Each Commit calls beforeCommit when the transaction has done all its work.
func (r *Runner) Visit(ctx context.Context, g *txn.Guest, in *wire.Reader, beforeCommit func() error) (_ context.Context, leave func()) {
	// The statement's clock continues from the origin's, so that a client never sees it run backwards.
	r.pid, r.clockOffset = uint32(in.Uint()), time.Unix(0, in.Int()).Sub(r.Engine.Clock())
	for _, end := range [...]*netip.AddrPort{&r.Backend.Client, &r.server} {
		if end.UnmarshalBinary(in.Bytes()) != nil {
			in.Fail("invalid address")
		}
	}
	r.Sequences.Import(in)
	ctx, decline := context.WithCancelCause(ctx)
	r.visit = visit{g, decline, beforeCommit}
	r.Advisory = g.Advisory(replica.SessionID(r.pid))
	r.Notifications = r.Engine.Notifications.NewSession(r.pid, r.Engine.Epoch, notify.Client{ChannelPrefix: notify.ChannelPrefix(r.databaseID)})
	r.Vars.Refresh()
	return ctx, func() {
		r.rollback()
		r.Advisory.Close()
		r.Sequences.Discard()
		if r.visit = (visit{}); r.random.IsRepeatable() {
			r.random = op.Random{}
		}
		decline(nil)
	}
}

// NeedOrigin precedes any use of a session's own state, or of its node's. It fails in a worker. Any goroutine
// of a statement may call it.
func (r *Runner) NeedOrigin() error {
	if !r.isWorker {
		return nil
	}
	r.visit.decline(ErrNeedsOrigin) // so that no exception handler lets the statement go on
	return ErrNeedsOrigin
}

// BeginLastingEffect precedes anything that a rollback does not undo, or that a statement must not repeat.
// Any goroutine of a statement may call it.
func (r *Runner) BeginLastingEffect() error {
	if err := r.NeedOrigin(); err != nil {
		return err
	}
	return r.Confirm()
}

// prepareGuestCommit is the last step of a worker before its commit.
func (r *Runner) prepareGuestCommit(ctx context.Context) error {
	t := r.tx.txn
	hasWrites := t != nil && t.HasWrites()
	// Notifications without rows have no commit record, so the origin could not tell whether they were sent.
	if r.Vars.HasLastingChanges(r.tx.saved) || r.random.IsRepeatable() || !hasWrites && r.Notifications.Pending() {
		return r.NeedOrigin()
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	r.SendNotices()
	if err := r.visit.beforeCommit(); err != nil {
		return err
	}
	if !hasWrites {
		r.visit.guest.LeaveToOrigin(r.deferral.reliance)
	}
	return nil
}

// Definitions returns the revision of the catalog that the plan was made for.
func (p *Plan) Definitions() int64 { return p.definitions }

// PlanToForward returns the plan of the running statement if a worker can run that, and would probably save round
// trips. Otherwise it returns nil.
func (r *Runner) PlanToForward(st *Statement) *Plan {
	values := r.Vars.Values()
	switch {
	case !r.tx.alone || r.tx.txn != nil || !values.Forwards || !values.Pushdown || !values.Shortcuts || !r.Engine.DB.MayForward():
		return nil
	case r.temporary.made || r.Advisory.HoldsAny() || r.random.IsRepeatable() || !st.IsWholeText || st.IsSQL:
		return nil
	}
	p, err := r.planStatement(st) // running it here reports any error
	if err != nil || p == nil || p.DDL || p.Calls || p.AsOf != nil {
		return nil
	}
	// The worker reads the literals now, and they must mean what they did when the statement was prepared.
	if !st.at.IsZero() && (st.at.Before(r.tx.start) && !p.isTimeless || !readsAlike(st.literals, r.ValuesNow())) {
		return nil
	}
	if values.ForwardsAlways {
		return p
	}
	// A delegated statement reaches any leader, and takes no more round trips unless it needs a sequence.
	isDelegated := r.provisionalFacts(p).has(portable) && !p.provisional.CallsNextval
	if isDelegated || len(p.Access) == 0 && !p.Routines && p.Procedure == nil {
		return nil
	}
	return p
}
