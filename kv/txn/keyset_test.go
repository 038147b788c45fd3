package txn

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// A loop that rolls back to a savepoint in each round must not go over the earlier rounds' writes.
// The test counts how often the key sets are rebuilt and the open piece is copied.
func TestRollbackKeepsEarlierWork(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.StageBytes = 4 << 20 })
	tbl := e.table(func(s *schema.Table) { s.Key, s.Indexes = []int{1, 0}, testIndexes()[2:3] })
	tx := e.begin(ReadCommitted)
	insert := func(id int64) {
		e.must(tx.Statement(bg))
		e.must(tx.Insert(bg, tbl, batchOf([]row{{0, id, "a", id}})))
	}
	sets, pieces := map[*keySet]bool{}, map[*piece]bool{}
	for id := range int64(50) {
		insert(id) // the previous round has rolled this key back
		mark := tx.Savepoint()
		insert(id + 1)
		e.must(tx.RollbackTo(mark))
		w := tx.tables[tbl.Storage()]
		sets[w.keys], sets[w.entries.own], pieces[tx.lists[0].pieces[0]] = true, true, true
	}
	require.Len(t, sets, 2)
	require.Len(t, pieces, 1)
	e.must(tx.Commit(bg))
}

// After a rollback, a key set equals a map that was copied at the savepoint, or it reports that it
// has to be rebuilt.
func TestKeySetRollBack(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	s, model := newKeySet(), map[byte]keyState{}
	change := func(n int) {
		for range n {
			key, live := byte(rng.IntN(256)), rng.IntN(2) == 0
			require.Equal(t, model[key], s.set([]byte{key}, live))
			if model[key] = keyRemoved; live {
				model[key] = keyLive
			}
		}
	}
	for level := uint32(1); level < 100; level++ {
		change(1)
		saved := maps.Clone(model)
		s.atLevel(level)
		change(rng.IntN(200))
		require.True(t, s.rollBack(level))
		model = saved
		require.Equal(t, len(model), s.n)
	}
	s.atLevel(100)
	change(maxKeyChanges + 1)
	require.False(t, s.rollBack(100))
}
