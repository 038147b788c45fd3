package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// reindex binds REINDEX. An index is rebuilt under a new ID, and its old entries are removed like those
// of a dropped index. A primary key and an implied index have no entries to rebuild.
func (b *binder) reindex(s *ast.Reindex) (*bound.Statement, error) {
	list, err := b.indexesToRebuild(s)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	c := bound.NewChange(b.View())
	st := c.Statement("REINDEX")
	// These forms cannot be part of a transaction, so they need not lock their tables.
	isAlone := s.Concurrently || s.Kind == "SCHEMA" || s.Kind == "DATABASE"
	for _, index := range list {
		t := b.View().TableByID(index.Table)
		switch x := t.Index(index.ID); {
		case x == nil || x.State != schema.IndexReady || t.Partitioning != nil:
		case isAlone && t.Temporary == 0:
			st.Reindex = append(st.Reindex, index)
		default:
			derived, err := b.IndexExprs(t.WithOnlyIndex(*x))
			if err != nil {
				return nil, err
			}
			changed := c.Table(t)
			c.Plan.Builds = append(c.Plan.Builds, physical.NewIndex{
				Table: slices.Index(c.Plan.Change.Tables, changed), Name: x.Name, Derived: derived, IsRebuilt: true,
			})
		}
	}
	return st, nil
}

// indexesToRebuild returns the indexes that a REINDEX covers, if the role may maintain the object that it names.
func (b *binder) indexesToRebuild(s *ast.Reindex) ([]bound.Index, error) {
	view := b.View()
	switch s.Kind {
	case "INDEX":
		t, x, err := b.lookupIndex(s.Name)
		if err != nil {
			return nil, err
		}
		if t == nil {
			return nil, sqlerr.New(sqlerr.UndefinedTable, "relation \"%s\" does not exist", resolve.JoinName(s.Name.Parts))
		}
		if err := b.CheckMaintain("index", s.Name.Parts[len(s.Name.Parts)-1], t); err != nil || x == nil {
			return nil, err
		}
		return b.withCounterparts(t, x.ID), nil
	case "TABLE":
		t, virtual, err := b.LookupTable(s.Name)
		if err != nil || virtual {
			return nil, err
		}
		return allIndexes(view.WithPartitions(t)), b.CheckMaintain(t.Kind(), t.Name, t)
	case "SCHEMA":
		if _, err := b.LookupNamespace(s.Name.Parts[0], -1); err != nil {
			return nil, err
		}
	case "SYSTEM": // the system catalogs have no stored indexes
		return nil, nil
	}
	// Any role may name a schema or the database. Like VACUUM, the statement skips the tables of others.
	ownsDatabase := b.CheckOwner("database", view.Database().Name, view.Database().Owner) == nil
	return allIndexes(slices.DeleteFunc(slices.Clone(view.Tables()), func(t *schema.Table) bool {
		return t.Temporary != 0 || s.Kind == "SCHEMA" && t.Namespace != s.Name.Parts[0] ||
			!ownsDatabase && b.CheckDrop(t.Kind(), t.Name, t.Namespace, t.Owner) != nil && b.CheckMaintain(t.Kind(), t.Name, t) != nil
	})), nil
}

// withCounterparts returns an index of t, and the indexes that stand for it in all partitions below t.
func (b *binder) withCounterparts(t *schema.Table, id schema.TableID) []bound.Index {
	list := []bound.Index{{Table: t.ID, ID: id}}
	for _, child := range b.View().PartitionsOf(t) {
		if own, ok := partition.Counterpart(t, child, id); ok {
			list = append(list, b.withCounterparts(child, own)...)
		}
	}
	return list
}

func allIndexes(tables []*schema.Table) (list []bound.Index) {
	for _, t := range tables {
		for i := range t.Indexes {
			list = append(list, bound.Index{Table: t.ID, ID: t.Indexes[i].ID})
		}
	}
	return list
}
