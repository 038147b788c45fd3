package undo

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file has what is special about a continuous aggregate. Its members are its two hidden tables, and its
// view is created with them.

// savedRollup returns the saved view if the plan brings a continuous aggregate back, and otherwise nil.
func (p *plan) savedRollup() *schema.Object { return p.objects[p.members[0].saved.RollupID()] }

// rootNamespace returns the saved schema of the relation that the user has named.
func (p *plan) rootNamespace() string {
	if saved := p.savedRollup(); saved != nil {
		return saved.Namespace
	}
	return p.members[0].saved.Namespace
}

// rollup returns the view of the continuous aggregate in the change, or nil.
func (p *plan) rollup() *schema.Object {
	if i := slices.IndexFunc(p.change.Objects, func(o *schema.Object) bool { return o.Rollup() != nil }); i >= 0 {
		return p.change.Objects[i]
	}
	return nil
}

// checkSources makes the checks of CREATE for the relations that the saved view reads. It returns the tables
// to lock, so that none loses slices or gains row security unnoticed.
func (p *plan) checkSources(saved *schema.Object) (tables []*schema.Table, _ error) {
	isReused := func(now []schema.Column) func(schema.Column) bool {
		return func(was schema.Column) bool { // the stored rows have the types that the query had
			i := slices.IndexFunc(now, func(c schema.Column) bool { return c.Name == was.Name })
			return i >= 0 && !p.isSameType(was.Type, now[i].Type)
		}
	}
	for _, ref := range saved.View.Refs {
		id, was := p.existing(ref.ID), p.tables[ref.ID]
		t, owner := p.view.TableByID(schema.TableID(id)), schema.ObjectID(0)
		isSource := ref.ID == saved.Rollup().Source
		switch below := p.view.ObjectByID(id); {
		case was == nil && !isSource: // a type or a function
			continue
		case below.Rollup() != nil:
			t, owner = p.view.TableByID(below.Rollup().Rows), below.Owner
		case t == nil || was == nil || slices.ContainsFunc(was.Columns, isReused(t.Columns)),
			isSource && (!t.Sliced() || t.Columns[t.Time].ID != was.Columns[was.Time].ID || t.TimeUnit != was.TimeUnit):
			p.missing = append(p.missing, p.describe(ref.ID))
			return nil, p.errMissing(p.describe(saved.ID))
		case t.RowSecurity.Enabled:
			return nil, sqlerr.NotSupported("a continuous aggregate over table \"%s\", which has row level security,", t.Name)
		default:
			owner = t.Owner
		}
		if isSource && !privilege.Owns(p.view, p.caller, owner) {
			return nil, sqlerr.New(sqlerr.InsufficientPrivilege, "must be owner of %s", p.describe(ref.ID))
		}
		tables = append(tables, t)
	}
	return tables, nil
}

// lockSources locks the tables that a continuous aggregate reads. It reports whether the plan must be made again,
// because it is older than some of those locks. isLocked has the storages that earlier calls have locked.
func (s Session) lockSources(ctx context.Context, p *plan, isLocked map[schema.TableID]bool) (isOutdated bool, _ error) {
	saved := p.savedRollup()
	if saved == nil {
		return false, nil
	}
	tables, err := p.checkSources(saved)
	if err != nil {
		return false, err
	}
	for _, t := range tables {
		if !isLocked[t.Storage()] {
			if err := s.Tx.Txn().ChangeTable(ctx, t.Storage()); err != nil && !errors.Is(err, txn.ErrTableGone) {
				return false, err
			}
			isLocked[t.Storage()], isOutdated = true, true
		}
	}
	return isOutdated, s.Engine.DB.Sync(ctx)
}
