package txn

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// Over a full shard whose rows a segment alone has come stubs of rows that lie elsewhere. It stays as it
// is, its neighbours are released, and the sealer comes to rest whatever else is written.
func TestReleasedShardFull(t *testing.T) { simulate(t, testReleasedShardFull) }

func testReleasedShardFull(t *testing.T) {
	e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet = -1 })
	tbl, other := e.table(func(s *schema.Table) { s.Key, s.Origin, s.MaxRows = []int{1, 0}, 500_000, 20 }), e.table(nil)
	var all []row
	add := func(ids ...int64) {
		var rows []row
		for _, id := range ids {
			for ts := range int64(10) {
				rows = append(rows, row{ts, id, "a", id})
			}
		}
		e.insert(tbl, rows...)
		all = append(all, rows...)
	}
	rest := func() {
		t.Helper()
		g := e.host.Group(e.cluster.View().AllShards(tbl.ID)[0].Group)
		require.Eventually(t, func() bool {
			require.NoError(t, e.db.Leaders.Sealer.Pass(bg, g, 0, 0))
			return e.db.Leaders.Sealer.Status().Settled[g.ID()] == g.Info().Applied
		}, 10*time.Second, time.Millisecond)
		for _, sh := range g.Shards(tbl.ID) {
			sealed, err := mvcc.HasSealed(e.data.Reader(), g.ID(), sh.ID)
			require.NoError(t, err)
			require.True(t, sealed, "%v", sh.ID)
		}
		require.ElementsMatch(t, all, e.all(tbl))
		require.Empty(t, e.check(tbl))
	}
	add(1, 3)
	rest()
	add(2, 4, 5)
	rest()
	e.insert(other, row{1, 1, "a", 1})
	rest()
}
