package txn

import (
	"context"

	"github.com/dejaq/fasti/meta/schema"
)

// AutocommitStatement is Statement for the only statement of a transaction. definitions is the
// catalog revision of the definitions that it was planned with.
//
// A new timestamp lies above the commits that are waiting for the disk, so a reader at that timestamp
// has to wait for them too. During a load that is most of the time. On a single node the statement
// reads just below those commits instead. It still sees every commit that any client knows of.
// If it writes a row of one of those commits, it hits a write conflict like any other, and restarts.
func (t *Txn) AutocommitStatement(ctx context.Context, definitions int64) error {
	first := t.Snapshot.readTS == 0
	if err := t.Statement(ctx); err != nil {
		return err
	}
	// In a cluster, other nodes acknowledge commits that this one does not hear of; see BeginProvisional.
	if !first || t.isolation != ReadCommitted || t.db.shared() {
		return nil
	}
	if visible, pending := t.db.opts.Host.Visible(); pending {
		t.Snapshot.readTS = t.db.readers.lower(t, visible, definitions)
		t.Snapshot.present = t.Snapshot.readTS
	}
	return nil
}

// lower moves t's hold back towards the timestamp to, as far as that is safe, and returns the new hold.
func (r *readers) lower(t *Txn, to schema.Timestamp, definitions int64) schema.Timestamp {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Tables and indexes are usable from timestamps that are not those of commits. So the first query
	// after a change of the catalog keeps its new timestamp, and later ones do not go below it. This
	// also covers the commits from before the node started.
	if r.floor == 0 || definitions != r.definitions {
		r.floor, r.definitions = max(r.floor, t.Snapshot.hold), definitions
	}
	t.Snapshot.hold = min(t.Snapshot.hold, max(to, r.floor, r.released))
	return t.Snapshot.hold
}
