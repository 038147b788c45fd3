package read

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/storage/txnid"
	"github.com/dejaq/fasti/meta/schema"
)

func TestShardTimes(t *testing.T) {
	tbl := &schema.Table{ID: 1, Width: 10}
	shard := func(start int64) schema.ShardID { return schema.ShardID{Table: tbl.Storage(), Start: start} }
	lo, hi, ok := ShardTimes(tbl, shard(10), shard(30))
	require.Equal(t, []any{int64(10), int64(40), true}, []any{lo, hi, ok})
	_, _, ok = ShardTimes(tbl, shard(-10), shard(10))
	require.False(t, ok, "rows without a time are stored between these shards")
	_, _, ok = ShardTimes(tbl, shard(math.MinInt64), shard(-10))
	require.False(t, ok, "-infinity is no bound")
}

// The bytes of a Point are part of the protocol between releases.
func TestPointEncoding(t *testing.T) {
	p := Point{Txn: txnid.ID{9}, At: 1, Present: 2, Rev: 3, Storage: 4, Index: 5, Locked: true}
	var w wire.Writer
	p.Write(&w)
	require.Equal(t, slices.Concat(p.Txn[:], []byte{1, 2, 6, 4, 5, 1, 0}), w.B)
	r := wire.NewReader(w.B)
	require.Equal(t, p, DecodePoint(r))
	require.NoError(t, r.Done())
}

func TestBatchMorsel(t *testing.T) {
	var m BatchMorsel
	m.Reset(&vector.Batch{Len: 3, Seq: 7, Cols: []*vector.Vector{{Kind: vector.Int64, Len: 3, I64: []int64{10, 11, 12}}}})
	require.Equal(t, 3, m.Rows())
	require.EqualValues(t, 7, m.Seq())
	var v vector.Vector
	require.NoError(t, m.Decode(0, 1, 3, &v))
	require.Equal(t, []int64{11, 12}, v.I64[:v.Len])
	require.NoError(t, m.DecodeSel(0, []uint16{0, 2}, &v))
	require.Equal(t, []int64{10, 12}, v.I64[:v.Len])
}

// relievedHost says whether its node has handed its damaged groups over.
type relievedHost bool

func (h relievedHost) AwaitRelief(error) bool { return bool(h) }

// Corruption names the shards, unless the statement can run again elsewhere. Other errors stay as they are.
func TestExplain(t *testing.T) {
	o := Origin{Host: relievedHost(false), Table: &schema.Table{Time: -1}, First: schema.ShardID{Partition: 3}}
	var damaged *DamagedError
	require.ErrorAs(t, o.Explain(segment.ErrCorrupt), &damaged)
	require.Equal(t, o.First, damaged.First)
	require.Same(t, ErrTooManyChanges, o.Explain(ErrTooManyChanges))
	o.Host = relievedHost(true)
	require.ErrorIs(t, o.Explain(segment.ErrCorrupt), store.ErrReplaced)
}
