package statement

import "context"

// The answer to Parse and Describe must not come from an outdated catalog, and it takes a round trip to rule that
// out. But the run that usually follows checks its plan against the catalog anyway. So those messages trust this
// node's copy, and the connection serves them again if the run finds another; see pgwire.ErrRepeat.

// SyncCatalogForParse is SyncCatalog for a Parse message. With mayRepeat it leaves that to the statement's run.
func (r *Runner) SyncCatalogForParse(ctx context.Context, mayRepeat bool) error {
	// A transaction that keeps its snapshot takes no further timestamp, and so would check nothing.
	if !mayRepeat || r.tx.catalog != nil || r.tx.txn != nil && r.tx.txn.Snapshot() != 0 || !r.Vars.Values().Shortcuts {
		return r.SyncCatalog(ctx)
	}
	r.described = r.View().DefinitionsRev()
	return nil
}

// IsAsDescribed reports whether the plan of a client's statement fits the answers to its earlier messages.
func (r *Runner) IsAsDescribed(p *Plan) bool {
	return r.described == 0 || r.described == p.definitions || r.Routines.InCall()
}

// IsDescriptionOutdated reports whether an error of a statement that has not run may be due to those answers.
func (r *Runner) IsDescriptionOutdated(ctx context.Context) bool {
	return r.described != 0 && !r.Routines.InCall() && r.SyncCatalog(ctx) == nil && r.View().DefinitionsRev() != r.described
}

// ForgetDescription follows the run.
func (r *Runner) ForgetDescription() { r.described = 0 }

// UncountStatement takes EnterStatement back, for a statement that has had no effect and will come again.
func (r *Runner) UncountStatement() {
	if r.tx.status == Implicit && r.tx.statements == 1 {
		r.discardTransaction()
	} else {
		r.tx.statements--
	}
}
