package txn

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/seal"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Packing keeps all columns that were ever committed, whatever descriptors were used last: one
// with a column less whose transaction was undone, and one that is committed while statements
// of before still run. Rows with a column that the catalog does not know stay as they are.
func TestPackColumns(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(nil)
	var rows []row
	insert := func() {
		for range 10 { // of so few rows that packing is worth it
			some := []row{{1, int64(len(rows)), "a", 1}, {1, int64(len(rows)) + 1, "b", 2}}
			e.insert(tbl, some...)
			rows = append(rows, some...)
		}
	}
	without := func(column int) *schema.Table {
		less := *tbl
		less.Columns = append([]schema.Column(nil), tbl.Columns...)
		less.DropColumn(column)
		return &less
	}
	use := func(tbl *schema.Table) {
		tx := e.begin(ReadCommitted)
		sc, err := tx.Scan(bg, read.Spec{Table: tbl, Columns: []int{0}, Lo: -1 << 62, Hi: 1 << 62})
		require.NoError(t, err)
		require.NoError(t, sc.Close())
		require.NoError(t, tx.Rollback(bg))
	}
	insert()
	use(without(2))
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	require.Equal(t, 1, e.count(keys.KindPart))
	require.Equal(t, rows, e.all(tbl))

	insert()
	dropped := without(3)
	require.NoError(t, e.catalog.UpdateTable(bg, dropped))
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	require.Equal(t, 1, e.count(keys.KindPart))
	require.Equal(t, rows, e.all(tbl))

	e.db.opts.Table = func(schema.TableID) *schema.Table { return dropped }
	wider := *tbl
	wider.Columns = append(wider.Columns[:4:4], schema.Column{ID: 9, Name: "new", Type: types.Of(types.Int8)})
	for range 10 {
		tx := e.begin(ReadCommitted)
		b := batchOf([]row{{1, 1000, "c", 3}, {1, 1000, "c", 3}})
		b.Cols = append(b.Cols, b.Cols[1])
		require.NoError(t, tx.Insert(bg, &wider, b))
		require.NoError(t, tx.Commit(bg))
	}
	require.ErrorContains(t, e.db.Leaders.Seal(bg, tbl.ID), "descriptor is too old")
	require.Equal(t, 11, e.count(keys.KindPart))
	require.Len(t, e.all(&wider), len(rows)+20)
}

// A large shard is packed in pieces: the parts that take the place of old ones end where old
// ones ended, now and then, though rows before them have moved all borders.
func TestPackInPieces(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.SealRows = -1, 1<<40 })
	tbl := e.table(nil)
	rng, text := rand.New(rand.NewPCG(1, 2)), make([]byte, 200)
	e.insert(tbl, row{1, 0, "a", 0})
	for i := range 20 {
		var rows []row
		for range 1500 {
			for k := range text {
				text[k] = byte(' ' + rng.IntN(90))
			}
			rows = append(rows, row{1, int64(i), string(text), 0})
		}
		e.insert(tbl, rows...)
	}
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	pieces := 20 * 1500 * len(text) / seal.PackBytes
	require.Greater(t, e.count(keys.KindPart), 20*1500/seal.PackAlways+pieces/2)
	require.Len(t, e.all(tbl), 20*1500+1)
}

// On a disk that is nearly full a DELETE frees what it removes, also where all parts have rows
// left; segments wait.
func TestPackWithoutRoom(t *testing.T) {
	var full error
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.Room = -1, func(schema.GroupID) error { return full } })
	tbl := e.table(nil)
	for i := range 5 {
		rows := make([]row, 1000)
		for k := range rows {
			rows[k] = row{1, int64(k), "a", int64(i)}
		}
		e.insert(tbl, rows...)
	}
	full = errors.New("no room")
	tx := e.begin(ReadCommitted)
	found := slices.DeleteFunc(scan(t, tx, read.Spec{Table: tbl}), func(f found) bool { return f.id%5 == 0 })
	require.NoError(t, tx.Delete(bg, tbl, locatorsOf(found), vector.Rows{N: len(found)}, batchOf(rowsOf(found))))
	require.NoError(t, tx.Commit(bg))
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	require.Zero(t, e.count(keys.KindRow))
	require.Equal(t, 1, e.count(keys.KindPart))
	require.Zero(t, e.count(keys.KindSegment))
	require.Len(t, e.all(tbl), 1000)
	full = nil
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	require.Equal(t, 1, e.count(keys.KindSegment))
}

// A segment is abandoned when the disk fills up while it is being written.
func TestSegmentFillsDisk(t *testing.T) {
	full, checksLeft := errors.New("no room"), -1
	e := newEnv(t, func(o *Options) {
		o.SealQuiet, o.Room = -1, func(schema.GroupID) error {
			if checksLeft == 0 {
				return full
			}
			checksLeft--
			return nil
		}
	})
	tbl := e.table(nil)
	const batches = 8
	for range batches {
		e.insert(tbl, make([]row, vector.MaxRows)...)
	}
	checksLeft = batches / 2
	require.ErrorIs(t, e.db.Leaders.Seal(bg, tbl.ID), full)
	require.Zero(t, e.count(keys.KindSegment))
	checksLeft = -1
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	require.Equal(t, 1, e.count(keys.KindSegment))
	require.Len(t, e.all(tbl), batches*vector.MaxRows)
}

// Long rows come a few megabytes at a time from parts, and those that a segment has got are as many parts as before.
func TestLongRows(t *testing.T) {
	gotest.Slow(t)
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.SealRows = -1, 1000 })
	tbl := e.table(nil)
	const rows, size = 16, mvcc.MorselBytes / 4
	for i := range int64(rows) {
		e.insert(tbl, row{1, i, strings.Repeat(string(rune('a'+i)), size), 0})
	}
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	require.Equal(t, rows/4, e.count(keys.KindPart))
	require.Equal(t, rows, e.read(tbl, []int{2}, func(m read.Morsel) { require.Equal(t, 4, m.Rows()) }))

	e.db.Leaders.Sealer.Close()
	e.db.opts.SealRows = 1
	e.db.startSealer()
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	require.NotZero(t, e.count(keys.KindSegment))
	require.Equal(t, rows/4, e.count(keys.KindPart))
}
