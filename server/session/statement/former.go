package statement

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// planOverFormers returns p, the plan of st, unless p reads tables that have been rewritten since the
// transaction's snapshot. It then plans st over their former storages.
func (ps *Plans) planOverFormers(st *Statement, p *Plan) (*Plan, error) {
	r := ps.runner
	x := r.Tx.txn
	// Only a transaction that keeps its snapshot can be older than a rewrite.
	if x == nil || x.Snapshot.FixedTS() == 0 || p.DDL || st.inner {
		return p, nil
	}
	view := r.Tx.View()
	var formers []*schema.Table
	var written []schema.TableID
	for _, a := range p.Access {
		for _, t := range tablesOf(view, a) {
			if a.Need&(schema.Insert|schema.Update|schema.Delete) != 0 {
				written = append(written, t.ID)
			}
			// A former storage lacks the transaction's own rows. For a read of the past it may be gone.
			if f := t.StoredAt(x.Snapshot.FixedTS()); f != nil && !x.HasWritten(t.Storage()) && (r.Tx.asOf.IsZero() || r.Engine.hasShards(f)) {
				formers = append(formers, f)
			}
		}
	}
	// Only the present storage takes writes. A scan of it fails with 40001 (serialization_failure).
	if formers = slices.DeleteFunc(formers, func(t *schema.Table) bool { return slices.Contains(written, t.ID) }); len(formers) == 0 {
		return p, nil
	}
	view, err := view.Preview(&schema.Change{Tables: formers})
	if err != nil {
		return nil, err
	}
	return ps.planOver(st, view)
}
