package txn

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// listed is a table whose indexes can get position lists, with the rows that it should have.
type listed struct {
	*env
	id   schema.TableID
	rows []row
	// added counts the inserted rows, and is the next one's id.
	added int64
	// isDiskFull stops the sealer once it has taken the table's first shard out of its segment.
	isDiskFull atomic.Bool
}

var listedLayouts = map[string]func(*schema.Table){
	"no order":   func(*schema.Table) {},
	"order":      func(s *schema.Table) { s.OrderBy = []int{2, 0} },
	"partitions": func(s *schema.Table) { s.Partitions, s.PartitionBy = 2, []int{1} },
	"key":        func(s *schema.Table) { s.Key = []int{2, 0, 1} },
}

// The indexes are on v, on host descending, and on all columns, so that a scan needs no rows.
var listedIndexes = []schema.Index{
	{ID: 1001, Name: "v", Keys: []schema.IndexKey{{Column: 3}}},
	{ID: 1002, Name: "host", Keys: []schema.IndexKey{{Column: 2, Desc: true, NullsFirst: true}}},
	{ID: 1003, Name: "cover", Keys: []schema.IndexKey{{Column: 3}, {Column: 2}, {Column: 0}, {Column: 1}}},
}

// newListed starts a node of one group that packs only on request, unless tune says otherwise. Its table has no indexes yet.
func newListed(t *testing.T, tune func(*Options), change func(*schema.Table)) *listed {
	l := new(listed)
	l.env = newEnvOf(t, 1, func(o *Options) {
		o.SealQuiet, o.CollectInterval, o.groupRows = -1, -1, 500
		o.Room = func(g schema.GroupID) error {
			if !l.isDiskFull.Load() {
				return nil
			}
			if isSealed, err := mvcc.HasSealed(l.data.Reader(), g, l.firstShard().ID); isSealed || err != nil {
				return err
			}
			return errors.New("full")
		}
		if tune != nil {
			tune(o)
		}
	})
	l.id = l.table(func(s *schema.Table) {
		if s.Origin = 500_000; change != nil {
			change(s)
		}
	}).ID
	return l
}

func (l *listed) tbl() *schema.Table            { return l.catalog.Table(l.id) }
func (l *listed) group() *replica.Group         { return l.host.Group(1) }
func (l *listed) firstShard() replica.ShardStat { return l.group().Shards(l.id)[0] }

// add inserts rows into a slice.
func (l *listed) add(slice int64, n int) {
	some := make([]row, n)
	for i := range some {
		id := l.added
		l.added++
		some[i] = row{600_000 + slice*1e6 + id%1000, id, fmt.Sprint("host", id*7%10), id * 7919 % 401}
	}
	l.insert(l.tbl(), some...)
	l.rows = append(l.rows, some...)
}

// fill gives the table a shard of several pages and row groups, and enough others for summaries.
func (l *listed) fill() {
	l.add(0, 2500)
	for slice := range int64(4) {
		l.add(1+slice, 70)
	}
}

func (l *listed) createIndexes() {
	for _, x := range listedIndexes {
		l.must(l.changeIndex(l.id, x))
	}
}

func (l *listed) seal() {
	for range 2 { // what has versions is packed first
		l.must(l.db.Leaders.Seal(bg, l.id))
	}
}

func (l *listed) collect() {
	l.all(l.tbl()) // moves the horizon on
	_, err := l.db.Garbage.Collect(bg)
	l.must(err)
}

// change lets edit change or delete rows in a transaction, and returns the rows that it should see then.
func (l *listed) change(tx *Txn, edit func(r *row) (isDeleted bool)) (rows []row) {
	tbl := l.tbl()
	var updated, deleted []found
	var now []row
	for _, f := range scan(l.t, tx, read.Spec{Table: tbl}) {
		r := f.row
		if edit(&r) {
			deleted = append(deleted, f)
			continue
		}
		if rows = append(rows, r); r != f.row {
			updated, now = append(updated, f), append(now, r)
		}
	}
	if len(updated) > 0 {
		l.must(tx.Update(bg, tbl, locatorsOf(updated), batchOf(now), batchOf(rowsOf(updated))))
	}
	if len(deleted) > 0 {
		l.must(tx.Delete(bg, tbl, locatorsOf(deleted), vector.Rows{N: len(deleted)}, batchOf(rowsOf(deleted))))
	}
	l.must(tx.Statement(bg))
	return rows
}

func (l *listed) commit(edit func(r *row) (isDeleted bool)) {
	tx := l.begin(ReadCommitted)
	l.rows = l.change(tx, edit)
	l.must(tx.Commit(bg))
}

// changeEvery changes v in every nth row, and deletes the row after it.
func changeEvery(n, by int64) func(*row) bool {
	return func(r *row) bool {
		if r.id%n == 0 {
			r.v += by
		}
		return r.id%n == 1
	}
}

// requireSeen compares scans of all indexes, with and without an order, with the rows that a transaction should see.
func (l *listed) requireSeen(tx *Txn, rows []row) {
	l.t.Helper()
	tbl := l.tbl()
	number := func(v int64) *read.IndexBound { return &read.IndexBound{Value: vector.IntDatum(v)} }
	byNumber := func(a, b row) int { return cmp.Compare(a.v, b.v) }
	for i, c := range []struct {
		index  int
		ranges []read.IndexRange
		has    func(row) bool
	}{
		{0, []read.IndexRange{{}}, func(row) bool { return true }},
		{0, []read.IndexRange{{Equal: []vector.Datum{vector.IntDatum(0)}}, {Equal: []vector.Datum{vector.IntDatum(256)}}}, func(r row) bool { return r.v == 0 || r.v == 256 }},
		{0, []read.IndexRange{{Lo: number(395)}}, func(r row) bool { return r.v >= 395 }},
		{1, []read.IndexRange{{Equal: []vector.Datum{vector.StringDatum("host4")}}}, func(r row) bool { return r.host == "host4" }},
		{2, []read.IndexRange{{Lo: number(100), Hi: number(280)}}, func(r row) bool { return r.v >= 100 && r.v <= 280 }},
	} {
		want := slices.SortedFunc(slices.Values(slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return !c.has(r) })), compareRows)
		for _, order := range []read.Order{{}, {By: read.IndexOrder, Wanted: 3}, {By: read.IndexOrder, Desc: true}} {
			got, err := readInOrder(tx, read.Spec{Table: tbl, Index: listedIndexes[c.index].ID, Ranges: c.ranges, Order: order})
			require.NoError(l.t, err)
			if order.Desc {
				slices.Reverse(got)
			}
			require.True(l.t, !order.Merges() || c.index == 1 || slices.IsSortedFunc(got, byNumber), "search %d, %+v: out of order", i, order)
			slices.SortFunc(got, compareRows)
			require.True(l.t, slices.Equal(want, got), "search %d, %+v: %d rows, want %d", i, order, len(got), len(want))
		}
	}
}

// requireCounts scans only the indexed column, for which a list reads no row keys.
func (l *listed) requireCounts() {
	l.t.Helper()
	for _, bounds := range [][2]int64{{0, 0}, {7, 256}, {390, 1000}} {
		want, got := map[int64]int{}, map[int64]int{}
		for _, r := range l.rows {
			if bounds[0] <= r.v && r.v <= bounds[1] {
				want[r.v]++
			}
		}
		wanted := read.IndexRange{Lo: &read.IndexBound{Value: vector.IntDatum(bounds[0])}, Hi: &read.IndexBound{Value: vector.IntDatum(bounds[1])}}
		spec := read.Whole(l.tbl())
		spec.Columns, spec.Index, spec.Ranges = []int{3}, listedIndexes[0].ID, []read.IndexRange{wanted}
		tx := l.begin(ReadCommitted)
		l.must(errors.Join(read.EachBatch(bg, tx, spec, func(b *vector.Batch) error {
			for i := range b.Len {
				got[b.Cols[0].Int(i)]++
			}
			return nil
		}), tx.Rollback(bg)))
		require.Equal(l.t, want, got)
	}
}

func (l *listed) requireRows() {
	l.t.Helper()
	tx := l.begin(ReadCommitted)
	l.requireSeen(tx, l.rows)
	l.must(tx.Rollback(bg))
	l.requireCounts()
	require.Empty(l.t, l.check(l.tbl()))
}

// hasList looks for the last page of the first shard's first index.
func (l *listed) hasList() bool {
	_, closer, err := l.data.Reader().Get(l.pageKey())
	if errors.Is(err, store.ErrNotFound) {
		return false
	}
	l.must(errors.Join(err, closer.Close()))
	return true
}

func (l *listed) pageKey() []byte {
	return keys.AppendEnd(append(keys.AppendIndex(nil, 1, keys.KindList, l.firstShard().ID, listedIndexes[0].ID), keys.AfterEntries))
}

func (l *listed) requirePacked() {
	l.t.Helper()
	require.Zero(l.t, l.count(keys.KindIndex))
	require.True(l.t, l.hasList())
	l.requireRows()
}

// tamper changes the store behind the node's back. A nil value deletes the key.
func (l *listed) tamper(key, value []byte) {
	b := l.data.NewBatch()
	if value == nil {
		l.must(b.Delete(key, nil))
	} else {
		l.must(b.Set(key, value, nil))
	}
	l.must(errors.Join(l.data.Apply(b), b.Close()))
}

// Index scans return the right rows while lists replace the entries, rows change, and lists are lost and built again.
func TestPackedIndexes(t *testing.T) {
	gotest.Slow(t)
	for name, layout := range listedLayouts {
		t.Run(name, func(t *testing.T) {
			l := newListed(t, nil, layout)
			l.createIndexes()
			l.fill()
			l.seal()
			l.requirePacked()

			// Few changes are known as a set, and many are looked up. Their entries' tombstones get collected.
			old, oldRows := l.begin(RepeatableRead), l.rows
			l.commit(changeEvery(900, 400))
			l.add(0, 30)
			l.requireSeen(old, oldRows)
			l.must(old.Rollback(bg))
			l.collect()
			l.requireRows()
			l.commit(changeEvery(9, 400))
			l.commit(changeEvery(18, -400)) // back to the listed value
			l.collect()
			l.requireRows()

			// The shard is repacked, and its segment cannot be written.
			l.isDiskFull.Store(true)
			l.seal()
			require.False(t, l.hasList())
			l.requireRows()
			tx := l.begin(ReadCommitted)
			l.requireSeen(tx, l.change(tx, changeEvery(7, 1)))
			l.must(tx.Rollback(bg))
			l.commit(changeEvery(11, 1))
			l.requireRows()

			l.isDiskFull.Store(false)
			l.seal()
			l.requirePacked()
			tx = l.begin(ReadCommitted)
			l.requireSeen(tx, l.change(tx, changeEvery(5, 1)))
			l.must(tx.Rollback(bg))
			l.crash(50, 1)
			l.requireRows()
		})
	}
}

// Sorting a segment again moves the rows without a commit. The lists follow.
func TestListsOfResortedSegment(t *testing.T) {
	l := newListed(t, nil, nil)
	l.createIndexes()
	l.fill()
	l.seal()
	for _, order := range [][]int{{2, 0}, {3, 0}} {
		sorted := l.tbl().Clone()
		sorted.OrderBy = order
		l.must(l.update(sorted))
		l.seal()
		require.Equal(t, len(l.rows), l.sortedRows(l.tbl()))
		l.requirePacked()
	}
}

// CREATE INDEX writes entries only for the shards that differ from their segments. Its marks survive a crash
// that undoes the packing, and a dropped index leaves nothing behind.
func TestCreatePackedIndex(t *testing.T) {
	gotest.Slow(t)
	for name, layout := range listedLayouts {
		t.Run(name, func(t *testing.T) {
			l := newListed(t, nil, layout)
			l.fill()
			l.seal()
			l.commit(func(r *row) bool { return r.ts > 2_500_000 && r.ts < 3_500_000 && r.id%10 < 2 })
			l.add(6, 1)
			before := l.firstShard()
			l.createIndexes()
			require.Greater(t, l.firstShard().Bytes, before.Bytes+before.Rows*100, "the size counts the entries")
			require.Equal(t, len(listedIndexes)*(56+1), l.count(keys.KindIndex))
			require.True(t, l.hasList())
			l.requireRows()
			l.seal() // makes summaries from the lists
			l.requireRows()

			l.crash(0, 1)
			l.requireRows()
			l.seal()
			require.True(t, l.hasList())
			l.requireRows()

			l.createIndexes() // drops them
			l.stop()
			l.start()
			l.must(l.db.Garbage.ReleaseOrphanedIndexes(bg, l.tbl()))
			l.collect()
			require.Zero(t, l.count(keys.KindIndex)+l.count(keys.KindList))
		})
	}
}

// The request for the lists of a new index may be repeated. The shard's size counts the entries only once.
func TestRepeatedPackNewIndex(t *testing.T) {
	l := newListed(t, nil, nil)
	l.fill()
	l.seal()
	l.must(l.changeIndex(l.id, listedIndexes[0]))
	before := l.firstShard()
	packed, err := l.db.Leaders.Sealer.PackNewIndex(bg, l.group(), l.tbl(), 0)
	require.NoError(t, err)
	require.Contains(t, packed, before.ID)
	require.Equal(t, before.Bytes, l.firstShard().Bytes)
}

// An index on a column that the segment lacks gets entries. Its shards lose them once they have been packed again.
func TestIndexOnAddedColumn(t *testing.T) {
	l := newListed(t, nil, nil)
	l.fill()
	l.seal()
	wider, number := l.tbl().Clone(), types.Of(types.Int8)
	wider.Columns = append(wider.Columns, schema.Column{ID: 5, Name: "new", Type: number, Missing: mvcc.EncodeMissing(number, vector.IntDatum(9))})
	l.must(l.update(wider))
	x := schema.Index{ID: 1000, Name: "new", Keys: []schema.IndexKey{{Column: 4}}}
	l.must(l.changeIndex(l.id, x))
	for _, entries := range []int{len(l.rows), 0} {
		require.Equal(t, entries, l.count(keys.KindIndex))
		tx := l.begin(ReadCommitted)
		got, err := readInOrder(tx, read.Spec{Table: l.tbl(), Index: x.ID, Ranges: []read.IndexRange{{Equal: []vector.Datum{vector.IntDatum(9)}}}})
		l.must(errors.Join(err, tx.Rollback(bg)))
		require.Len(t, got, len(l.rows))
		l.seal()
	}
}

// newWithEntries returns a table whose first shard is released and has entries, and in which one row has changed since.
func newWithEntries(t *testing.T, tune func(*Options)) *listed {
	l := newListed(t, tune, nil)
	l.add(0, 4000)
	l.seal()
	l.commit(changeEvery(1e6, 400))
	l.createIndexes()
	require.Equal(t, len(listedIndexes)*len(l.rows), l.count(keys.KindIndex))
	return l
}

// The sealer replaces the entries of an idle shard by itself, without packing its rows again. Only those of changed rows stay.
func TestIndexesShrinkInBackground(t *testing.T) {
	simulate(t, func(t *testing.T) {
		l := newWithEntries(t, func(o *Options) { o.SealQuiet, o.CollectInterval = time.Second, 0 })
		time.Sleep(10 * time.Second)
		require.False(t, l.hasList(), "the shard has not been idle for long")
		time.Sleep(20 * time.Second)
		synctest.Wait()
		require.Equal(t, 2, l.count(keys.KindIndex), "two indexes have the changed column")
		require.GreaterOrEqual(t, l.group().Forgot(l.id), l.firstShard().LastTS)
		l.requireRows()
	})
}

// Entries stay while a transaction may read their older versions.
func TestListsWaitForOldSnapshots(t *testing.T) {
	l := newWithEntries(t, nil)
	old, oldRows := l.begin(RepeatableRead), l.rows
	l.commit(changeEvery(1e6, 1))
	l.seal()
	l.requireSeen(old, oldRows)
	require.False(t, l.hasList())
	l.must(old.Rollback(bg))
	l.seal()
	l.requirePacked()
}

// buildList builds the first index's list in the first shard, as the sealer does.
func (l *listed) buildList() (*replica.PackedIndex, error) {
	r, err := sealCoordinator{l.db}.BeginRead(bg, 1, l.id)
	l.must(err)
	b, err := packedindex.NewBuilder(packedindex.Index{Table: l.tbl(), Index: l.tbl().Index(listedIndexes[0].ID), View: r.Snapshot, At: r.Timestamp})
	l.must(err)
	defer func() { l.must(errors.Join(b.Close(), r.End())) }()
	return b.Build(bg, 1, l.firstShard().ID, l.firstShard().LastTS, packedindex.ReplaceEntries)
}

// A list that was built before a commit is not stored, because it would delete that commit's entries. The
// builder has the least memory, so it also sorts in several passes.
func TestListOvertakenByCommit(t *testing.T) {
	l := newWithEntries(t, nil)
	for _, isOvertaken := range []bool{true, false} {
		list, err := l.buildList()
		require.NoError(t, err)
		if isOvertaken {
			l.add(0, 1)
			l.all(l.tbl()) // waits until the commit is applied
		}
		l.must(l.group().Local().PackIndexes(bg, []*replica.PackedIndex{list}))
		l.requireRows()
		require.Equal(t, !isOvertaken, list.Done)
	}
}

// No list replaces entries that do not match it.
func TestListMustMatchEntries(t *testing.T) {
	l := newWithEntries(t, nil)
	key, _ := l.lastKey(keys.Bounds(append(keys.AppendIndex(nil, 1, keys.KindIndex, l.firstShard().ID, listedIndexes[0].ID), 1, 0x80, 0, 0, 0, 0, 0, 0, 5)))
	l.tamper(key, nil)
	_, err := l.buildList()
	require.ErrorIs(t, err, packedindex.ErrMismatch)
}

// A serializable transaction conflicts with a change of a row that it has found through a list, although no entry changes.
func TestSerializableReadOfList(t *testing.T) {
	l := newListed(t, nil, nil)
	l.createIndexes()
	l.fill()
	l.seal()
	for _, isChanged := range []bool{false, true} {
		tx := l.begin(Serializable)
		got, err := readInOrder(tx, read.Spec{Table: l.tbl(), Index: listedIndexes[1].ID, Ranges: []read.IndexRange{{Equal: []vector.Datum{vector.StringDatum("host0")}}}})
		require.NoError(t, err)
		l.must(tx.Insert(bg, l.tbl(), batchOf([]row{{9e6, -1, "other", 0}})))
		if !isChanged {
			require.NoError(t, tx.Commit(bg))
			continue
		}
		l.commit(func(r *row) bool {
			if *r == got[0] {
				r.v++
			}
			return false
		})
		require.ErrorIs(t, tx.Commit(bg), ErrConflict)
	}
}

// A marked shard whose rows have all become versions stays out of the directory, where scans look for no marks.
func TestBusyMarkedShard(t *testing.T) {
	simulate(t, func(t *testing.T) {
		l := newListed(t, nil, listedLayouts["key"])
		l.host.Rows().AllowJournals(func(schema.TableID) bool { return true })
		l.createIndexes()
		l.add(0, 100)
		l.seal()
		l.commit(changeEvery(4, 1))
		l.isDiskFull.Store(true)
		l.seal()
		l.isDiskFull.Store(false)
		for range 2 {
			l.commit(func(r *row) bool { r.v++; return false }) // leaves the index on host alone
			l.collect()
			require.Zero(t, l.count(keys.KindPart))
			l.host.Rows().CountSeeks(append(keys.AppendRowPrefix(nil, 1, l.firstShard().ID), 0), math.MaxInt16, true)
			time.Sleep(time.Second)
			l.requireRows()
		}
	})
}

// Tables with a due_column, a ttl_column or a gc_ttl keep their entries.
func TestEntriesThatStay(t *testing.T) {
	for _, name := range []string{"queue", "ttl", "history"} {
		t.Run(name, func(t *testing.T) {
			l := newListed(t, nil, func(s *schema.Table) {
				if name == "history" {
					s.History = 1 // so short that it does not keep the rows from being packed
				}
			})
			if purpose, ok := map[string]schema.IndexPurpose{"queue": schema.DueIndex, "ttl": schema.TTLIndex}[name]; ok {
				l.must(l.changeIndex(l.id, schema.Index{ID: 1000, Name: name, Purpose: purpose, Keys: []schema.IndexKey{{Column: 0}}}))
			}
			l.fill()
			l.seal()
			l.createIndexes()
			l.seal()
			require.Zero(t, l.count(keys.KindList))
			l.requireRows()
		})
	}
}

// Check finds a list whose positions or hints are wrong, and a shard that has lost both its entries and its mark.
func TestCheckLists(t *testing.T) {
	l := newListed(t, nil, nil)
	l.createIndexes()
	l.add(0, 60)
	l.seal()
	stored, closer, err := l.data.Reader().Get(l.pageKey())
	l.must(err)
	page := slices.Clone(stored)
	l.must(closer.Close())
	// The page has one block, after a header of 18 bytes and a first entry of 19. Its width and base take one byte each.
	const hints, positions = 18 + 19 + 2, 18 + 19 + 2 + 32
	for _, at := range []int{hints + 3, positions + 3} {
		damaged := slices.Clone(page)
		damaged[at] = ^damaged[at]
		l.tamper(l.pageKey(), damaged)
		require.Contains(t, strings.Join(l.check(l.tbl()), "\n"), "position list")
	}
	l.tamper(l.pageKey(), nil)
	l.requireRows()
	l.tamper(keys.AppendMark(nil, 1, l.firstShard().ID, listedIndexes[0].ID), nil)
	require.Contains(t, strings.Join(l.check(l.tbl()), "\n"), "index v has 0 entries")
}
