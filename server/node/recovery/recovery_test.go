package recovery

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

func TestAdvanceCounter(t *testing.T) {
	up := &schema.Sequence{Increment: 1, Min: 1, Max: math.MaxInt64}
	for name, c := range map[string]struct {
		sequence *schema.Sequence
		last     int64
		stored   []int64
		want     int64
	}{
		"gap":                {up, 32, nil, 100_032},
		"rows are ahead":     {up, 32, []int64{7, 5_000_000}, 5_100_000},
		"small type":         {&schema.Sequence{Increment: 1, Min: 1, Max: math.MaxInt16}, 67, nil, 394},
		"keeps its stride":   {&schema.Sequence{Increment: 10, Min: 1, Max: 1000}, 3, []int64{905}, 903},
		"descending":         {&schema.Sequence{Increment: -2, Min: math.MinInt64, Max: math.MaxInt64}, math.MaxInt64, []int64{-1}, -200_001},
		"at its end":         {up, math.MaxInt64, []int64{math.MaxInt64}, math.MaxInt64},
		"rows reach its end": {up, 1, []int64{math.MaxInt64}, math.MaxInt64},
	} {
		got := advanceCounter(c.sequence, catalog.Counter{Last: c.last, Used: true}, c.stored)
		require.Equal(t, catalog.Counter{Last: c.want, Used: true}, got, name)
	}
}

func TestMergeRanges(t *testing.T) {
	shard := func(start int64, c condition) timeRange {
		return timeRange{start: start, end: start + 1, best: c, worst: c}
	}
	require.Equal(t, []timeRange{
		{start: 0, end: 6, best: lost, worst: lost},
		{start: 6, end: 7, best: complete, worst: lost},
		{start: 7, end: 8, best: doubtful, worst: doubtful},
		{start: 9, end: 10, best: doubtful, worst: doubtful},
		{noTime: true, best: lost, worst: lost},
	}, mergeRanges([]timeRange{
		{noTime: true, best: lost, worst: lost},
		shard(9, doubtful), shard(8, complete), shard(7, doubtful), shard(6, lost), shard(6, complete), shard(5, lost), shard(0, lost),
	}))
}

func TestSettleTransactions(t *testing.T) {
	id := func(n uint64) replica.TxnID { return replica.NewTxnID(1, 1, n) }
	committed, undecided, anchorLost, withDDL := id(1), id(2), id(3), id(4)
	decision := withDDL.String() + " 3 50"
	p := &plan{
		metadata: &survivor{metadata: &etcd.Salvage{KVs: []etcd.KV{{Key: live.DecisionKey(decision), Value: []byte(decision)}}}},
		outcomes: map[replica.TxnID]replica.Outcome{},
		groups: map[schema.GroupID]*group{
			1: {state: replica.SalvagedState{Decided: map[replica.TxnID]replica.Outcome{committed: {Committed: true, TS: 70}}}},
			2: {state: replica.SalvagedState{Prepared: map[replica.TxnID]schema.GroupID{committed: 1, undecided: 1, anchorLost: 3, withDDL: 3}}},
			3: {condition: lost},
		},
	}
	require.NoError(t, p.settleTransactions(t.Context()))
	require.Equal(t, map[replica.TxnID]replica.Outcome{committed: {Committed: true, TS: 70}, withDDL: {Committed: true, TS: 71}}, p.outcomes)
	require.Equal(t, 1, p.inDoubt)
	require.EqualValues(t, 71, p.lastTimestamp)
}
