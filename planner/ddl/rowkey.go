package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// This file decides when a table gets another row key; schema.Table.BestRowKey says which. ALTER TABLE works
// on the table as it was declared (newAlterRows), and settleRowKey then puts the row key back or replaces it.

// isUnwritten reports whether t is known to have no rows.
func (b *binder) isUnwritten(t *schema.Table) bool {
	return b.Options.HasShards != nil && !b.Options.HasShards(t)
}

// settleRowKey gives an altered table its row key, and asks for a rewrite if that differs from the stored one.
func (b *binder) settleRowKey(r *alterRows) {
	if r.anew = r.anew || b.needsNewRowKey(r.old, r.table); r.anew {
		r.table.UseRowKey(r.table.BestRowKey())
		return
	}
	r.table.UseRowKey(storedKey(r.old, r.table))
}

// spareKeyRewrite calls off the rewrite for a new primary key if that would store the rows and the indexes
// as they are. The row key then enforces the primary key already, for a unique index or for the former key.
func (b *binder) spareKeyRewrite(r *alterRows, actions []ast.AlterAction) {
	mayNeedRewrite := func(a ast.AlterAction) bool { return a.Kind != "ADD CONSTRAINT" && a.Kind != "DROP CONSTRAINT" }
	if !r.anew || len(r.table.Key) == 0 || slices.ContainsFunc(actions, mayNeedRewrite) {
		return
	}
	rewritten := r.table.Clone()
	rewritten.UseRowKey(rewritten.BestRowKey())
	rewritten.SettleIndexes()
	keepsIndexes := slices.EqualFunc(rewritten.Indexes, r.table.Indexes, func(x, y schema.Index) bool { return x.State == y.State })
	r.anew = !keepsIndexes || !rewritten.SameLayout(r.old) || rewritten.MaxRows != r.old.MaxRows
}

// storedKey returns the row key of old as ordinals of t, with -1 for a column that t has lost.
func storedKey(old, t *schema.Table) []int { return t.Ordinals(resolve.ColumnIDs(old, old.Key)) }

// needsNewRowKey reports whether a statement that turns old into t, which is as declared, should rewrite the rows.
func (b *binder) needsNewRowKey(old, t *schema.Table) bool {
	stored, best := storedKey(old, t), t.BestRowKey()
	if !t.AllowsRowKey(stored) {
		return true
	}
	// Any other rewrite is optional. It must be this statement that has made another key the best.
	wasBest := t.Ordinals(resolve.ColumnIDs(old, old.AsDeclared().BestRowKey()))
	isBuilding := slices.ContainsFunc(t.Indexes, func(x schema.Index) bool { return x.State == schema.IndexBuilding })
	if slices.Equal(best, stored) || slices.Equal(best, wasBest) || isBuilding {
		return false
	}
	// A table without a primary key takes a new order at any time, so its unique index must give way. But with
	// gc_ttl both copies would stay for that long, and creating or dropping an index must not copy the rows.
	keepsIndexes := slices.EqualFunc(t.Indexes, old.Indexes, func(x, y schema.Index) bool { return x.ID == y.ID })
	givesWay := old.Declared != nil && len(t.Key) == 0 && t.History == 0 && keepsIndexes
	return givesWay || b.isUnwritten(old)
}

// rewriteForIndex makes st a rewrite of old that also adds an index.
func (b *binder) rewriteForIndex(st *bound.Statement, old *schema.Table, x *schema.Index) error {
	c := bound.NewChange(b.View())
	r := newAlterRows(c, old)
	r.table.Indexes, r.anew, st.Plan = append(r.table.Indexes, *x), true, &c.Plan
	return b.alterRows(c, r)
}

// replaceLostRowKeys rewrites the tables of a change that have lost the unique index behind their row key.
func (b *binder) replaceLostRowKeys(c *bound.Change) error {
	for _, t := range c.Plan.Change.Tables {
		if t.AsDeclared().AllowsRowKey(t.Key) {
			continue
		}
		if err := b.alterRows(c, newAlterRows(c, b.View().TableByID(t.ID))); err != nil {
			return err
		}
	}
	return nil
}

// asDumped returns t as declared, but with an order that leads a copy of the table to the same row key.
// pg_dump creates indexes after the rows, which is too late for them to reorder a primary key. A table
// without options stays without, so that PostgreSQL can still read its dump.
func asDumped(t *schema.Table) *schema.Table {
	d := t.AsDeclared()
	switch {
	case t.Declared == nil:
	case d.HasRequestedOrder():
		d.OrderBy = t.Key
	case len(d.Key) > 0 && IsTimeSeries(d):
		d.OrderBy, d.OrderSource = t.Key, schema.OrderFromOption
	}
	return d
}
