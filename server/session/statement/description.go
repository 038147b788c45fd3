package statement

import (
	"context"

	"github.com/dejaq/fasti/internal/optimization"
)

// The answer to Parse and Describe must not come from an outdated catalog, and it takes a round trip to rule that
// out. But the run that usually follows checks its plan against the catalog anyway. So those messages trust this
// node's copy, and the connection serves them again if the run finds another; see pgwire.ErrRepeat.

// Description is the part of a Runner that remembers by which catalog it has answered those messages.
type Description struct {
	runner *Runner
	// revision is the catalog revision with which a Parse was answered, if the statement's run has yet to
	// confirm it. Otherwise it is 0.
	revision int64
}

// SyncCatalogForParse is SyncCatalog for a Parse message. With mayRepeat it leaves that to the statement's run.
func (ds *Description) SyncCatalogForParse(ctx context.Context, mayRepeat bool) error {
	r := ds.runner
	// A transaction that keeps its snapshot takes no further timestamp, and so would check nothing.
	if !mayRepeat || r.Tx.catalog != nil || r.Tx.txn != nil && r.Tx.txn.Snapshot.FixedTS() != 0 || !r.Vars.Values().Off.Use(optimization.QuickDescriptions) {
		return r.Tx.SyncCatalog(ctx)
	}
	ds.revision = r.Tx.View().DefinitionsRev()
	return nil
}

// Fits reports whether the plan of a client's statement fits the answers to its earlier messages.
func (ds *Description) Fits(p *Plan) bool {
	return ds.revision == 0 || ds.revision == p.definitions || ds.runner.Routines.InCall()
}

// IsOutdated reports whether an error of a statement that has not run may be due to those answers.
func (ds *Description) IsOutdated(ctx context.Context) bool {
	r := ds.runner
	return ds.revision != 0 && !r.Routines.InCall() && r.Tx.SyncCatalog(ctx) == nil && r.Tx.View().DefinitionsRev() != ds.revision
}

// Forget follows the run.
func (ds *Description) Forget() { ds.revision = 0 }

// UncountStatement takes EnterStatement back, for a statement that has had no effect and will come again.
func (tx *Transaction) UncountStatement() {
	if tx.status == Implicit && tx.statements == 1 {
		tx.discard()
	} else {
		tx.statements--
	}
}
