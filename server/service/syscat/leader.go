package syscat

import (
	"math"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// leaderNode is leader_node(table [, value of partition_by]). It returns the node that leads most of
// the shards, or NULL if there are none. Unlike fasti.shards it asks no group, so it may run often.
func (c *call) leaderNode() (vector.Datum, error) {
	t := policy.StorageOf(c.view, schema.ObjectID(c.oid(0)))
	if t == nil || t.Partitioning != nil {
		return vector.NullDatum, sqlerr.New(sqlerr.WrongObjectType, "relation with OID %d has no shards", c.oid(0))
	}
	if !c.maySeeShards(t) {
		return vector.NullDatum, sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied for table %s", t.Name)
	}
	view := c.cluster.View()
	shards := view.Shards(t.Storage(), math.MinInt64, math.MaxInt64, true)
	if len(c.args) > 1 && len(t.PartitionBy) > 0 && t.Partitions > 1 {
		partition, err := c.partitionOfArgument(t)
		if err != nil {
			return vector.NullDatum, err
		}
		shards = slices.DeleteFunc(shards, func(s schema.Shard) bool { return s.ID.Partition != partition })
	}
	var best schema.NodeID
	counts := map[schema.NodeID]int{}
	for _, s := range shards { // among equals, the node with the latest slice wins
		node := view.Leader(s.Group)
		if counts[node]++; counts[node] >= counts[best] {
			best = node
		}
	}
	if best == 0 {
		return vector.NullDatum, nil
	}
	return number(best), nil
}

// partitionOfArgument returns the partition of the rows whose partition column equals the second argument.
func (c *call) partitionOfArgument(t *schema.Table) (uint16, error) {
	if len(t.PartitionBy) > 1 {
		return 0, sqlerr.NotSupported("%s with a value for a table that is partitioned by several columns", c.sig.Name)
	}
	written := c.text(1)
	if !c.textual(1) {
		written = strconv.FormatInt(c.number(1), 10)
	}
	columnType := t.Columns[t.PartitionBy[0]].Type
	d, err := value.Parse(columnType, written, value.Default())
	if err != nil {
		return 0, err
	}
	places := layout.Of(t)
	return places.PartitionOf(keys.AppendNullable(nil, columnType, d)), nil
}
