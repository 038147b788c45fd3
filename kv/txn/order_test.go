package txn

import (
	"cmp"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/meta/schema"
)

// inOrder reads a scan with one reader: the times of each stretch, sorted, null for
// NULL; it stops after so many stretches.
func inOrder(t *testing.T, tx *Txn, s read.Spec, stretches int) (times [][]int64, begun int) {
	t.Helper()
	sc, err := tx.Scan(bg, s)
	require.NoError(t, err)
	r, err := sc.Open()
	require.NoError(t, err)
	for {
		m, err := r.Next()
		require.NoError(t, err)
		if m == nil || int(m.Seq()) == stretches {
			break
		}
		var v vector.Vector
		require.NoError(t, m.Decode(0, 0, m.Rows(), &v))
		for len(times) <= int(m.Seq()) {
			times = append(times, nil)
		}
		require.Equal(t, len(times), int(m.Seq())+1, "stretches come one after the other")
		for i := range m.Rows() {
			at := int64(null)
			if !v.IsNull(i) {
				at = v.Int(i)
			}
			times[m.Seq()] = append(times[m.Seq()], at)
		}
	}
	for i := range times {
		slices.Sort(times[i])
	}
	begun = sc.Begun()
	require.NoError(t, r.Close())
	require.NoError(t, sc.Close())
	return times, begun
}

// A scan in slice order gives whole slices in the order of time, either way, the rows
// without a time at the end that is asked for, whatever lies in segments, in several
// partitions and sequences, and in the transaction itself; and comes only to the
// shards of the stretches that are read.
func TestSliceOrder(t *testing.T) {
	e := newEnv(t, nil)
	tables := map[string]*schema.Table{
		"plain":      e.table(nil),
		"partitions": e.table(func(t *schema.Table) { t.Partitions, t.PartitionBy = 3, []int{2} }),
		"sequences":  e.table(func(t *schema.Table) { t.MaxRows = 2 }),
	}
	for name, tbl := range tables {
		t.Run(name, func(t *testing.T) {
			var rows []row
			for i := range int64(300) {
				at := (i/3 - 40) * 1e6
				if i%50 == 0 {
					at = null
				}
				rows = append(rows, row{at, i, string(rune('a' + i%7)), 0})
			}
			rows = append(rows, row{math.MaxInt64, 500, "end", 0}, row{math.MinInt64, 501, "start", 0})
			e.insert(tbl, rows...)
			for range 2 {
				tx := e.begin(ReadCommitted)
				own := []row{{-1e6, 600, "own", 0}, {1000e6, 601, "own", 0}, {null, 602, "own", 0}}
				require.NoError(t, tx.Insert(bg, tbl, batchOf(own)))
				require.NoError(t, tx.Statement(bg))
				for _, o := range []read.Order{{By: read.SliceOrder, Desc: false, NullsFirst: false}, {By: read.SliceOrder, Desc: false, NullsFirst: true}, {By: read.SliceOrder, Desc: true, NullsFirst: false}, {By: read.SliceOrder, Desc: true, NullsFirst: true}} {
					s := read.Spec{Table: tbl, Columns: []int{0, 2}, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true, Order: o}
					got, _ := inOrder(t, tx, s, -1)
					var all []int64
					for _, stretch := range got {
						if o.Desc {
							slices.Reverse(stretch)
						}
						all = append(all, stretch...)
					}
					var want []int64
					nulls := 0
					for _, r := range append(own, rows...) {
						if r.ts == null {
							nulls++
						} else {
							want = append(want, r.ts)
						}
					}
					slices.Sort(want)
					if o.Desc {
						slices.Reverse(want)
					}
					for range nulls {
						if o.NullsFirst {
							want = append([]int64{null}, want...)
						} else {
							want = append(want, null)
						}
					}
					require.Equal(t, want, all, "%+v", o)
					s.Nulls, s.Lo, s.Hi = false, 3e6, 9e6
					got, _ = inOrder(t, tx, s, -1)
					n := 0
					for _, stretch := range got {
						n += len(stretch)
					}
					require.GreaterOrEqual(t, n, 17)
					require.LessOrEqual(t, n, 21)
				}
				_, begun := inOrder(t, tx, read.Spec{Table: tbl, Columns: []int{0}, Lo: math.MinInt64, Hi: math.MaxInt64, Order: read.Order{By: read.SliceOrder, Desc: true, NullsFirst: true}}, 2)
				require.LessOrEqual(t, begun, 16, "the first slice, the next two, and one morsel of the next four")
				require.NoError(t, tx.Rollback(bg))
				require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
			}
		})
	}
}

// A scan in key order gives the rows of all shards by their primary key, either way,
// of one key prefix and between bounds, with what the transaction wrote and removed,
// and as an older snapshot saw them: the same as sorting does, and as a scan without an order.
func TestKeyOrder(t *testing.T) {
	e := newEnv(t, nil)
	for name, change := range map[string]func(*schema.Table){
		"plain":      nil,
		"partitions": func(t *schema.Table) { t.Partitions = 3 },
		"sequences":  func(t *schema.Table) { t.MaxRows = 20 },
	} {
		t.Run(name, func(t *testing.T) {
			tbl := e.table(func(t *schema.Table) {
				t.Time, t.Width, t.Key = -1, 0, []int{2, 1}
				if change != nil {
					change(t)
				}
			})
			var rows []row
			for i := range int64(300) {
				rows = append(rows, row{i, (i * 7) % 300, string(rune('a' + i%3)), 0})
			}
			e.insert(tbl, rows...)
			old := e.begin(RepeatableRead)
			check := func(tx *Txn) {
				all := rowsOf(scan(t, tx, read.Spec{Table: tbl}))
				five, nine := vector.IntDatum(5), vector.IntDatum(200)
				for _, wanted := range []read.IndexRange{
					{},
					{Equal: []vector.Datum{vector.StringDatum("b")}},
					{Equal: []vector.Datum{vector.StringDatum("b")}, Lo: &read.IndexBound{Value: five, Strict: false}, Hi: &read.IndexBound{Value: nine, Strict: false}},
					{Equal: []vector.Datum{vector.StringDatum("c")}, Lo: &read.IndexBound{Value: five, Strict: true}, Hi: &read.IndexBound{Value: nine, Strict: true}},
					{Lo: &read.IndexBound{Value: vector.StringDatum("a"), Strict: true}},
					{Hi: &read.IndexBound{Value: vector.StringDatum("b"), Strict: true}},
					{Lo: &read.IndexBound{Value: vector.StringDatum("c"), Strict: false}, Hi: &read.IndexBound{Value: vector.StringDatum("a"), Strict: true}},
				} {
					want := []row{}
					for _, r := range all {
						v := vector.StringDatum(r.host)
						if len(wanted.Equal) > 0 {
							if v != wanted.Equal[0] {
								continue
							}
							v = vector.IntDatum(r.id)
						}
						c := func(b *read.IndexBound) int { return cmp.Or(cmp.Compare(v.I, b.Value.I), cmp.Compare(v.S, b.Value.S)) }
						if wanted.Lo != nil && (c(wanted.Lo) < 0 || c(wanted.Lo) == 0 && wanted.Lo.Strict) ||
							wanted.Hi != nil && (c(wanted.Hi) > 0 || c(wanted.Hi) == 0 && wanted.Hi.Strict) {
							continue
						}
						want = append(want, r)
					}
					byKey := func(a, b row) int { return cmp.Or(cmp.Compare(a.host, b.host), cmp.Compare(a.id, b.id)) }
					slices.SortFunc(want, byKey)
					s := read.Spec{Table: tbl, Key: wanted.Equal}
					if wanted.IsBounded() {
						s.KeyRanges = []read.IndexRange{wanted}
					}
					plain := append([]row{}, rowsOf(scan(t, tx, s))...)
					slices.SortFunc(plain, byKey)
					require.Equal(t, want, plain, "%+v", s)
					s.Order.By = read.KeyOrder
					for range 2 {
						got, err := readInOrder(tx, s)
						require.NoError(t, err)
						require.Equal(t, want, append([]row{}, got...), "%+v", s)
						s.Order.Groups = 1
						got, err = readInOrder(tx, s)
						require.NoError(t, err)
						firsts := slices.CompactFunc(slices.Clone(want), func(a, b row) bool { return a.host == b.host })
						require.Equal(t, firsts, append([]row{}, got...), "%+v", s)
						slices.Reverse(want)
						s.Order = read.Order{By: read.KeyOrder, Desc: true}
					}
				}
			}
			check(old)
			tx := e.begin(ReadCommitted)
			some := scan(t, tx, read.Spec{Table: tbl})
			require.NoError(t, tx.Delete(bg, tbl, locatorsOf(some[100:120]), vector.Rows{N: 20}, nil))
			require.NoError(t, tx.Statement(bg))
			require.NoError(t, tx.Insert(bg, tbl, batchOf([]row{{1, -1, "b", 9}, {1, 1000, "a", 9}, {1, 5, "d", 9}})))
			require.NoError(t, tx.Statement(bg))
			check(tx)
			check(old)
			require.NoError(t, tx.Commit(bg))
			check(old)
			require.NoError(t, old.Rollback(bg))
			tx = e.begin(ReadCommitted)
			check(tx)
			require.NoError(t, tx.Rollback(bg))
		})
	}
}

// A scan is small by the rows that it reads, of which a Lead leaves few, and by its shards. Those of one series share a unit.
func TestSmall(t *testing.T) {
	e := newEnv(t, nil)
	tbl := e.table(func(t *schema.Table) { t.OrderBy, t.Origin = []int{2, 0}, 1 })
	var rows []row
	for i := range int64(3200) {
		rows = append(rows, row{i%2*1e6 + 1, i, "a", 0})
	}
	e.insert(tbl, rows...)
	tx := e.begin(ReadCommitted)
	a := vector.StringDatum("a")
	for _, c := range []struct {
		hi    int64
		lead  []vector.Datum
		takes int64
	}{{1, nil, 0}, {2, nil, 1600 + localscan.ShardRows}, {2e6, nil, 2 * (1600 + localscan.ShardRows)}, {2e6, []vector.Datum{a}, 2*25 + localscan.ShardRows*9/8}} {
		sc, err := tx.Scan(bg, read.Spec{Table: tbl, Columns: []int{1}, Lo: 1, Hi: c.hi, Leads: c.lead})
		require.NoError(t, err)
		require.True(t, sc.Small(c.takes), "%+v", c)
		require.False(t, c.takes > 0 && sc.Small(c.takes-1), "%+v", c)
		require.NoError(t, sc.Close())
	}
	require.NoError(t, tx.Commit(bg))
}
