package statement

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/rollup"
)

// This file runs INSERT, UPDATE and DELETE on continuous aggregates; see rollup.Writer.

func (r *Runner) rollupWriter() rollup.Writer {
	return rollup.Writer{Service: r.Engine.Rollups, Txn: r.Tx.Txn(), Catalog: r.Tx.View()}
}

// lockRollups locks the continuous aggregates that a plan writes.
func (r *Runner) lockRollups(ctx context.Context, p *Plan) error {
	if p.WrittenRollups == nil {
		return nil
	}
	if err := r.Identity.Authorize(p.Prepared); err != nil { // the locks hold up retention
		return err
	}
	if err := r.BeginLastingEffect(); err != nil { // the commit may change the catalog
		return err
	}
	if err := r.Tx.OpenDrafts(ctx); err != nil {
		return err
	}
	if err := r.keepHistory(ctx); err != nil {
		return err
	}
	w := r.rollupWriter()
	for _, id := range p.WrittenRollups {
		// If one has been dropped or changed meanwhile, the snapshot shows that the plan is outdated.
		if o := w.Catalog.ObjectByID(id); o != nil {
			if err := w.Lock(ctx, o); err != nil && !errors.Is(err, txn.ErrTableGone) {
				return err
			}
		}
	}
	return nil
}

// rollupTxn is the transaction as the operators of such a plan see it.
type rollupTxn struct {
	*executor.Bound
	r *Runner
}

// Insert implements write.Store.
func (x rollupTxn) Insert(ctx context.Context, t *schema.Table, b *vector.Batch) error {
	if err := x.admit(ctx, t, b.Rows(), nil, b); err != nil {
		return err
	}
	return x.Bound.Insert(ctx, t, b)
}

// Update implements write.Store.
func (x rollupTxn) Update(ctx context.Context, t *schema.Table, locators *vector.Vector, b, old *vector.Batch) error {
	if err := x.admit(ctx, t, b.Rows(), old, b); err != nil {
		return err
	}
	return x.Bound.Update(ctx, t, locators, b, old)
}

// Delete implements write.Store.
func (x rollupTxn) Delete(ctx context.Context, t *schema.Table, locators *vector.Vector, rows vector.Rows, old *vector.Batch) error {
	if err := x.admit(ctx, t, rows, old, nil); err != nil {
		return err
	}
	return x.Bound.Delete(ctx, t, locators, rows, old)
}

// admit precedes a write to any table of the plan. old and added may be nil.
func (x rollupTxn) admit(ctx context.Context, t *schema.Table, rows vector.Rows, old, added *vector.Batch) error {
	if !t.StoresRollup() || len(rows.Selection()) == 0 {
		return nil
	}
	bucketsOf := func(b *vector.Batch) *vector.Vector {
		if b == nil {
			return nil
		}
		return b.Cols[t.Time]
	}
	r := x.r
	if r.Tx.claims == nil {
		r.Tx.claims = rollup.Claims{}
	}
	r.saveForRestart()
	return r.Nested(func() error {
		return r.rollupWriter().Admit(ctx, t.RollupID(), rows, bucketsOf(old), bucketsOf(added), r.Tx.claims)
	})
}

// confirmClaims precedes the commit of a transaction that has frozen buckets.
func (r *Runner) confirmClaims(ctx context.Context) error {
	if len(r.Tx.claims) == 0 {
		return nil
	}
	if err := r.host.FinishScans(ctx); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(r.Tx.claims)) {
		if err := r.Tx.RefreshCatalog(ctx); err != nil {
			return err
		}
		o := r.Tx.View().ObjectByID(id)
		if o == nil {
			continue // the transaction has dropped it
		}
		if err := r.renewDescriptor(ctx, r.Tx.View().RollupSource(o)); err != nil {
			return err
		}
		if err := r.rollupWriter().Confirm(ctx, id, r.Tx.claims); err != nil {
			return err
		}
	}
	return nil
}

// renewDescriptor waits for the writers of a table, and stores its descriptor again. All nodes then read its frozen
// buckets again before they admit another row.
func (r *Runner) renewDescriptor(ctx context.Context, t *schema.Table) error {
	r.Tx.CatalogTx()
	if err := r.Tx.Txn().ChangeTableYielding(ctx, t.Storage(), tablelock.Redefine); err != nil {
		return err
	}
	if err := r.Engine.DB.Sync(ctx); err != nil {
		return err
	}
	if err := r.Tx.RefreshCatalog(ctx); err != nil {
		return err
	}
	view := r.Tx.View()
	if t = view.TableByID(t.ID); t == nil {
		return txn.ErrTableGone
	}
	_, err := r.Tx.ApplyChange(ctx, &schema.Change{At: view.DefinitionsRev(), Tables: []*schema.Table{t.Clone()}})
	return err
}
