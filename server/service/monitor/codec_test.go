package monitor

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
)

func requireRoundTrip(t *testing.T, q Query, u Usage) {
	var w wire.Writer
	q.write(&w)
	u.write(&w)
	r := wire.NewReader(w.B)
	require.Equal(t, q, readQuery(r))
	require.Equal(t, u, readUsage(r))
	require.NoError(t, r.Done())
}

func TestRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for n := range 50 {
		u := newUsage()
		for range n {
			id := schema.ShardID{Table: schema.TableID(random.Uint32()), Start: -random.Int64(), Sequence: uint16(n)}
			u.Tables[id.Table] = Totals{random.Int64(), random.Int64(), random.Int64()}
			u.Shards[id] = Shard{schema.ShardFull, random.Int64(), random.Int64()}
		}
		requireRoundTrip(t, Query{Storage: schema.TableID(n), After: schema.Timestamp(random.Uint64()), Shards: n%2 == 0, Disk: n%3 == 0}, u)
	}
}

func FuzzUsage(f *testing.F) {
	f.Add([]byte{5, 9, 1, 0, 1, 5, 2, 4, 6, 1, 5, 0, 0, 0, 1, 2, 4})
	f.Fuzz(func(t *testing.T, message []byte) {
		r := wire.NewReader(message)
		if q, u := readQuery(r), readUsage(r); r.Done() == nil {
			requireRoundTrip(t, q, u)
		}
	})
}

func FuzzShares(f *testing.F) {
	f.Add([]byte{2, 0, 8, 5, 6})
	f.Fuzz(func(t *testing.T, message []byte) {
		r := wire.NewReader(message)
		if s := readShares(r); r.Done() == nil {
			var w wire.Writer
			s.write(&w)
			require.Equal(t, s, readShares(wire.NewReader(w.B)))
		}
	})
}
