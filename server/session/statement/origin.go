package statement

import (
	"context"
	"math"
	"net/netip"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/expr"
)

// This file is a session's side of a statement that a worker runs for it; see worker.go.

// maxForwardedScript bounds a query string with several statements. All of it travels with each, for current_query.
const maxForwardedScript = 8 << 10

// Forwardable is a statement that a worker can run.
type Forwardable struct {
	Plan *Plan
	// Group has all its rows, and the statement is certain to be short. It is the system group if that is unknown.
	Group schema.GroupID
}

// Definitions returns the revision of the catalog that the plan was made for.
func (p *Plan) Definitions() int64 { return p.definitions }

// PlanToForward plans the running statement. It returns false if no worker can run that, or none would save round trips.
func (r *Runner) PlanToForward(st *Statement, params []vector.Datum) (f Forwardable, ok bool) {
	values := r.Vars.Values()
	switch {
	case !r.Engine.DB.MayForward() || !values.Forwards || !values.Pushdown || !values.Shortcuts:
		return f, false
	case r.temporary.made || r.random.IsRepeatable() || !st.IsWholeText && (st.End == 0 && !st.IsSQL || len(r.Backend.State().Query) > maxForwardedScript):
		return f, false
	case r.tx.alone && (r.tx.txn != nil || r.Advisory.HoldsAny()) || !r.tx.alone && !r.mayLend():
		return f, false
	}
	p, err := r.planStatement(st) // running it here reports any error
	if err != nil || p == nil || p.DDL || p.Calls || p.AsOf != nil {
		return f, false
	}
	// The worker reads the literals now, and they must mean what they did when the statement was prepared.
	if !st.at.IsZero() && (st.at.Before(r.tx.start) && !p.isTimeless || !readsAlike(st.literals, r.ValuesNow())) {
		return f, false
	}
	f.Plan, ok = p, len(p.Access) > 0 || p.Routines || p.Procedure != nil
	if x := p.footprint(); x != nil {
		f.Group = r.Engine.DB.GroupOf(x.FootprintOf(params))
		// A plain INSERT needs no other request than its commit.
		ok = !r.tx.alone || x.Footprint.Reads || x.CallsNextval || x.Referring != nil
	}
	return f, ok || values.ForwardsAlways
}

// mayLend reports whether the open transaction has no state that a worker would lack.
func (r *Runner) mayLend() bool {
	tx := &r.tx
	switch {
	case r.KeepsSnapshot() || tx.catalog != nil && !tx.catalog.Idle() || len(tx.drops) > 0 || tx.samples != nil || tx.behind:
		return false
	case r.foreign.HasModes() || r.triggers.HasModes():
		return false
	}
	return r.Txn().MayLend()
}

// NewJob returns the job for a plan from PlanToForward, without its group and its data. If the statement belongs
// to an open transaction, ReadEffects must follow its success.
func (r *Runner) NewJob(ctx context.Context, p *Plan) (job txn.Job, err error) {
	mayWrite := p.Writes || p.Routines || p.Procedure != nil
	// A snapshot has to list the transaction before it takes a serial ID, even if the worker leaves that ID to this node.
	if r.noteWriter(mayWrite); r.tx.alone {
		return txn.Job{MayWrite: mayWrite}, nil
	}
	err = r.lockTargets(ctx, p) // the worker would not wait for these
	return txn.Job{Txn: r.Txn(), MayWrite: mayWrite || p.Locks != "" || p.Effect == expr.Acts}, err
}

// WriteOrigin appends what a worker must know of this session besides its Identity.
func (r *Runner) WriteOrigin(w *wire.Writer) {
	w.Uint(uint64(r.pid))
	w.Int(r.Engine.Clock().UnixNano())
	w.Int(r.tx.start.UnixNano())
	for _, end := range [...]netip.AddrPort{r.Backend.Client, r.server} {
		var buffer [32]byte
		encoded, _ := end.AppendBinary(buffer[:0]) // it never fails
		w.Bytes(encoded)
	}
	r.Sequences.Export(w)
	if r.tx.alone {
		return
	}
	w.Uint(uint64(r.tx.status))
	w.String(r.tx.isolation)
	for _, flag := range [...]bool{r.tx.readOnly, r.tx.deferrable, r.several} {
		w.Bool(flag)
	}
	w.Len(r.tx.statements - 1) // the worker counts the running one again
	w.Len(r.tx.ran)
	w.Uint(r.AssignedTransactionID())
	r.Vars.ExportLocal(w)
}

// readOrigin begins a worker's transaction from the result of WriteOrigin.
func (r *Runner) readOrigin(in *wire.Reader, isLent bool) {
	// The statement's clock continues from the origin's, so that a client never sees it run backwards.
	r.pid, r.clockOffset = uint32(in.Uint()), time.Unix(0, in.Int()).Sub(r.Engine.Clock())
	r.BeginImplicit()
	r.tx.start, r.several = time.Unix(0, in.Int()), false
	for _, end := range [...]*netip.AddrPort{&r.Backend.Client, &r.server} {
		if end.UnmarshalBinary(in.Bytes()) != nil {
			in.Fail("invalid address")
		}
	}
	if r.Sequences.Import(in); !isLent {
		return
	}
	r.tx.status, r.tx.isolation = max(Implicit, Status(in.UintMax(uint64(Block)))), in.String()
	r.tx.readOnly, r.tx.deferrable, r.several = in.Bool(), in.Bool(), in.Bool()
	r.tx.statements, r.tx.ran = int(in.UintMax(math.MaxInt32)), int(in.UintMax(math.MaxInt32))
	r.tx.lentXID = in.Uint()
	r.Vars.ImportLocal(in)
}

// WriteEffects appends what a worker's statement has left in a lent transaction, besides rows and locks.
func (r *Runner) WriteEffects(w *wire.Writer) {
	w.Len(r.tx.ran)
	w.Bool(r.tx.wrote)
	w.Bool(r.tx.usesSequence)
	r.Notifications.Export(w)
}

// ReadEffects applies the result of WriteEffects to the origin.
func (r *Runner) ReadEffects(in *wire.Reader) error {
	r.tx.ran = int(in.UintMax(math.MaxInt32))
	r.tx.wrote, r.tx.usesSequence = in.Bool() || r.tx.wrote, in.Bool() || r.tx.usesSequence
	r.forgetIdleWriter()
	return r.Notifications.Import(in)
}
