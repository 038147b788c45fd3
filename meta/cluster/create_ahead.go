package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// CreateShardsAhead tries to create the same shards for several regular tables in one transaction of
// the metadata store. The field Table of the wanted IDs is ignored. The descriptors are those of the
// catalog at the revision catalogRev.
//
// It tries only once. It creates nothing, and returns no error, if one of the descriptors has changed or
// if several nodes lead groups. The view at the returned revision shows which shards exist.
func (c *Cluster) CreateShardsAhead(ctx context.Context, tables []*schema.Table, want []schema.ShardID, catalogRev int64) (rev int64, err error) {
	want = slices.Compact(slices.SortedFunc(slices.Values(want), schema.ShardID.Compare))
	hasTried := false
	rev, err = c.update(ctx, func(_ context.Context, v *View) ([]etcd.Txn, error) {
		if hasTried || v.Spread() {
			return nil, nil
		}
		hasTried = true
		var all etcd.Txn
		for _, t := range tables {
			txn, err := c.planAhead(v, t, want)
			if err != nil {
				return nil, err
			}
			if len(txn.Then) > 0 {
				// The caller's descriptor is still the stored one, which upholds I2 without a read.
				key := catalog.Key(t.ID)
				all.If = append(append(all.If, txn.If...), etcd.Cond{Key: key, ModRev: etcd.Exists}, etcd.Cond{Key: key, ModRev: catalogRev, AtMost: true})
				all.Then = append(all.Then, txn.Then...)
			}
		}
		if len(all.Then) == 0 {
			return nil, nil
		}
		return []etcd.Txn{guardCreation(all, v)}, nil
	})
	if err != nil {
		return 0, fmt.Errorf("cluster: create shards of %d tables: %w", len(tables), err)
	}
	return rev, nil
}

// planAhead returns the part of CreateShardsAhead's transaction that creates the shards of one table.
func (c *Cluster) planAhead(v *View, t *schema.Table, want []schema.ShardID) (etcd.Txn, error) {
	if !unpartitioned(t) {
		return etcd.Txn{}, fmt.Errorf("table %d: %w: the table does not stay in one group", t.ID, ErrInvalidShard)
	}
	if v.IsRemovingShards(t.Storage()) {
		return etcd.Txn{}, nil
	}
	own := slices.Clone(want)
	for i := range own {
		own[i].Table = t.Storage()
		if err := checkShard(t, own[i]); err != nil {
			return etcd.Txn{}, err
		}
	}
	txn, _, err := planRuns(v, t, own, 0, c.opts.Now())
	return txn, err
}
