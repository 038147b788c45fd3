package summary

import (
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/meta/types"
)

func resultOf(t require.TestingT, s State) []byte {
	b, err := s.AppendResult(nil)
	require.NoError(t, err)
	return b
}

// golden has a stored summary of each analytic type. Every later release must read these bytes.
var golden = map[types.ID]string{
	types.Candlestick: "0107" + "0100000000000000" + "0100000000000000" + "0100000000000000000000000000f03f" + "02000000000000000000000000000040" +
		"0100000000000000000000000000f03f" + "02000000000000000000000000000040" + "0000000000000040" + "0000000000001040",
	types.StateAgg:     "0108" + "0900000000000000" + "0200000000000000" + "0100000000000000010000000000000061" + "0500000000000000010000000000000062",
	types.HeartbeatAgg: "010a" + "0000000000000000" + "0a00000000000000" + "0100000000000000" + "0100000000000000" + "0c00000000000000",
	types.HyperLogLog:  "010b" + "0400000000000000" + "0100000000000000" + "01000080" + "0000000000000000",
	types.Timevector:   "010c" + "0000000000000000" + "0100000000000000" + "0100000000000000000000000000f03f",
}

// Each summary has its golden bytes, and neither a part of them nor another version is valid.
func TestGoldenAnalytics(t *testing.T) {
	one, two := Point{1, 1}, Point{2, 2}
	candle := Candle{Open: one, High: two, Low: one, Close: two, Ticks: 1}
	candle.Trade(2, 2)
	var states Observations
	states.Add(TextStates, 9, []byte("b"))
	states.Add(TextStates, 1, []byte("a"))
	states.Add(TextStates, 5, []byte("b"))
	var beats Heartbeats
	beats.Add(Period{0, 10}, Period{6, 12})
	beats.Add(Period{0, 10}, Period{1, 7})
	var distinct Distinct
	require.NoError(t, distinct.Add(16, 1<<63|1<<37))
	for id, s := range map[types.ID]State{
		types.Candlestick: &candle, types.StateAgg: &states, types.HeartbeatAgg: &beats, types.HyperLogLog: &distinct,
		types.Timevector: &Points{All: []Point{one}, Resolution: 3},
	} {
		b := resultOf(t, s)
		require.Equal(t, golden[id], hex.EncodeToString(b))
		for _, other := range types.Summaries() {
			require.Equal(t, other.ID == id, Valid(other.ID, b))
		}
		for n := range b {
			require.False(t, Valid(id, b[:n]))
		}
		require.False(t, Valid(id, append([]byte{version + 1}, b[1:]...)))
	}
}

// A summary that is valid can be merged and read.
func FuzzDecodeAnalytics(f *testing.F) {
	for _, text := range golden {
		b, err := hex.DecodeString(text)
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for id, s := range map[types.ID]State{types.Candlestick: new(Candle), types.HeartbeatAgg: new(Heartbeats), types.HyperLogLog: new(Distinct), types.Timevector: new(Points)} {
			if Valid(id, b) {
				require.NoError(t, s.MergeState(b))
				resultOf(t, s)
			}
		}
		if d, err := DecodeDistinct(b); err == nil {
			require.GreaterOrEqual(t, d.Count(), int64(0))
		}
		if o := new(Observations); Valid(types.StateAgg, b) {
			require.NoError(t, o.AddSummary(b))
			require.True(t, Valid(types.StateAgg, resultOf(t, o)))
		}
	})
}

// The estimate is within four standard errors at every size, and a merge of parts has the bytes of the whole.
func TestDistinctCounts(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{1, 10, 1000, 1100, 5000, 20_000, 300_000} {
		var whole, merged Distinct
		var parts [3]Distinct
		for i := range n {
			hash := r.Uint64()
			for _, d := range []*Distinct{&whole, &parts[0], &parts[min(1+i/20, 2)]} {
				require.NoError(t, d.Add(4096, hash))
			}
		}
		for i := range slices.Backward(parts[:]) {
			require.NoError(t, merged.MergeState(parts[i].AppendState(nil)))
		}
		require.Equal(t, resultOf(t, &whole), resultOf(t, &merged))
		require.InEpsilon(t, n, whole.Count(), 4*whole.StandardError())
	}
}

// Forgetting repeated states does not change a timeline, in either direction and with ties.
func TestOrderedStates(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var all, ordered Observations
		time, step := int64(0), rapid.SampledFrom([]int64{1, -1}).Draw(t, "step")
		for _, n := range rapid.SliceOfN(rapid.IntRange(0, 24), 20, 60).Draw(t, "rows") {
			time += step * int64(min(n%5, 1))
			state := []byte{"aaabc"[n/5]}
			all.Add(TextStates, time, state)
			ordered.AddInOrder(TextStates, time, state)
		}
		require.Equal(t, resultOf(t, &all), resultOf(t, &ordered))
	})
}
