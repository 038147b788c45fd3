package txn

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn/internal/check"
	"github.com/dejaq/fasti/meta/schema"
)

// check returns what Check finds in a table.
func (e *env) check(tbl *schema.Table) (findings []string) {
	e.t.Helper()
	_, err := e.db.Check(bg, tbl, nil, func(err error) { findings = append(findings, err.Error()) })
	require.NoError(e.t, err)
	return findings
}

// Check has nothing to say about tables of every layout that were written in every way, and
// finds each kind of thing that is taken away or changed behind the back of the node.
func TestCheck(t *testing.T) {
	// Nobody packs a row while it is taken away, and none stays where a segment has it too.
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.packRows = -1, 1 })
	// The test changes the store directly, which a copy in memory would not follow.
	e.host.Rows().AllowJournals(func(schema.TableID) bool { return false })
	unique := func(t *schema.Table) {
		t.Indexes = []schema.Index{
			{ID: 90, Name: "v", Keys: []schema.IndexKey{{Column: 3}}, State: schema.IndexReady},
			{ID: 91, Name: "u", Unique: true, Keys: []schema.IndexKey{{Column: 1}}, State: schema.IndexReady},
		}
	}
	layouts := map[string]func(*schema.Table){
		"no key":     unique,
		"key":        func(t *schema.Table) { t.Key = []int{0, 1}; unique(t) },
		"timeless":   func(t *schema.Table) { t.Key = []int{1}; t.MaxRows = 7; unique(t) },
		"partitions": func(t *schema.Table) { t.Key = []int{0, 1}; t.Partitions, t.PartitionBy = 4, []int{2}; unique(t) },
		"keyed":      func(t *schema.Table) { t.Time, t.Width, t.Key = -1, 0, []int{1}; unique(t) },
	}
	for name, change := range layouts {
		t.Run(name, func(t *testing.T) {
			tbl := e.table(change)
			for i := range int64(60) {
				e.insert(tbl, row{i * 300_000, i, fmt.Sprint("h", i%5), i % 7})
			}
			tx := e.begin(ReadCommitted)
			rows := scan(t, tx, read.Spec{Table: tbl})[:20]
			old := batchOf(rowsOf(rows))
			require.NoError(t, tx.Delete(bg, tbl, locatorsOf(rows), old.Rows(), old))
			require.NoError(t, tx.Commit(bg))
			require.NoError(t, e.db.Leaders.Seal(bg, tbl.Storage()))
			require.Empty(t, e.check(tbl))

			for _, kind := range []keys.Kind{keys.KindRow, keys.KindIndex} {
				for _, g := range e.host.Groups() {
					from, to := keys.TableBounds(g.ID(), kind, tbl.Storage())
					key, value := e.lastKey(from, to)
					if key == nil {
						continue
					}
					b := e.data.NewBatch()
					require.NoError(t, b.Delete(key, nil))
					require.NoError(t, e.data.Apply(b))
					require.NotEmpty(t, e.check(tbl), "without %x", key)
					require.NoError(t, b.Close())
					b = e.data.NewBatch()
					require.NoError(t, b.Set(key, value, nil))
					require.NoError(t, e.data.Apply(b))
					require.NoError(t, b.Close())
					require.Empty(t, e.check(tbl))
				}
			}
		})
	}
}

// lastKey returns the last pair of a range that readers see.
func (e *env) lastKey(from, to []byte) (key, value []byte) {
	require.NoError(e.t, check.EachVisible(e.host.Rows().Live(), mvcc.MaxTimestamp, from, to, func(k, v []byte) error {
		key, value = append([]byte(nil), k...), append([]byte(nil), v...)
		return nil
	}))
	if key == nil {
		return nil, nil
	}
	seek := mvcc.NewSeeker(e.host.Rows().Live())
	defer func() { require.NoError(e.t, seek.Close()) }()
	version, err := seek.Get(key, mvcc.Query{At: mvcc.MaxTimestamp})
	ts := version.TS
	require.NoError(e.t, err)
	return keys.AppendVersion(key, ts), value
}

// A bit of a chunk that has changed before the store took its checksum reads as another value: only Check sees it.
func TestCheckChunk(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.flights(nil)
	tx := e.begin(ReadCommitted)
	require.NoError(t, tx.Insert(bg, tbl, flightBatch(0, 1000)))
	require.NoError(t, tx.Commit(bg))
	e.read(tbl, nil, func(read.Morsel) {}) // when all groups have the commit
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.Storage()))
	require.Empty(t, e.check(tbl))

	b := e.data.NewBatch()
	for _, g := range e.host.Groups() {
		from, to := keys.TableBounds(g.ID(), keys.KindColumn, tbl.Storage())
		it, err := e.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
		require.NoError(t, err)
		if it.SeekGE(from) && it.Next() {
			chunk := bytes.Clone(it.Value())
			chunk[24] ^= 1 // of the least integer
			require.NoError(t, b.Set(it.Key(), chunk, nil))
		}
		require.NoError(t, it.Close())
	}
	require.NoError(t, e.data.Apply(b))
	require.NoError(t, b.Close())
	require.Regexp(t, `the segment from .* on: column \d, row group 0: `, e.check(tbl))
}
