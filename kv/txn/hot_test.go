package txn

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// hotTable is a sorted table with one wide slice.
func hotTable(t *schema.Table) { t.OrderBy, t.Width = []int{2, 0}, 1e9 }

// packHot lets the sealer work on the shards that are being written, as if none of them were idle.
func (e *env) packHot() (err error) {
	for _, g := range e.db.Leaders.LedHere() {
		_, failed := e.db.Leaders.Sealer.Follow(bg, g, time.Hour)
		err = errors.Join(err, failed)
	}
	return err
}

// A stream of single rows is packed as it arrives, but not beyond what an open snapshot can see.
func TestHotShardIsPacked(t *testing.T) {
	e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet, o.hotWrites = -1, 10 })
	tbl := e.table(hotTable)
	var want []row
	stream := func(rows int) {
		for range rows {
			n := int64(len(want))
			want = append(want, row{n, n, fmt.Sprint(n % 3), n})
			e.insert(tbl, want[n])
		}
	}
	expect := func(parts, versions int) {
		t.Helper()
		require.Equal(t, want, e.all(tbl)) // this also moves the horizon
		require.NoError(t, e.packHot())
		require.Equal(t, []int{parts, versions}, []int{e.count(keys.KindPart), e.count(keys.KindRow)})
		require.Equal(t, want, e.all(tbl))
	}
	stream(9)
	expect(0, 9)
	stream(1)
	expect(1, 0)

	stream(6)
	reader, seen := e.begin(RepeatableRead), slices.Clone(want)
	stream(20)
	expect(2, 20)
	require.Equal(t, seen, rowsOf(scan(t, reader, read.Spec{Table: tbl})))
	require.NoError(t, reader.Commit(bg))
	stream(10)
	expect(3, 0)

	// Rows that are only in a segment stay there, and late rows are packed after them.
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	sealed := e.count(keys.KindPart)
	e.crash(100, 1)
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	stream(10)
	expect(sealed+1, 0)
	require.Empty(t, e.check(tbl))
}

// A long backlog is packed in several log entries.
func TestHotShardInPieces(t *testing.T) {
	e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet, o.hotWrites = -1, 10 })
	tbl := e.table(hotTable)
	var want []row
	rng := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		for range 50 {
			var host strings.Builder
			for range 30 {
				fmt.Fprint(&host, rng.Uint32())
			}
			n := int64(len(want))
			want = append(want, row{n, n, host.String(), n})
		}
		e.insert(tbl, want[len(want)-50:]...)
	}
	require.Len(t, e.all(tbl), len(want))
	require.NoError(t, e.packHot())
	require.Less(t, e.count(keys.KindPart), 10)
	require.Equal(t, want, e.all(tbl))
}

// This is TestModel for sorted tables whose shards are packed before every step, and have heads.
func TestModelOfHotShards(t *testing.T) {
	gotest.Slow(t)
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.hotWrites, o.packRows, o.heads = -1, 1, 4, eagerHeads })
	rapid.Check(t, func(t *rapid.T) {
		tbl := e.table(func(tbl *schema.Table) {
			hotTable(tbl)
			if rapid.Bool().Draw(t, "indexes") {
				tbl.Indexes = testIndexes()
			}
		})
		runModel(t, e, tbl, rapid.IntRange(0, 3).Draw(t, "rows"))
		require.NoError(t, errors.Join(e.catalog.DropTable(bg, tbl.ID), e.db.Shards.DropTable(bg, tbl.ID)))
	})
}

// Writers insert, update and delete their newest rows while the sealer packs them and the collector runs.
func TestHotShardUnderWrites(t *testing.T) {
	gotest.Slow(t)
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.hotWrites, o.packRows, o.heads = -1, 1, 3, eagerHeads })
	tbl := e.table(func(t *schema.Table) {
		hotTable(t)
		t.Partitions, t.PartitionBy = 2, []int{2} // so that some commits have two phases
	})
	var stop atomic.Bool
	var background, writers sync.WaitGroup
	background.Go(func() {
		for !stop.Load() && !t.Failed() {
			packErr := e.packHot()
			if _, err := e.db.Garbage.Collect(bg); err != nil || packErr != nil {
				t.Error(errors.Join(packErr, err))
			}
			time.Sleep(50 * time.Microsecond)
		}
	})
	for id := range int64(2) {
		writers.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(id), 1))
			var want []row
			for step := int64(0); step < 200 && !t.Failed(); step++ {
				var err error
				if want, err = changeNewest(e, tbl, id, step, want, rng); err != nil {
					t.Errorf("writer %d, step %d: %v", id, step, err)
				}
			}
		})
	}
	writers.Wait()
	stop.Store(true)
	background.Wait()
	require.Empty(t, e.check(tbl))
}

// changeNewest checks that the rows of a writer are want, changes them in a transaction, and returns them.
func changeNewest(e *env, tbl *schema.Table, id, step int64, want []row, rng *rand.Rand) ([]row, error) {
	tx := e.db.Begin(RepeatableRead)
	if err := tx.Statement(bg); err != nil {
		return nil, err
	}
	own, err := tryScan(tx, read.Spec{Table: tbl})
	own = slices.DeleteFunc(own, func(f found) bool { return f.id != id })
	if err != nil || !slices.Equal(want, rowsOf(own)) {
		return nil, errors.Join(fmt.Errorf("rows %v, not %v", rowsOf(own), want), err, tx.Rollback(bg))
	}
	i := max(0, len(own)-1-rng.IntN(6))
	switch op := rng.IntN(4); {
	case op == 0 && len(own) > 0:
		want[i].v++
		err = tx.Update(bg, tbl, locatorsOf(own[i:i+1]), batchOf(want[i:i+1]), batchOf([]row{own[i].row}))
	case op == 1 && len(own) > 0:
		err = tx.Delete(bg, tbl, locatorsOf(own[i:i+1]), vector.Rows{N: 1}, batchOf(want[i:i+1]))
		want = slices.Delete(want, i, i+1)
	default:
		n := len(want)
		for k := range 1 + rng.Int64N(5) {
			want = append(want, row{step*10 + k, id, fmt.Sprint(rng.IntN(4)), 0})
		}
		err = tx.Insert(bg, tbl, batchOf(want[n:]))
	}
	return want, errors.Join(err, tx.Commit(bg))
}
