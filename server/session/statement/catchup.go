package statement

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/planner/privilege"
)

// A node's copy of the catalog may lag behind a change that another node has acknowledged. Taking a
// snapshot brings it up to date, so queries and writes notice an outdated plan by themselves (see
// take). This file covers what uses the catalog without a snapshot.

// SyncCatalog returns when the session's view of the catalog has all changes that were acknowledged before.
func (tx *Transaction) SyncCatalog(ctx context.Context) error {
	r := tx.runner
	if err := r.Engine.DB.Sync(ctx); err != nil {
		return r.WithCause(ctx, r.Translate(err))
	}
	return tx.RefreshCatalog(ctx)
}

// Plan returns the plan of a statement, or nil if its kind has none. It takes no snapshot, but makes sure
// that a failure is not due to an outdated catalog.
func (ps *Plans) Plan(st *Statement) (p *Plan, err error) {
	r := ps.runner
	if r.Routines.InCall() {
		defer func() {
			if p != nil {
				r.Routines.HoldPlan(p.size())
			}
		}()
	}
	seen := r.Tx.View().DefinitionsRev()
	p, err = ps.planStatement(st)
	// The error may come from an outdated catalog. Only a failure pays for the round trip that rules this out.
	if err == nil || r.running == nil || r.Engine.DB.Sync(r.running) != nil {
		return p, err
	}
	if r.Tx.RefreshCatalog(r.running) != nil || r.Tx.View().DefinitionsRev() == seen {
		return nil, err
	}
	return ps.planStatement(st)
}

// adoptSnapshot lets a new plan use the snapshot that was taken for its predecessor, if none of its
// tables has changed since the revision planned. During a steady stream of DDL, the statement could
// otherwise wait indefinitely for a snapshot without any change of the catalog.
//
// The plan is then newer than its snapshot, as is usual under REPEATABLE READ. The reads already check
// for that case, so they catch any table that this function overlooks.
func (ps *Plans) adoptSnapshot(p *Plan, planned int64) bool {
	r := ps.runner
	view := r.Tx.View()
	hasChanged := func(a *privilege.Access) bool { return view.HasChangedSince(a.Relation, planned) }
	// The snapshot serves only if the catalog has not changed again, and no table of the plan has changed at all.
	if p.DDL || len(r.Tx.drops) > 0 || view.DefinitionsRev() != p.definitions || slices.ContainsFunc(p.Access, hasChanged) {
		return false
	}
	r.Tx.frame.hasSnapshot, r.Tx.frame.shown = true, view
	return true
}
