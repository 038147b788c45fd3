package mvcc

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Rows with primary keys of any columns lie in parts, over which some are changed, removed and added:
// ranges of keys and single ones read as a map says, and so does what says which rows a part has lost.
func TestKeyedParts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		data := openData(t)
		defer func() { require.NoError(t, data.Close()) }()
		tbl := &schema.Table{ID: 9, Time: 0, Width: 1, Partitions: 1, Columns: []schema.Column{{ID: 3, Type: types.Of(types.Timestamp)}, {ID: 1, Type: types.Of(types.Int4)}}}
		tbl.Key = []int{0}
		for i := range rapid.IntRange(0, 2).Draw(t, "key columns") {
			typ := types.Of(rapid.SampledFrom(columnTypes).Draw(t, "type"))
			tbl.Columns = append(tbl.Columns, schema.Column{ID: schema.ColumnID(4 + i), Type: typ})
			tbl.Key = slices.Insert(tbl.Key, rapid.IntRange(0, len(tbl.Key)).Draw(t, "place"), 2+i)
		}
		c, err := NewCodec(tbl)
		require.NoError(t, err)
		if !c.Packs() {
			t.Skip("such a key has no parts")
		}
		const group = 4
		shard := schema.ShardID{Table: 9, Start: 5}
		prefix := keys.AppendRowPrefix(nil, group, shard)
		from, to := keys.ShardBounds(group, shard)
		state := map[string]int64{} // locator → value
		e := NewEncoder(c)
		// write makes rows with the value of column 1 and returns their locators.
		write := func(n int, v int64) (locators []string, rows *vector.Builder) {
			rows = vector.NewBuilder(kindsOf(tbl)...)
			for range n {
				r := make([]vector.Datum, len(tbl.Columns))
				for o := range r {
					r[o] = drawValue(t, tbl.Columns[o].Type, false)
				}
				r[1] = vector.IntDatum(v)
				require.NoError(t, rows.AppendDatums(r))
			}
			e.Load(rows.Batch())
			for i := range n {
				locators = append(locators, string(prefix)+string(e.Key(i)))
			}
			return locators, rows
		}
		b := data.NewBatch()
		locators, _ := write(rapid.IntRange(1, 300).Draw(t, "rows"), 1)
		order := make([]uint16, 0, len(locators))
		for i, l := range locators {
			if _, ok := state[l]; !ok {
				order = append(order, uint16(i))
			}
			state[l] = 1
		}
		slices.SortFunc(order, func(a, b uint16) int { return strings.Compare(locators[a], locators[b]) })
		for len(order) > 0 {
			n := rapid.IntRange(1, len(order)).Draw(t, "part")
			w := Write{Shard: shard, Kind: Pack, Key: []byte(locators[order[0]][keys.RowOffset:]), Value: e.AppendPart(nil, order[:n], nil)}
			_, err := w.Put(b, group, 10)
			require.NoError(t, err)
			order = order[n:]
		}
		packed := maps.Clone(state)
		gone := map[string]bool{}
		var ws WriteSet
		ws.Begin(shard, 1)
		for _, l := range slices.Sorted(maps.Keys(state)) {
			if rapid.IntRange(0, 9).Draw(t, "delete") == 0 {
				ws.Add(Delete, Unchanged, []byte(l[keys.RowOffset:]), nil)
				delete(state, l)
				gone[l] = true
			}
		}
		more, _ := write(rapid.IntRange(1, 9).Draw(t, "more"), 2)
		for i, l := range more {
			_, size := e.Fit([]uint16{uint16(i)}, 1<<20)
			e.AppendWrites(&ws, Replace, None, []uint16{uint16(i)}, size, nil)
			state[l] = 2
			gone[l] = true
		}
		require.NoError(t, applyWrites(b, group, ws.Bytes(), 20))
		require.NoError(t, data.Apply(b))
		require.NoError(t, b.Close())

		known := slices.Sorted(maps.Keys(packed))
		bound := func(end []byte) []byte {
			l := rapid.SampledFrom(known).Draw(t, "bound")
			n := rapid.IntRange(keys.RowOffset, len(l)).Draw(t, "length")
			if n == keys.RowOffset {
				return end
			}
			if rapid.Bool().Draw(t, "after") {
				return keys.AppendAfter(nil, []byte(l[:n]))
			}
			return keys.AppendEnd([]byte(l[:n]))
		}
		check := func(at schema.Timestamp) {
			now := map[schema.Timestamp]map[string]int64{15: packed, 25: state}[at]
			sc, err := NewScanner(NewSource(data, nil, nil).Live(), c, at, true)
			require.NoError(t, err)
			defer func() { require.NoError(t, sc.Close()) }()
			seek := NewSeeker(NewSource(data, nil, nil).Live())
			defer func() { require.NoError(t, seek.Close()) }()
			var m Morsel
			read := func() (rows []string) {
				var out vector.Vector
				require.NoError(t, m.Decode(1, 0, m.Rows(), &out))
				for i := range m.Rows() {
					rows = append(rows, fmt.Sprintf("%x=%d", m.LocatorOf(i), out.Int(i)))
				}
				m.Reset()
				return rows
			}
			for range 5 {
				lo, hi := bound(from), bound(to)
				if bytes.Compare(lo, hi) > 0 {
					lo, hi = hi, lo
				}
				var want []string
				for _, l := range slices.Sorted(maps.Keys(now)) {
					if l >= string(lo[:len(lo)-1]) && l < string(hi[:len(hi)-1]) {
						want = append(want, fmt.Sprintf("%x=%d", l, now[l]))
					}
				}
				sc.Seek(lo, hi, nil)
				_, err := sc.Fill(&m)
				require.NoError(t, err)
				require.Equal(t, want, read(), "[%x, %x) at %d", lo, hi, at)
			}
			for _, l := range slices.Concat(known, more) {
				v, there := now[l]
				sc.SeekKey([]byte(l), nil)
				_, err := sc.Fill(&m)
				require.NoError(t, err)
				if !there {
					require.Zero(t, m.Rows())
				} else {
					require.Equal(t, []string{fmt.Sprintf("%x=%d", l, v)}, read())
				}
				version, err := seek.Get([]byte(l), Query{At: at})
				value := version.Value
				require.NoError(t, err)
				require.Equal(t, there, len(value) > 0)
			}
		}
		check(15)
		check(25)
		parts, err := NewParts(NewSource(data, nil, nil).Live(), 25)
		require.NoError(t, err)
		parts.Seek(from, to)
		var lost []string
		for {
			p, err := parts.Next(false)
			require.NoError(t, err)
			if p == nil {
				break
			}
			rows, err := parts.Changed(nil, p)
			require.NoError(t, err)
			for _, r := range rows {
				key, err := p.rowKey(int(r), nil)
				require.NoError(t, err)
				lost = append(lost, string(prefix)+string(key))
			}
		}
		require.NoError(t, parts.Close())
		maps.DeleteFunc(gone, func(l string, _ bool) bool { _, ok := packed[l]; return !ok })
		require.Equal(t, slices.Sorted(maps.Keys(gone)), lost)
	})
}

// A row of a part that is removed and inserted again and again has no more than its newest version, whatever
// the part keeps; and when that goes, no tombstone is left.
func TestCollectorUnderPart(t *testing.T) {
	data := openData(t)
	defer func() { require.NoError(t, data.Close()) }()
	tbl := &schema.Table{ID: 9, Time: 0, Width: 10, Partitions: 1, Key: []int{0}, Columns: []schema.Column{{ID: 1, Type: types.Of(types.Timestamp)}}}
	c, err := NewCodec(tbl)
	require.NoError(t, err)
	shard := schema.ShardID{Table: 9, Start: 5}
	e, rows := NewEncoder(c), vector.NewBuilder(vector.Int64)
	for ts := range int64(2) {
		require.NoError(t, rows.AppendDatums([]vector.Datum{vector.IntDatum(6 + ts)}))
	}
	e.Load(rows.Batch())
	apply := func(f func(b *store.Batch)) {
		b := data.NewBatch()
		f(b)
		require.NoError(t, data.Apply(b))
		require.NoError(t, b.Close())
	}
	write := func(kind WriteKind, row uint16, ts schema.Timestamp) {
		var ws WriteSet
		ws.Begin(shard, 1)
		if kind == Delete {
			ws.Add(Delete, None, e.Key(int(row)), nil)
		} else {
			_, size := e.Fit([]uint16{row}, 1<<20)
			e.AppendWrites(&ws, kind, None, []uint16{row}, size, nil)
		}
		apply(func(b *store.Batch) { require.NoError(t, applyWrites(b, 4, ws.Bytes(), ts)) })
	}
	// collect returns how many versions are left.
	collect := func(row int, at, done schema.Timestamp) (n int) {
		col, err := NewCollector(NewSource(data, nil, nil).Live(), at, done)
		require.NoError(t, err)
		apply(func(b *store.Batch) {
			_, err := col.Key(b, append(keys.AppendRowPrefix(nil, 4, shard), e.Key(row)...))
			require.NoError(t, err)
		})
		require.NoError(t, col.Close())
		from, to := keys.ShardBounds(4, shard)
		it, err := data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
		require.NoError(t, err)
		for ok := it.First(); ok; ok = it.Next() {
			n++
		}
		require.NoError(t, it.Close())
		return n
	}
	apply(func(b *store.Batch) {
		w := Write{Shard: shard, Kind: Pack, Key: e.Key(0), Value: e.AppendPart(nil, []uint16{0, 1}, nil)}
		_, err := w.Put(b, 4, 10)
		require.NoError(t, err)
	})
	for ts := schema.Timestamp(20); ts < 100; ts += 20 {
		write(Delete, 0, ts)
		require.Equal(t, 1, collect(0, ts, ts-1))
		write(Insert, 0, ts+10)
	}
	write(Replace, 1, 100)
	require.Equal(t, 2, collect(1, 100, 99))
}
