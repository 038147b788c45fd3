package move

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

// The protocol is tested in kv/sim, and with real nodes in e2e/cluster.

// Small tables of one group form a bundle if foreign keys or transactions tie them. Others do not.
func TestBundles(t *testing.T) {
	table := func(id schema.TableID, group schema.GroupID, bytes float64) weighedTable {
		x := weighedTable{Table: &schema.Table{ID: id}, together: true}
		for partition := range uint16(2) {
			unit := cluster.Unit{Group: group, Shards: []schema.ShardID{{Table: id, Partition: partition}}}
			x.units = append(x.units, bundle{placement.Bundle{Group: group, Weight: placement.Weight{placement.Bytes: bytes}}, []cluster.Unit{unit}})
		}
		return x
	}
	tables := []weighedTable{table(1, 1, 1), table(2, 1, 1), table(3, 1, 1), table(4, 2, 1), table(5, 1, maxSmallBytes), table(6, 1, 1)}
	tables[1].ForeignKeys = []schema.ForeignKey{{Table: 1}}
	var got [][]schema.TableID
	for _, b := range bundlesOf(tables, slices.Values([]replica.TablePair{{2, 3}, {3, 4}, {3, 5}, {5, 6}})) {
		var ids []schema.TableID
		for _, u := range b.units {
			ids = append(ids, u.Shards[0].Table)
		}
		got = append(got, ids)
	}
	require.Equal(t, [][]schema.TableID{{1, 1, 2, 2, 3, 3}, {4, 4}, {5}, {5}, {6, 6}}, got)
}

// A rate of writes counts only once it has lasted for two intervals under one leader.
func TestSustainedWrites(t *testing.T) {
	var series surveys
	for i, step := range []struct{ term, writes, rate int64 }{{1, 0, 0}, {1, 10, 10}, {1, 1010, 10}, {1, 1910, 900}, {2, 5000, 0}} {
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
