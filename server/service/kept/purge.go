package kept

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/monitor"
)

const (
	// PurgeEvery is how often each node should call Purge.
	PurgeEvery = 2 * time.Second
	// purgeBatch is the number of tables from which a change of the catalog takes no further family.
	purgeBatch = 256
)

// family is a kept table, followed by the partitions that were dropped with it.
type family struct {
	tables []*schema.Table
	bytes  int64
}

// familiesOf groups kept tables, oldest first.
func familiesOf(tables []*schema.Table, size func(storage schema.TableID) int64) (families []family) {
	byID, roots := map[schema.TableID]*schema.Table{}, map[schema.TableID]family{}
	for _, t := range tables {
		byID[t.ID] = t
	}
	for _, t := range tables {
		root := t
		for depth := 0; byID[root.Kept.Parent] != nil && depth < catalog.MaxPartitionDepth; depth++ {
			root = byID[root.Kept.Parent]
		}
		f := roots[root.ID]
		if f.tables == nil {
			f.tables = []*schema.Table{root}
		}
		if f.bytes += size(t.Storage()); t != root {
			f.tables = append(f.tables, t)
		}
		roots[root.ID] = f
	}
	for _, id := range slices.Sorted(maps.Keys(roots)) { // IDs grow with time
		families = append(families, roots[id])
	}
	return families
}

// limits say which kept tables have to go. The zero value drops none.
type limits struct {
	// expiredAt is the present time in µs since the Unix epoch.
	expiredAt int64
	// shortage is the number of bytes to free.
	shortage int64
	// excess and excessPartitions are the numbers of families and of partitions to drop.
	excess, excessPartitions int
}

// count sets the excesses for the kept tables of a cluster.
func (l *limits) count(tables []*schema.Table) {
	l.excess, l.excessPartitions = -MaxTables, -MaxPartitions
	for _, t := range tables {
		if t.Kept.Parent == 0 {
			l.excess++
		} else {
			l.excessPartitions++
		}
	}
}

// choose returns those of the families, which come oldest first, that have to go.
func (l limits) choose(families []family) (doomed []family) {
	rest := slices.Clone(families)
	doom := func(mustGo func(family) bool) {
		rest = slices.DeleteFunc(rest, func(f family) bool {
			if !mustGo(f) {
				return false
			}
			doomed = append(doomed, f)
			l.shortage, l.excess, l.excessPartitions = l.shortage-max(1, f.bytes), l.excess-1, l.excessPartitions-len(f.tables[1:])
			return true
		})
	}
	doom(func(f family) bool { return f.tables[0].Kept.Until <= l.expiredAt || l.shortage > 0 })
	slices.SortStableFunc(rest, func(a, b family) int { return cmp.Compare(a.bytes, b.bytes) })
	doom(func(f family) bool { return l.excessPartitions > 0 && len(f.tables) > 1 })
	doom(func(family) bool { return l.excess > 0 })
	return doomed
}

// Purge drops the kept tables that have to go. Every node looks after its own disk (U4). Only the manager
// drops the tables that have expired or are too many (U5). A table that is in use waits for the next call.
func (s *Service) Purge(ctx context.Context, isManager bool) error {
	l := limits{shortage: s.Shortage()}
	if !isManager && l.shortage <= 0 {
		return nil
	}
	tables := s.Catalog.View().KeptTables()
	if len(tables) == 0 {
		return nil
	}
	if isManager {
		if now, err := s.ConfirmedClock(); err == nil { // package clock reports a time that is uncertain
			l.expiredAt = now.UnixMicro()
		}
		l.count(tables)
	}
	var usage monitor.Usage
	if l.shortage > 0 || l.excess > 0 || l.excessPartitions > 0 {
		var err error
		if usage, err = s.Monitor.Usage(ctx, monitor.Query{Disk: l.shortage > 0, Partial: true}); err != nil || len(usage.Missing) > 0 {
			// Without sizes, a large table could pass for a small one, and all of them would seem to free
			// too little. So only the oldest goes, and the next call looks at the disk again.
			l.excess, l.excessPartitions, l.shortage = 0, 0, min(l.shortage, 1)
		}
	}
	doomed := l.choose(familiesOf(tables, func(storage schema.TableID) int64 { return usage.Tables[storage].Size() }))
	for len(doomed) > 0 {
		n := 0
		for count := 0; n < len(doomed) && count < purgeBatch; n++ {
			count += len(doomed[n].tables)
		}
		if err := s.drop(ctx, doomed[:n]); err != nil {
			return err
		}
		doomed = doomed[n:]
	}
	return nil
}

// drop drops families with one change of the catalog, and removes their rows.
func (s *Service) drop(ctx context.Context, families []family) error {
	tx := s.DB.Begin(txn.ReadCommitted)
	defer func() { _ = tx.Rollback(context.WithoutCancel(ctx)) }() // it only repeats an error
	// An open transaction that has brought a table back holds its lock.
	families = slices.DeleteFunc(slices.Clone(families), func(f family) bool {
		return slices.ContainsFunc(f.tables, func(t *schema.Table) bool { return tx.LockKeptTable(ctx, t.Storage(), false) != nil })
	})
	if err := tx.Statement(ctx); err != nil {
		return err
	}
	change := s.Catalog.Begin()
	drops := &schema.Change{At: schema.ByVersions}
	for _, f := range families {
		for _, t := range f.tables {
			if now := change.View().TableByID(t.ID); now != nil && now.Kept != nil {
				drops.Drop = append(drops.Drop, schema.ObjectID(t.ID))
			}
		}
	}
	if drops.Empty() {
		return nil
	}
	if _, err := change.Apply(ctx, drops); err != nil {
		return err
	}
	var gone []schema.TableID
	err := tx.CommitWith(ctx, func(ctx context.Context, with txn.With) (err error) {
		gone, err = change.Commit(ctx, catalog.Rows(with))
		s.DB.Shards.Retire(gone...)
		return err
	})
	if err != nil {
		return err
	}
	for _, storage := range gone {
		err = errors.Join(err, s.DB.Shards.DropTable(ctx, storage))
	}
	return err
}
