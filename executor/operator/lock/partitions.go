package lock

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// partitionStore locks the rows of a partitioned table in the partitions that their locators name.
type partitionStore struct {
	store     Store
	byStorage map[schema.TableID]*schema.Table
}

// withPartitions returns a Store that also takes the partitioned tables of n.
func withPartitions(store Store, n *physical.Lock) Store {
	if !slices.ContainsFunc(n.Rows, func(r physical.RowLock) bool { return r.Table.Partitioning != nil }) {
		return store
	}
	p := partitionStore{store, map[schema.TableID]*schema.Table{}}
	p.addScans(n)
	return p
}

func (p partitionStore) addScans(n physical.Node) {
	if s, ok := n.(*physical.Scan); ok {
		p.byStorage[s.Table.Storage()] = s.Table
	}
	for _, in := range n.Inputs() {
		p.addScans(in)
	}
}

// Lock implements Store. It keeps the order of the rows, on which programs rely to avoid deadlocks.
func (p partitionStore) Lock(ctx context.Context, t *schema.Table, locators *vector.Vector, rows vector.Rows, s replica.Strength, wait replica.Wait, held []uint16) ([]uint16, error) {
	if t.Partitioning == nil {
		return p.store.Lock(ctx, t, locators, rows, s, wait, held)
	}
	for left := rows.Selection(); len(left) > 0; {
		if locators.IsNull(int(left[0])) { // an outer join has found no row
			held, left = append(held, left[0]), left[1:]
			continue
		}
		storage, n := StorageOf(locators, left[0]), 1
		for n < len(left) && StorageOf(locators, left[n]) == storage {
			n++
		}
		if p.byStorage[storage] == nil {
			return nil, sqlerr.New(sqlerr.InternalError, "a row of \"%s\" is in none of its partitions", t.Name)
		}
		locked, err := p.store.Lock(ctx, p.byStorage[storage], locators, vector.Rows{N: rows.N, Sel: left[:n]}, s, wait, make([]uint16, 0, n))
		if err != nil {
			return nil, err
		}
		held, left = append(held, locked...), left[n:]
	}
	return held, nil
}

// LockFirst implements chooser. It chooses among the first rows that are in one partition.
func (p partitionStore) LockFirst(ctx context.Context, t *schema.Table, locators *vector.Vector, rows []uint16, s replica.Strength, limit int, held []uint16) (_ []uint16, tried int, err error) {
	storage, n := StorageOf(locators, rows[0]), 1
	for n < len(rows) && StorageOf(locators, rows[n]) == storage {
		n++
	}
	if c, ok := p.store.(chooser); ok && n > limit && p.byStorage[storage] != nil {
		return c.LockFirst(ctx, p.byStorage[storage], locators, rows[:n], s, limit, held)
	}
	rows = rows[:min(limit, len(rows))]
	held, err = p.Lock(ctx, t, locators, vector.Rows{N: locators.Len, Sel: rows}, s, replica.SkipLocked, held)
	return held, len(rows), err
}

// StorageOf returns the storage ID of the table that has the row of a locator, or 0 if it names no row.
func StorageOf(locators *vector.Vector, row uint16) schema.TableID {
	if locators.IsNull(int(row)) {
		return 0
	}
	_, shard, _, err := mvcc.SplitLocator(locators.Bytes(int(row)))
	if err != nil {
		return 0
	}
	return shard.Table
}
