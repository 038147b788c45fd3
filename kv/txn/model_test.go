package txn

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// shapes are tables whose keys are judged and whose rows are spread in every way that
// there is.
var shapes = []struct {
	name   string
	change func(*schema.Table)
}{
	{"no key", func(t *schema.Table) {}},
	{"no key, order, cap", func(t *schema.Table) { t.OrderBy, t.MaxRows = []int{2, 0}, 3 }},
	{"no key, order in the keys", func(t *schema.Table) { t.OrderBy, t.OrderedKeys = []int{2, 0}, true }},
	{"no key, order", func(t *schema.Table) { t.OrderBy = []int{2, 0} }},
	{"no key, partitions", func(t *schema.Table) { t.Partitions, t.PartitionBy = 3, []int{2} }},
	{"no key, no time", func(t *schema.Table) { t.Time, t.Width, t.Partitions = -1, 0, 4 }},
	{"key with time", func(t *schema.Table) { t.Key = []int{1, 0} }},
	{"key with time, packed", func(t *schema.Table) { t.Key, t.Origin = []int{1, 0}, 500_000 }},
	{"key with time, cap", func(t *schema.Table) { t.Key, t.MaxRows = []int{0, 1}, 3 }},
	{"key with time, partitions", func(t *schema.Table) { t.Key, t.Partitions, t.PartitionBy = []int{1, 0}, 2, []int{1} }},
	{"key with time, partitions by another column", func(t *schema.Table) { t.Key, t.Partitions, t.PartitionBy = []int{1, 0}, 2, []int{2} }},
	{"key without time", func(t *schema.Table) { t.Key = []int{1} }},
	{"key without time, packed", func(t *schema.Table) { t.Key, t.Origin = []int{1}, 500_000 }},
	{"key without time, cap", func(t *schema.Table) { t.Key, t.MaxRows = []int{1}, 2 }},
	{"keyed", func(t *schema.Table) { t.Time, t.Width, t.Partitions, t.Key = -1, 0, 4, []int{1} }},
	{"keyed, cap", func(t *schema.Table) { t.Time, t.Width, t.Partitions, t.Key, t.MaxRows = -1, 0, 2, []int{1}, 2 }},
}

// model is what a table should be.
type model struct {
	tbl  *schema.Table
	now  int // commits so far
	rows map[string]row
	// changed is the commit that last touched a row.
	changed map[string]int
	// snapshots are what earlier statements have seen committed.
	snapshots []modelSnapshot
}

// id names a row for ever: by its key, or by v, which no test changes.
func (m *model) id(r row) string {
	if len(m.tbl.Key) == 0 {
		return fmt.Sprint(r.v)
	}
	id := ""
	for _, o := range m.tbl.Key {
		id += fmt.Sprint([]any{r.ts, r.id, r.host, r.v}[o], "/")
	}
	return id
}

// modelTxn is what a transaction should be.
type modelTxn struct {
	// hasReused means that it has inserted a key that was deleted after its snapshot.
	hasReused bool
	tx        *Txn
	iso       Isolation
	base      map[string]row // committed at the read timestamp
	at        int            // the commit it is of
	log       []modelWrite
	seen      int // writes that the statement sees
	// points are savepoints and how many writes there were.
	points []modelPoint
}

type modelPoint struct {
	mark Mark
	n    int
}

// modelWrite is a write and what must hold for it to commit.
type modelWrite struct {
	id     string
	row    *row // nil: removed
	absent bool // there must be no row, and none removed after at
	checks bool
	at     int
}

// view is what the statement should see.
func (x *modelTxn) view() map[string]row {
	v := maps.Clone(x.base)
	for _, w := range x.log[:x.seen] {
		if w.row == nil {
			delete(v, w.id)
		} else {
			v[w.id] = *w.row
		}
	}
	return v
}

// own returns what the transaction's writes make of a row.
func (x *modelTxn) own(id string) (state keyState) {
	for _, w := range x.log {
		if w.id == id {
			state = keyLive
			if w.row == nil {
				state = keyRemoved
			}
		}
	}
	return state
}

// refusals returns why the transaction cannot commit now.
func (x *modelTxn) refusals(m *model) (duplicate, conflict bool) {
	for _, w := range x.log {
		if !w.checks {
			continue
		}
		_, live := m.rows[w.id]
		switch {
		case w.absent && live:
			duplicate = true
		case m.changed[w.id] > w.at:
			conflict = true
		}
	}
	return duplicate, conflict
}

func (m *model) commit(x *modelTxn) {
	if len(x.log) == 0 {
		return
	}
	m.now++
	m.rows = maps.Clone(m.rows)
	for _, w := range x.log {
		m.changed[w.id] = m.now
		if w.row == nil {
			delete(m.rows, w.id)
		} else {
			m.rows[w.id] = *w.row
		}
	}
}

// Random transactions beside each other, over tables of every shape, read and write
// what a map says, at their read timestamps, with their own writes and savepoints; and
// commit exactly when nobody was faster (X2 – X4), while old versions are collected,
// segments written, and indexes built and dropped, in each of the configurations. Now and then the
// node crashes. Histories that fail are shrunk, and kept in testdata/rapid.
func TestModel(t *testing.T) {
	gotest.Slow(t)
	var envs []*env
	for _, c := range configurations {
		envs = append(envs, newEnv(t, func(o *Options) {
			o.UnitShards = 2
			c.tune(o)
		}))
	}
	rapid.Check(t, func(t *rapid.T) {
		shape := shapes[rapid.IntRange(0, len(shapes)-1).Draw(t, "shape")]
		c := rapid.IntRange(0, len(envs)-1).Draw(t, "configuration")
		t.Log(shape.name, "/", configurations[c].name)
		e, filled := envs[c], 0
		tbl := e.table(func(tbl *schema.Table) {
			shape.change(tbl)
			switch rapid.IntRange(0, 9).Draw(t, "kind") {
			case 4:
				filled = *modelSlices
			case 5:
				tbl.Width *= 1000 // one for nearly all
			}
			if filled == 0 && rapid.Bool().Draw(t, "indexes") {
				tbl.Indexes = testIndexes()
			}
		})
		runModel(t, e, tbl, filled)
		require.NoError(t, errors.Join(e.catalog.DropTable(bg, tbl.ID), e.db.Shards.DropTable(bg, tbl.ID)))
	})
}

var modelSlices = flag.Int("slices", 30, "that some tables of TestModel have from the start")

// configurations are those of TestModel. Beside what they say, segments are written as shards come to rest.
var configurations = []struct {
	name string
	tune func(*Options)
}{
	{"writes in memory", func(*Options) {}},
	{"every piece staged, tiny row groups", func(o *Options) { o.StageBytes, o.groupRows, o.hotWrites, o.heads = 1, 2, 1, eagerHeads }},
	{"many changes over segments, small row groups", func(o *Options) { o.SealQuiet, o.groupRows = -1, 5 }},
	{"shards too small for patches", func(o *Options) { o.SealQuiet, o.groupRows, o.searchRows = -1, 5, 7 }},
	{"blocks too small for segments", func(o *Options) { o.SealRows = 8 }},
	{"versions alone", func(o *Options) { o.SealQuiet, o.packRows, o.SealRows = -1, -1, math.MaxInt64 }},
}

// testIndexes are indexes with entries of every homing: in the row's shard, in the
// first one of its place, and in shards of homes. v is never changed and never twice,
// so the unique ones refuse nothing.
func testIndexes() []schema.Index {
	key := func(o int) schema.IndexKey { return schema.IndexKey{Column: o} }
	desc := schema.IndexKey{Column: 2, Desc: true, NullsFirst: true}
	return []schema.Index{
		{Name: "host", Keys: []schema.IndexKey{desc}, State: schema.IndexReady},
		{Name: "v", Unique: true, Keys: []schema.IndexKey{key(3)}, State: schema.IndexReady},
		{Name: "all", Unique: true, Keys: []schema.IndexKey{key(0), key(1), key(2), key(3)}, State: schema.IndexReady},
		{Name: "due", Keys: []schema.IndexKey{key(2), {Column: 0, Desc: true}}, State: schema.IndexReady},
		{Name: "cover", Keys: []schema.IndexKey{key(2), key(0), key(3), key(1)}, State: schema.IndexReady},
	}
}

// checkOrder compares what comes in the order of an index with the rows that there should
// be, sorted by its keys behind the first skip; those that agree in them by the primary key.
func checkOrder(t *rapid.T, tx *Txn, tbl *schema.Table, want []row, index string, ranges []read.IndexRange, skip int) {
	x := tbl.IndexNamed(tbl.Name + "_" + index)
	if x == nil || x.State == schema.IndexImplied {
		return
	}
	compareIn := func(a, b row, keys []schema.IndexKey) int {
		for _, k := range keys {
			var c int
			switch k.Column {
			case 0:
				if (a.ts == null) != (b.ts == null) {
					if (a.ts == null) == k.NullsFirst {
						return -1
					}
					return 1
				}
				c = cmp.Compare(a.ts, b.ts)
			case 1:
				c = cmp.Compare(a.id, b.id)
			case 2:
				c = cmp.Compare(a.host, b.host)
			case 3:
				c = cmp.Compare(a.v, b.v)
			}
			if k.Desc {
				c = -c
			}
			if c != 0 {
				return c
			}
		}
		return 0
	}
	compare := func(a, b row) int {
		if c := compareIn(a, b, x.Keys[skip:]); c != 0 {
			return c
		}
		for _, o := range tbl.Key {
			if c := cmp.Compare([]int64{a.ts, a.id}[o], []int64{b.ts, b.id}[o]); c != 0 {
				return c
			}
		}
		return 0
	}
	for _, desc := range []bool{false, true} {
		s := read.Spec{Table: tbl, Index: x.ID, Ranges: ranges, Order: read.Order{By: read.IndexOrder, Desc: desc, Skip: skip}}
		got, err := readInOrder(tx, s)
		require.NoError(t, err)
		if desc {
			slices.Reverse(got)
		}
		require.True(t, slices.IsSortedFunc(got, compare), "index %s, %+v: %v", index, s.Order, got)
		sorted := slices.Clone(got)
		slices.SortFunc(got, compareRows)
		requireRows(t, want, got, "index %s, %+v", index, s.Order)
		if skip > 0 {
			continue
		}
		// The first of each group is as good as the first of those that agree.
		if desc {
			slices.Reverse(sorted)
		}
		s.Order.Groups = rapid.IntRange(1, len(x.Keys)).Draw(t, "groups")
		s.Order.Wanted = rapid.IntRange(0, 5).Draw(t, "wanted")
		same := func(a, b row) bool { return compareIn(a, b, x.Keys[:s.Order.Groups]) == 0 }
		firsts := slices.CompactFunc(sorted, same)
		got, err = readInOrder(tx, s)
		require.NoError(t, err)
		require.True(t, slices.EqualFunc(firsts, got, func(a, b row) bool { return compareIn(a, b, x.Keys) == 0 }), "index %s, %+v: %v, not %v", index, s.Order, got, firsts)
	}
}

// checkIndexes compares what is found through each index with the rows that there
// should be: all of them, those of one host, and those in a range of v.
func checkIndexes(t *rapid.T, tx *Txn, tbl *schema.Table, want []row) {
	if len(tbl.Indexes) == 0 {
		return
	}
	host, v := rapid.SampledFrom([]string{"a", "b", ""}).Draw(t, "host"), rapid.Int64Range(0, 30).Draw(t, "v")
	for i, c := range []struct {
		index string
		keep  func(row) bool
		rng   []read.IndexRange
	}{
		{"host", func(row) bool { return true }, []read.IndexRange{{}}},
		{"v", func(row) bool { return true }, []read.IndexRange{{}}},
		{"all", func(row) bool { return true }, []read.IndexRange{{}}},
		{"cover", func(row) bool { return true }, []read.IndexRange{{}}},
		{"host", func(r row) bool { return r.host == host }, []read.IndexRange{{Equal: []vector.Datum{vector.StringDatum(host)}}}},
		{"host", func(r row) bool { return r.host < host }, []read.IndexRange{{Hi: &read.IndexBound{Value: vector.StringDatum(host), Strict: true}}}},
		{"host", func(r row) bool { return r.host >= host }, []read.IndexRange{{Lo: &read.IndexBound{Value: vector.StringDatum(host), Strict: false}}}},
		{"v", func(r row) bool { return r.v == v }, []read.IndexRange{{Equal: []vector.Datum{vector.IntDatum(v)}}}},
		{"v", func(r row) bool { return r.v > v && r.v <= v+5 }, []read.IndexRange{{Lo: &read.IndexBound{Value: vector.IntDatum(v), Strict: true}, Hi: &read.IndexBound{Value: vector.IntDatum(v + 5), Strict: false}}}},
		{"host", func(row) bool { return true }, []read.IndexRange{{NotNull: true}}},
		{"all", func(r row) bool { return r.ts != null }, []read.IndexRange{{NotNull: true}}},
		{"all", func(r row) bool { return r.ts == null }, []read.IndexRange{{Equal: []vector.Datum{vector.NullDatum}}}},
		{"host", func(r row) bool { return r.host != "a" }, []read.IndexRange{{Equal: []vector.Datum{vector.StringDatum("b")}}, {Equal: []vector.Datum{vector.StringDatum("")}}}},
		{"v", func(r row) bool { return r.v == v || r.v > v+2 }, []read.IndexRange{{Equal: []vector.Datum{vector.IntDatum(v)}}, {Lo: &read.IndexBound{Value: vector.IntDatum(v + 2), Strict: true}}}},
		{"v", func(row) bool { return false }, []read.IndexRange{{Lo: &read.IndexBound{Value: vector.IntDatum(v + 2), Strict: true}, Hi: &read.IndexBound{Value: vector.IntDatum(v), Strict: true}}}},
	} {
		x := tbl.IndexNamed(tbl.Name + "_" + c.index)
		if x == nil || x.State == schema.IndexImplied {
			continue
		}
		rows, err := tryScan(tx, read.Spec{Table: tbl, Index: x.ID, Ranges: c.rng})
		require.NoError(t, err)
		some := slices.DeleteFunc(slices.Clone(want), func(r row) bool { return !c.keep(r) })
		requireRows(t, some, rowsOf(rows), "%d: index %s", i, c.index)
		checkOrder(t, tx, tbl, some, c.index, c.rng, 0)
	}
	if x := tbl.IndexNamed(tbl.Name + "_cover"); x != nil {
		rows, err := tryScan(tx, read.Spec{Table: tbl})
		require.NoError(t, err)
		entries, err := tryScan(tx, read.Spec{Table: tbl, Index: x.ID, Ranges: []read.IndexRange{{}}})
		require.NoError(t, err)
		require.Equal(t, rows, entries, "entries name their rows")
	}
	var hosts []read.IndexRange // in the order of the index
	some := slices.DeleteFunc(slices.Clone(want), func(r row) bool { return r.host == "a" })
	for _, h := range []string{"", "b"} {
		hosts = append(hosts, read.IndexRange{Equal: []vector.Datum{vector.StringDatum(h)}})
	}
	for skip := range 2 {
		checkOrder(t, tx, tbl, some, "due", hosts, skip)
	}
	at := slices.DeleteFunc(some, func(r row) bool { return r.ts == null || r.ts > 1e6 })
	for i := range hosts {
		hosts[i].Hi = &read.IndexBound{Value: vector.IntDatum(1e6), Strict: false}
	}
	checkOrder(t, tx, tbl, at, "due", hosts, 1)
}

// runModel plays a history on a table that begins with a row in each of so many slices.
func runModel(t *rapid.T, e *env, tbl *schema.Table, filled int) {
	m := &model{tbl: tbl, rows: map[string]row{}, changed: map[string]int{}}
	var open []*modelTxn
	nextV := int64(0)
	for i := range int64(filled) {
		nextV++
		r := row{(i - 2) * 1e6, nextV, "b", nextV}
		m.rows[m.id(r)] = r
	}
	for rows := range slices.Chunk(slices.SortedFunc(maps.Values(m.rows), compareRows), vector.MaxRows) {
		e.insert(tbl, rows...)
	}
	// Open transactions keep shards from being released, so some histories begin with released shards.
	if filled == 0 && tbl.MaxRows == 0 && rapid.Bool().Draw(t, "released") {
		for i := range int64(18) {
			nextV++
			r := row{(i/6 - 1) * 1e6, 1 + i%6, []string{"b", "", "a"}[i*i%5%3], nextV}
			m.rows[m.id(r)] = r
		}
		e.insert(tbl, slices.SortedFunc(maps.Values(m.rows), compareRows)...)
		for range 2 {
			require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
		}
	}
	// chosen draws a few of many rows, and half of few.
	chosen := func(of int, what string) bool { return rapid.IntRange(0, 1+of/20).Draw(t, what) == 1 }
	drawRow := func() row {
		nextV++
		r := row{
			rapid.Int64Range(-2, 3).Draw(t, "slice") * 1e6, rapid.Int64Range(1, 6).Draw(t, "id"),
			rapid.SampledFrom([]string{"a", "b", ""}).Draw(t, "host"), nextV,
		}
		if rapid.IntRange(0, 9).Draw(t, "null time") == 0 && !slices.Contains(tbl.Key, 0) {
			r.ts = null
		}
		return r
	}
	statement := func(x *modelTxn) {
		require.NoError(t, x.tx.Statement(bg))
		if x.iso == ReadCommitted || x.base == nil {
			x.base, x.at = m.rows, m.now
			m.snapshots = append(m.snapshots, modelSnapshot{x.tx.Snapshot.ReadTS(), m.rows})
		}
		x.seen = len(x.log)
	}
	drop := func(x *modelTxn) { open = slices.DeleteFunc(open, func(o *modelTxn) bool { return o == x }) }
	finish := func(x *modelTxn, commit bool) {
		drop(x)
		if !commit {
			require.NoError(t, x.tx.Rollback(bg))
			return
		}
		duplicate, conflict := x.refusals(m)
		err := x.tx.Commit(bg)
		switch {
		case !duplicate && !conflict:
			require.NoError(t, err)
			m.commit(x)
		case errors.Is(err, ErrDuplicateKey):
			require.True(t, duplicate, "%v", err)
		default:
			require.ErrorIs(t, err, ErrConflict)
			require.True(t, conflict, "%v", err)
		}
	}
	// check compares a scan with the model, and returns its rows.
	check := func(x *modelTxn) (rows []found, view map[string]row) {
		view = x.view()
		spec := read.Spec{Table: tbl}
		rows, err := tryScan(x.tx, spec)
		require.NoError(t, err)
		want := slices.SortedFunc(maps.Values(view), compareRows)
		requireRows(t, want, rowsOf(rows))
		checkIndexes(t, x.tx, tbl, want)
		m.checkChanges(t, x.tx, view)
		if len(tbl.Key) > 0 {
			n := rapid.IntRange(1, len(tbl.Key)).Draw(t, "key columns")
			r := drawRow()
			all := []int64{r.ts, r.id}
			for _, o := range tbl.Key[:n] {
				spec.Key = append(spec.Key, vector.IntDatum(all[o]))
			}
			last := n - 1
			has := func(w row, keys int) bool {
				return !slices.ContainsFunc(tbl.Key[:keys], func(o int) bool { return []int64{w.ts, w.id}[o] != all[o] })
			}
			found, err := tryScan(x.tx, spec)
			require.NoError(t, err)
			one := slices.DeleteFunc(slices.Clone(want), func(w row) bool { return !has(w, n) })
			requireRows(t, one, rowsOf(found), "key %v", spec.Key)

			// The same with several values of its last column.
			column := func(w row) int64 { return []int64{w.ts, w.id}[tbl.Key[last]] }
			values := []int64{column(r)}
			for _, w := range want {
				if !slices.Contains(values, column(w)) && chosen(len(want), "value") {
					values = append(values, column(w))
				}
			}
			var listed []vector.Datum
			for _, v := range values {
				listed = append(listed, vector.IntDatum(v))
			}
			spec.Key = spec.Key[:last]
			spec.KeyRanges = keyList(spec.Key, listed)
			found, err = tryScan(x.tx, spec)
			require.NoError(t, err)
			other := func(w row) bool { return !slices.Contains(values, column(w)) }
			want = slices.DeleteFunc(want, func(w row) bool { return !has(w, last) || other(w) })
			got := rowsOf(found)
			if filled > 0 { // so many shards may be read in whole
				got = slices.DeleteFunc(got, other)
			}
			requireRows(t, want, got, "key %v, one of %v", spec.Key, values)
		}
		return rows, view
	}
	// write adds what the model knows of a write.
	remove := func(x *modelTxn, id string) {
		x.log = append(x.log, modelWrite{id: id, checks: true, at: x.at})
	}
	// alone says that Commit judges the key, whatever was there when the statement began.
	// It returns the error that the write must report, nil for none.
	add := func(x *modelTxn, r row, alone bool) error {
		id := m.id(r)
		w := modelWrite{id: id, row: &r, at: x.at}
		if len(tbl.Key) > 0 {
			switch x.own(id) {
			case keyLive:
				return ErrDuplicateKey
			case keyUntouched:
				if _, live := m.rows[id]; live && !alone {
					return ErrDuplicateKey
				}
				isReused := m.changed[id] > x.at && !alone // the key was deleted after the snapshot
				if isReused && (x.tx.isolation == ReadCommitted || x.tx.CallerRetries) {
					return ErrConflict
				}
				x.hasReused = x.hasReused || isReused
				if w.absent, w.checks = true, true; alone || isReused {
					w.at = m.now
				}
			}
		}
		x.log = append(x.log, w)
		return nil
	}
	// wrote ends a write that failed or not, as the model says. want joins the errors of all rows,
	// because the rows of a batch are checked in any order.
	wrote := func(x *modelTxn, want, err error) {
		if want == nil {
			require.NoError(t, err)
			if x.hasReused { // its snapshot may now have two rows with one key, which the model cannot represent
				finish(x, true)
			}
			return
		}
		if errors.Is(err, ErrConflict) {
			require.ErrorIs(t, want, ErrConflict)
		} else {
			require.ErrorIs(t, want, ErrDuplicateKey, "got %v", err)
			var d *DuplicateKeyError
			require.ErrorAs(t, err, &d)
			require.Len(t, d.Key, len(tbl.Key))
		}
		if len(x.points) == 0 || x.hasReused {
			finish(x, false)
			return
		}
		p := x.points[len(x.points)-1]
		require.NoError(t, x.tx.RollbackTo(p.mark))
		x.log = x.log[:p.n]
		x.seen = min(x.seen, p.n)
	}
	// upsert is INSERT … ON CONFLICT DO UPDATE in a transaction of its own.
	upsert := func(r row) {
		x := &modelTxn{tx: e.db.Begin(ReadCommitted)}
		statement(x)
		in := vector.NewBuilder(vector.Bytes)
		require.NoError(t, x.tx.Conflicts(bg, tbl, 0, batchOf([]row{r}), in))
		old, live := m.rows[m.id(r)]
		require.Equal(t, live, !in.Columns()[0].IsNull(0), "%v", r)
		if live {
			r.v = old.v
			require.NoError(t, x.tx.Update(bg, tbl, in.Columns()[0], batchOf([]row{r}), batchOf([]row{old})))
		} else {
			require.NoError(t, x.tx.Insert(bg, tbl, batchOf([]row{r})))
		}
		x.log = []modelWrite{{id: m.id(r), row: &r}}
		finish(x, true)
	}
	for range rapid.IntRange(1, 25).Draw(t, "steps") {
		if len(tbl.Key) > 0 && rapid.IntRange(0, 4).Draw(t, "upsert") == 1 {
			upsert(drawRow())
		}
		if rapid.IntRange(0, 19).Draw(t, "flush") == 1 {
			require.NoError(t, e.data.Flush())
		}
		if rapid.IntRange(0, 29).Draw(t, "crash") == 0 {
			for len(open) > 0 {
				finish(open[0], false)
			}
			e.crash(rapid.IntRange(0, 100).Draw(t, "unsynced"), uint64(nextV))
		}
		if rapid.IntRange(0, 14).Draw(t, "index change") == 0 {
			for len(open) > 0 {
				finish(open[0], true)
			}
			x := rapid.SampledFrom(testIndexes()).Draw(t, "index")
			e.tables++
			x.ID, x.Name = schema.TableID(1<<20+e.tables), tbl.Name+"_"+x.Name
			require.NoError(t, e.changeIndex(tbl.ID, x))
			tbl = e.catalog.Table(tbl.ID)
			m.tbl = tbl
		}
		var x *modelTxn
		if len(open) < 3 {
			x = &modelTxn{iso: Isolation(rapid.IntRange(0, 1).Draw(t, "isolation"))}
			x.tx = e.db.Begin(x.iso)
			open = append(open, x)
		} else {
			x = rapid.SampledFrom(open).Draw(t, "transaction")
		}
		statement(x)
		if e.db.opts.hotWrites == 1 {
			require.NoError(t, e.packHot())
		}
		if rapid.IntRange(0, 3).Draw(t, "collect") == 0 {
			_, err := e.db.Garbage.Collect(bg)
			require.NoError(t, err)
		}
		if rapid.IntRange(0, 7).Draw(t, "seal") == 0 {
			require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
		}
		if d, c := x.refusals(m); (d || c) && x.iso == ReadCommitted {
			// It cannot commit, and its own writes lie over rows of others.
			finish(x, true)
			continue
		}
		rows, _ := check(x)
		switch op := rapid.IntRange(0, 9).Draw(t, "op"); {
		case op <= 3:
			var batch []row
			var want error
			x.tx.setRetried(x.tx.buffered.Bytes() == 0 && len(x.points) == 0 && rapid.Bool().Draw(t, "alone"))
			for range rapid.IntRange(1, 7).Draw(t, "rows") {
				r := drawRow()
				batch = append(batch, r)
				want = errors.Join(want, add(x, r, x.tx.CallerRetries))
			}
			if rapid.Bool().Draw(t, "expect") {
				require.NoError(t, x.tx.Expect(bg, tbl, slices.Values([]*vector.Batch{batchOf(batch[:1]), batchOf(batch)})))
			}
			if wrote(x, want, x.tx.Insert(bg, tbl, batchOf(batch))); want == nil && x.tx.CallerRetries {
				finish(x, true)
			}
		case op <= 5 && len(rows) > 0:
			var some []found
			var batch []row
			for _, f := range rows {
				if chosen(len(rows), "update") {
					some = append(some, f)
				}
			}
			if len(some) == 0 {
				break
			}
			// Moved rows go away first and come back after, all of a batch at once.
			var moved []row
			for _, f := range some {
				r := drawRow()
				r.v = f.v
				if rapid.Bool().Draw(t, "stay") {
					r.ts, r.id = f.ts, f.id
				}
				batch = append(batch, r)
				if m.id(r) != m.id(f.row) {
					remove(x, m.id(f.row))
					moved = append(moved, r)
					continue
				}
				x.log = append(x.log, modelWrite{id: m.id(r), row: &r, checks: true, at: x.at})
			}
			var want error
			for _, r := range moved {
				want = errors.Join(want, add(x, r, false))
			}
			err := x.tx.Update(bg, tbl, locatorsOf(some), batchOf(batch), batchOf(rowsOf(some)))
			if errors.Is(err, ErrConflict) && !errors.Is(want, ErrConflict) { // it is told in the place of a duplicate
				require.True(t, slices.ContainsFunc(some, func(f found) bool { return m.changed[m.id(f.row)] > x.at }), "%v", err)
				finish(x, false)
				break
			}
			wrote(x, want, err)
		case op <= 6 && len(rows) > 0:
			var sel []uint16
			for i, f := range rows {
				if chosen(len(rows), "delete") {
					sel = append(sel, uint16(i))
					remove(x, m.id(f.row))
				}
			}
			if sel != nil {
				require.NoError(t, x.tx.Delete(bg, tbl, locatorsOf(rows), vector.Rows{N: len(rows), Sel: sel}, batchOf(rowsOf(rows))))
			}
		case op == 7 && len(x.points) < 3:
			x.points = append(x.points, modelPoint{x.tx.Savepoint(), len(x.log)})
		case op == 8 && len(x.points) > 0:
			i := rapid.IntRange(0, len(x.points)-1).Draw(t, "savepoint")
			p := x.points[i]
			x.points = x.points[:i+1]
			require.NoError(t, x.tx.RollbackTo(p.mark))
			x.log = x.log[:p.n]
			x.seen = min(x.seen, p.n)
		default:
			finish(x, rapid.IntRange(0, 4).Draw(t, "commit") > 0)
		}
		if slices.Contains(open, x) && rapid.Bool().Draw(t, "again") {
			check(x) // the statement does not see its own writes
		}
	}
	for len(open) > 0 {
		finish(open[0], true)
	}
	x := &modelTxn{tx: e.db.Begin(ReadCommitted)}
	statement(x)
	open = append(open, x)
	check(x)
	finish(x, true)
	checkShards(t, e, tbl, len(m.rows))
}

// checkShards asserts that the groups count the rows right and no shard is over the
// cap.
func checkShards(t require.TestingT, e *env, tbl *schema.Table, want int) {
	var rows, reserved int64
	deadline := time.Now().Add(5 * time.Second)
	for again := true; again; time.Sleep(time.Millisecond) {
		rows, reserved = 0, 0
		for _, s := range e.cluster.View().AllShards(tbl.ID) {
			st, ok := e.host.Group(s.Group).Shard(s.ID)
			require.True(t, ok)
			rows, reserved = rows+st.Rows, reserved+st.Reserved
			if tbl.MaxRows > 0 {
				require.LessOrEqual(t, st.Rows, tbl.MaxRows)
			}
		}
		again = (int(rows) != want || reserved != 0) && time.Now().Before(deadline)
	}
	require.EqualValues(t, want, rows)
	require.Zero(t, reserved)
}

// A transaction can insert a key that its snapshot still has and that another transaction has deleted
// since. An index scan must not return the new row twice then, once through the old row's entry.
func TestInsertOfKeyDeletedAfterSnapshot(t *testing.T) {
	e := newEnv(t, nil)
	for _, shape := range shapes {
		tbl := e.table(func(tbl *schema.Table) {
			shape.change(tbl)
			tbl.Indexes = testIndexes()
		})
		if len(tbl.Key) == 0 {
			continue
		}
		old := row{0, 1, "b", 1}
		e.insert(tbl, old)
		reader := e.begin(RepeatableRead)

		deleter := e.begin(ReadCommitted)
		rows := scan(t, deleter, read.Spec{Table: tbl})
		require.NoError(t, deleter.Delete(bg, tbl, locatorsOf(rows), vector.Rows{N: 1}, batchOf([]row{old})))
		require.NoError(t, deleter.Commit(bg))

		fresh := row{0, 1, "", 2}
		byHost := read.Spec{Table: tbl, Index: tbl.IndexNamed(tbl.Name + "_host").ID, Ranges: []read.IndexRange{{}}}
		before := reader.Savepoint()
		require.NoError(t, reader.Insert(bg, tbl, batchOf([]row{fresh})), shape.name)
		require.NoError(t, reader.RollbackTo(before))
		require.NoError(t, reader.Statement(bg))
		require.Equal(t, []row{old}, rowsOf(scan(t, reader, byHost)), shape.name)

		require.NoError(t, reader.Insert(bg, tbl, batchOf([]row{fresh})), shape.name)
		require.NoError(t, reader.Statement(bg))
		isOld := func(r row) bool { return r == old } // which stays visible if the new row is in another shard
		require.Equal(t, []row{fresh}, slices.DeleteFunc(rowsOf(scan(t, reader, byHost)), isOld), shape.name)
		require.NoError(t, reader.Commit(bg))
		require.Equal(t, []row{fresh}, e.all(tbl), shape.name)
		require.Empty(t, e.check(tbl), shape.name)
	}
}

// requireRows is require.Equal for rows. It formats them only if they differ, because the models
// compare millions of them.
func requireRows(t require.TestingT, want, got []row, message ...any) {
	if !slices.Equal(want, got) {
		require.Equal(t, fmt.Sprint(want), fmt.Sprint(got), message...)
	}
}
