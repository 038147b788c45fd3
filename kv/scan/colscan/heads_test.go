package colscan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/readtest"
)

// A changed shard is read as its segment plus its head, with or without a primary key, and neither from
// its parts nor from its versions.
func TestSegmentPlusHead(t *testing.T) {
	for _, s := range []*readtest.Shard{readtest.New(t), readtest.NewKeyed(t)} {
		f := newFixture(t, s, asLargeShard).withHeads(8)
		f.Insert(200)
		f.Release()
		require.Equal(t, origins{segment: 40}, f.check(f.Now(), 0, 3))
		f.change(2)
		f.Insert(10)
		require.Equal(t, origins{segment: 39, recent: 3}, f.check(f.Now(), 0, 3))
		f.change(7)
		require.Equal(t, origins{segment: 38, recent: 4}, f.check(f.Now(), 0, 3))
		require.Equal(t, origins{segment: 39, recent: 3}, f.check(f.Now()-1, 0, 3), "a write invalidates nothing")
		f.Insert(100)
		require.Equal(t, origins{segment: 38, run: 24}, f.check(f.Now(), 0, 3))
		require.Zero(t, f.check(f.Now()-1, 0, 3).run, "a run has no history")
		f.Delete(f.Rows(f.Now())[2])
		require.Equal(t, origins{segment: 38, run: 23}, f.check(f.Now(), 0, 3))
	}
}

// While a scan takes a series in pieces, others add earlier and later rows to its list, and freeze its layer.
func TestPiecesBesideWrites(t *testing.T) {
	for _, freezeRows := range []int{80, 1000} {
		f := newFixture(t, readtest.New(t), asLargeShard).withHeads(freezeRows)
		f.Jitter = 0x155
		f.Insert(250)
		f.check(f.Now(), 0, 3)
		f.Insert(300) // too many to be indexed at once
		morsels := 0
		f.run(query{at: f.Now(), hosts: []int64{3}, isDesc: true, between: func() {
			morsels++
			f.Insert(100)
			for range 20 {
				f.check(f.Now(), 0, 3)
			}
		}})
		require.Greater(t, morsels, 2)
	}
}

// A scan of all series loads no head, but one that exists spares it the parts that are too early.
func TestHeadSkipsEarlierParts(t *testing.T) {
	f := newFixture(t, readtest.New(t), asLargeShard).withHeads(1000)
	for range 3 {
		f.Insert(1024)
	}
	firstKey := func() []byte {
		source := f.open(&query{at: f.Now(), since: readtest.Start + 3000})
		defer func() { require.NoError(t, source.Close()) }()
		return source.pending[0].from
	}
	whole := firstKey()
	require.Nil(t, f.Tail)
	f.check(f.Now(), 0, 3)
	require.Less(t, string(whole), string(f.locatorOf(f.Rows(f.Now())[0])))
	require.Greater(t, string(firstKey()), string(f.locatorOf(f.Rows(f.Now())[2047])))
	f.check(f.Now(), readtest.Start+3000)
}

// A caller decodes later rows into the memory of a vector that it was given. If that is a builder's, the builder
// must not serve another scan, even though it has become small enough to be kept when its NULLs went away.
func TestLentBuilderIsNotKept(t *testing.T) {
	const rows = keptJoinedBytes / 8
	f := newFixture(t, readtest.New(t), asLargeShard)
	f.Insert(10)
	source := f.open(&query{at: f.Now()})
	s, out := &source.slots[0], new(vector.Vector)
	s.joined = nil // that of an earlier scan may have room to spare
	for _, nulls := range [][]uint64{make([]uint64, rows/64), nil} {
		source.resetJoined(0)
		values := &vector.Vector{Kind: vector.Int64, Len: rows, I64: make([]int64, rows), Nulls: nulls}
		require.NoError(t, s.joined.Append(&vector.Batch{Len: rows, Cols: []*vector.Vector{values}}))
		require.Equal(t, nulls != nil, s.joined.Bytes() > keptJoinedBytes)
		s.giveJoined(s.joined.Columns()[0], 0, rows, out)
	}
	require.NoError(t, source.Close())
	if s.joined != nil {
		require.NotSame(t, &s.joined.Columns()[0].I64[0], &out.I64[0])
	}
}
