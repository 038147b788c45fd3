package catalog

import (
	"context"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// This file maintains invariant I10.

// tableLists are the tables of a view, in the order of their databases, namespaces and names.
type tableLists struct{ all, live, kept []*schema.Table }

func listsOf(all []*schema.Table) tableLists {
	return tableLists{
		all:  all,
		live: slices.Clip(filter(all, func(t *schema.Table) bool { return t.Kept == nil })),
		kept: slices.Clip(filter(all, func(t *schema.Table) bool { return t.Kept != nil })),
	}
}

func (v *View) tableLists() tableLists {
	if v.listed == nil {
		return tableLists{}
	}
	return v.listed()
}

// KeptTables returns the kept tables, which Tables leaves out. The slice must not be changed.
func (v *View) KeptTables() []*schema.Table { return v.tableLists().kept }

// TablesWithKept returns both Tables and KeptTables, for callers that look after stored rows. The slice
// must not be changed.
func (v *View) TablesWithKept() []*schema.Table { return v.tableLists().all }

// defineKeptRow returns the row type of a kept table. A column has the type that it had as long as that
// type can read its values, so that the rows can be copied back without a cast. Otherwise it has the
// table's private copy.
func (b *definer) defineKeptRow(t *schema.Table) *types.Def {
	id := schema.ObjectID(t.ID)
	d := &types.Def{OID: uint32(id), ArrayOID: id.ArrayOID(), Namespace: t.Namespace, Name: t.Name, Fields: make([]types.Field, len(t.Columns))}
	for i, c := range t.Columns {
		d.Fields[i] = types.Field{Name: c.Name, Type: linkType(c.Type, func(id schema.ObjectID) *types.Def {
			own := t.Kept.Type(id)
			if b.define(id) == nil { // this must not make the view dangling
				return own
			}
			if live := b.require(id); schema.CanReadAs(own, live) {
				return live
			}
			return own
		})}
	}
	return d
}

// linkKept is linkTable for a kept table.
func (v *View) linkKept(e entry) {
	fields := v.TypeDefByID(schema.ObjectID(e.table.ID)).Fields
	if slices.EqualFunc(e.table.Columns, fields, func(c schema.Column, f types.Field) bool { return c.Type == f.Type }) {
		return
	}
	e.table = e.table.Clone()
	for i, f := range fields {
		e.table.Columns[i].Type = f.Type
	}
	v.byID, v.byName = v.byID.with(e, seekID(e.table.ID)), v.byName.with(e.table, seekName(e.table))
}

// Room is a part of one etcd request.
type Room struct{ Ops, Bytes int }

// Take reduces r by what Tx.Keep needs for some tables. If they do not fit, it returns false and leaves r as it is.
func (r *Room) Take(tables []*schema.Table) bool {
	left := *r
	for _, t := range tables {
		left.Ops -= 2
		left.Bytes -= etcd.Put(Key(t.ID), schema.AppendTable(nil, t)).Size() + etcd.Put(nameKey(t.Database, t.Namespace, t.Name), idText(t.ID)).Size()
	}
	if left.Ops < 0 || left.Bytes < 0 {
		return false
	}
	*r = left
	return true
}

// Room returns how much the change can grow before its commit would be too large.
func (t *Tx) Room(ctx context.Context) (Room, error) {
	txn, err := t.catalog.transaction(ctx, t.on, t.change)
	// The commit adds a few keys of its own, two for each draft, and timestamps to the descriptors.
	const ownOps, ownBytes, bytesPerOp = 8, 256 << 10, 64
	ops := len(txn.Then) + 2*len(t.drafts) + ownOps
	room := Room{Ops: etcd.MaxTxnOps - ops, Bytes: etcd.MaxTxnBytes - ownBytes - ops*bytesPerOp}
	for _, op := range txn.Then {
		room.Bytes -= op.Size()
	}
	return room, err
}

// Keep adds kept tables, whose IDs are from ReserveIDs. Each has a committed storage that the change takes
// from its table. Only Commit or Rollback may follow, because Open would take those storages for drafts.
// After an error the change is as it was.
func (t *Tx) Keep(tables []*schema.Table) error {
	added, isKept := &schema.Change{}, map[schema.TableID]bool{}
	for _, k := range tables {
		if err := check(k); err != nil {
			return err
		}
		if !t.on.Stores(k.Storage()) || t.view.Stores(k.Storage()) || isKept[k.Storage()] {
			return fmt.Errorf("catalog: keep: %w: storage %d has not ended", schema.ErrInvalid, k.Storage())
		}
		added.Tables, isKept[k.Storage()] = append(added.Tables, k), true
	}
	// A table that was rewritten and then truncated still has the storage as a former one.
	for _, x := range t.change.Tables {
		for storage := range x.FormerStorages() {
			if isKept[storage] {
				x = x.Clone()
				x.Former, added.Tables = nil, append(added.Tables, x)
				break
			}
		}
	}
	view, err := t.view.with(added)
	if err == nil {
		t.Point = Point{on: t.on, view: view, change: merge(t.on, t.change, added)}
	}
	return err
}
