package move

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

// The protocol is tested in kv/cluster/sim, and with real nodes in e2e/cluster.

// Small tables of one group form a bundle if foreign keys or transactions tie them. Others do not.
func TestBundles(t *testing.T) {
	table := func(id schema.TableID, group schema.GroupID, bytes float64) weighedTable {
		x := weighedTable{Table: &schema.Table{ID: id}, together: true}
		for partition := range uint16(2) {
			unit := cluster.Unit{Group: group, Shards: []schema.ShardID{{Table: id, Partition: partition}}}
			x.units = append(x.units, bundle{Bundle: placement.Bundle{Group: group, Weight: placement.Weight{placement.Bytes: bytes}}, units: []cluster.Unit{unit}})
		}
		return x
	}
	tables := []weighedTable{table(1, 1, 1), table(2, 1, 1), table(3, 1, 1), table(4, 2, 1), table(5, 1, maxTogetherBytes), table(6, 1, maxSmallBytes)}
	tables[1].ForeignKeys = []schema.ForeignKey{{Table: 1}}
	var got [][]schema.TableID
	var ties []tie
	for _, pair := range []replica.TablePair{{2, 3}, {3, 4}, {3, 5}, {5, 6}} {
		ties = append(ties, tie{pair: pair})
	}
	for _, b := range bundlesOf(tables, ties, true) {
		var ids []schema.TableID
		for _, u := range b.units {
			ids = append(ids, u.Shards[0].Table)
		}
		got = append(got, ids)
	}
	require.Equal(t, [][]schema.TableID{{1, 1, 2, 2, 3, 3}, {4, 4}, {5}, {5}, {6, 6}}, got)
}

// Queues that share one table can be parted from it, at the price of their joint commits. The tables
// that all take part in the same transactions cannot.
func TestLooseTies(t *testing.T) {
	counts := map[replica.TablePair]int64{
		{1, 1}: 30, {2, 2}: 10, {3, 3}: 10, {4, 4}: 10, {1, 2}: 10, {1, 3}: 10, {1, 4}: 10,
		{5, 5}: 10, {6, 6}: 10, {7, 7}: 10, {8, 8}: 10, {5, 6}: 10, {5, 7}: 10, {5, 8}: 10,
	}
	var ties []tie
	for pair := range counts {
		if pair[0] != pair[1] {
			ties = append(ties, tie{pair: pair, isLoose: isLoose(pair, counts), rate: 2, group: 1})
		}
	}
	var tables []weighedTable
	for id := schema.TableID(1); id <= 8; id++ {
		unit := cluster.Unit{Group: 1, Shards: []schema.ShardID{{Table: id}}}
		tables = append(tables, weighedTable{&schema.Table{ID: id}, true, []bundle{{Bundle: placement.Bundle{Group: 1}, units: []cluster.Unit{unit}}}})
	}
	require.Len(t, bundlesOf(tables, ties, false), 2)
	var prices []float64
	for _, b := range bundlesOf(tables, ties, true) {
		prices = append(prices, b.JointWrites)
	}
	require.Equal(t, []float64{6, 2, 2, 2, 0}, prices)
}

// A rate of writes is the mean of the last two intervals under one leader.
func TestRateOfWrites(t *testing.T) {
	var series surveys
	for i, step := range []struct{ term, writes, rate int64 }{{1, 0, 0}, {1, 10, 10}, {1, 1010, 505}, {1, 1910, 950}, {2, 5000, 0}} {
		report := &groupReport{term: uint64(step.term), total: usage{writes: step.writes}}
		series = series.with(&survey{at: time.Unix(int64(i), 0), groups: map[schema.GroupID]*groupReport{1: report}})
		require.InDelta(t, step.rate, series.weigh(1, func(g *groupReport) usage { return g.total })[placement.Writes], 0)
	}
}

// FuzzMessages checks that no message makes a decoder panic.
func FuzzMessages(f *testing.F) {
	var w wire.Writer
	(&step{id: 1, shards: []schema.ShardID{{Table: 1}}, data: []byte("page")}).write(&w)
	f.Add(w.B)
	f.Fuzz(func(_ *testing.T, b []byte) {
		readStep(wire.NewReader(b))
		new(groupReport).read(wire.NewReader(b))
	})
}

// A queue moves as a whole until it outgrows a group, and then in halves. If every node stores it anyway,
// its size is no reason to move it.
func TestLargeQueueSpreadsLate(t *testing.T) {
	queue := func(bytes float64) []bundle {
		units := make([]bundle, 8)
		for i := range units {
			unit := cluster.Unit{Group: 1, Shards: []schema.ShardID{{Table: 1, Partition: uint16(i)}}}
			units[i] = bundle{Bundle: placement.Bundle{Group: 1, Weight: placement.Weight{placement.Bytes: bytes / 8}}, units: []cluster.Unit{unit}}
		}
		return units
	}
	sizes := func(units []bundle) (partitions []int) {
		for _, b := range bundlesOf([]weighedTable{{&schema.Table{ID: 1}, true, units}}, nil, false) {
			partitions = append(partitions, len(b.units))
		}
		return partitions
	}
	require.Equal(t, []int{8}, sizes(queue(maxTogetherBytes)))
	require.Equal(t, []int{4, 4}, sizes(queue(maxTogetherBytes+8)))
	everywhere := weighedTable{together: true, units: queue(10 * maxTogetherBytes)}
	everywhere.ignoreSizes(true, 0)
	require.Equal(t, []int{8}, sizes(everywhere.units))
}

// Of a sorted table, only the slices that have ended move for their size.
func TestUnfinishedSlicesMoveOnlyForLoad(t *testing.T) {
	whole, load := placement.Weight{placement.Bytes: 9, placement.Rows: 8, placement.Writes: 7}, placement.Weight{placement.Writes: 7}
	weights := func(orderBy ...int) (all []placement.Weight) {
		table := weighedTable{Table: &schema.Table{ID: 1, Width: 100, OrderBy: orderBy}}
		for _, start := range []int64{100, 200, 300} {
			unit := cluster.Unit{Shards: []schema.ShardID{{Table: 1, Start: start}}}
			table.units = append(table.units, bundle{Bundle: placement.Bundle{Weight: whole}, units: []cluster.Unit{unit}})
		}
		table.ignoreSizes(true, 250)
		for _, u := range table.units {
			all = append(all, u.Weight)
		}
		return all
	}
	require.Equal(t, []placement.Weight{whole, load, load}, weights(1, 0))
	require.Equal(t, []placement.Weight{whole, whole, whole}, weights())
}

// In a cluster with more nodes than replicas, a table moves for its size only once it is large.
func TestSmallTablesMoveOnlyForLoad(t *testing.T) {
	for bytes, want := range map[float64]float64{maxSmallBytes: 0, maxSmallBytes + 1: maxSmallBytes + 1} {
		table := weighedTable{together: true, units: []bundle{{Bundle: placement.Bundle{Weight: placement.Weight{placement.Bytes: bytes}}}}}
		table.ignoreSizes(false, 0)
		require.InDelta(t, want, table.units[0].Weight[placement.Bytes], 0)
	}
}

// A node's load is the range of its intervals, and a node that has not been measured counts as full.
func TestLoad(t *testing.T) {
	var series surveys
	for i, busy := range []time.Duration{time.Second, 1250 * time.Millisecond, 2 * time.Second} {
		series = append(series, &survey{at: time.Unix(int64(i), 0), cores: map[schema.NodeID]coreTimes{1: {used: busy}}})
	}
	load := func(l surveys, node schema.NodeID) []float64 {
		least, most := l.load(node)
		return []float64{least.Used, most.Used}
	}
	require.Equal(t, []float64{0.25, 0.75}, load(series, 1))
	require.Equal(t, []float64{1, 1}, load(series, 2))
	require.Equal(t, []float64{1, 1}, load(series[:1], 1))
}
