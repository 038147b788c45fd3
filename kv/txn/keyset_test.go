package txn

import (
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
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
	sets, chunks := map[*keySet]bool{}, map[*mvcc.WriteSet]bool{}
	for id := range int64(50) {
		insert(id) // the previous round has rolled this key back
		mark := tx.Savepoint()
		insert(id + 1)
		e.must(tx.RollbackTo(mark))
		w := tx.tables[tbl.Storage()]
		open, err := tx.buffered.Buffers[0].Room(0)
		e.must(err)
		sets[w.keys], sets[w.entries.own], chunks[open] = true, true, true
	}
	require.Len(t, sets, 2)
	require.Len(t, chunks, 1)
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

// A long Delete stops recording its keys. Later inserts must still find the deleted keys free, and
// their own keys taken.
func TestInsertAfterLongDelete(t *testing.T) {
	e := newEnv(t, func(*Options) {})
	tbl := e.table(func(s *schema.Table) { s.Time, s.Key = -1, []int{1} })
	rows := make([]row, 4*vector.MaxRows)
	for i := range rows {
		rows[i].id = int64(i)
	}
	for part := range slices.Chunk(rows, vector.MaxRows) {
		e.insert(tbl, part...)
	}
	tx := e.begin(ReadCommitted)
	defer func() { e.must(tx.Rollback(bg)) }()
	scan, err := tx.Scan(bg, read.Spec{Table: tbl, Columns: []int{read.Locator}, Lo: math.MinInt64, Hi: math.MaxInt64})
	e.must(err)
	reader, err := scan.Open()
	e.must(err)
	for {
		m, err := reader.Next()
		if e.must(err); m == nil {
			break
		}
		var locators vector.Vector
		e.must(m.Decode(0, 0, m.Rows(), &locators))
		e.must(tx.Delete(bg, tbl, &locators, vector.Rows{N: m.Rows()}, nil))
	}
	e.must(errors.Join(reader.Close(), scan.Close(), tx.Statement(bg)))
	require.Less(t, tx.tables[tbl.Storage()].keys.n, len(rows))
	for part := range slices.Chunk(rows, vector.MaxRows) {
		e.must(tx.Insert(bg, tbl, batchOf(part)))
	}
	require.ErrorIs(t, tx.Insert(bg, tbl, batchOf(rows[:1])), ErrDuplicateKey)
}
