package rowstore

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Each shard has up to modelRows rows, in three series. Each row has an index entry with the same value.
const modelRows, modelIndex = 24, 7

// cell names a row, or its entry.
type cell struct {
	shard   schema.ShardID
	row     int
	isEntry bool
}

// model runs random operations on a leader and a follower, and compares their reads with maps.
type model struct {
	*rand.Rand
	t        *testing.T
	codec    *mvcc.Codec
	replicas [2]*testOwner
	log      []entry
	infos    map[schema.ShardID]ShardInfo
	// history has the bodies of all cells at each timestamp. Nothing reads below oldest.
	history []map[cell]string
	oldest  schema.Timestamp
	// finish checks and closes the open snapshots.
	finish      []func()
	checkpoints *int
}

func newModel(t *testing.T, seed uint64, checkpoints *int) *model {
	t.Helper()
	codec, err := mvcc.NewCodec(&schema.Table{ID: table, Time: 1, Width: 1e6, Partitions: 1, Key: []int{0, 1}, Columns: []schema.Column{
		{ID: 1, Type: types.Of(types.Int8), NotNull: true}, {ID: 2, Type: types.Of(types.Timestamp), NotNull: true}, {ID: 3, Type: types.Of(types.Text)},
	}})
	require.NoError(t, err)
	m := &model{
		Rand: rand.New(rand.NewPCG(seed, 0)), t: t, codec: codec, checkpoints: checkpoints,
		infos: map[schema.ShardID]ShardInfo{}, history: []map[cell]string{{}, {}}, oldest: 1,
	}
	m.replicas = [2]*testOwner{m.open(store.NewCrashableMem()), m.open(store.NewCrashableMem())}
	return m
}

// A range is a gap while its rows are journaled, and again when they have been packed and dropped. A snapshot
// from before the packing reads the store as it was in between.
func TestSnapshotBetweenTwoGaps(t *testing.T) {
	for seed := range uint64(12) {
		m, id := newModel(t, seed, new(int)), schema.ShardID{Table: table, Start: 1e6}
		m.replicas[0].s.noGaps = false
		m.findGaps(id)
		m.current(0).makeBusy(id)
		m.commit(id, m.tick(), nil)
		m.oldest = m.now()
		check := m.snapshot(m.current(0), id)
		m.pack(id)
		m.drop(id)
		m.current(0).s.source.Replaced(keys.GroupBounds(group)) // or what is left of the first gap hides the new tombstones
		m.findGaps(id)
		check()
		m.replicas[0].close()
		m.replicas[1].close()
	}
}

func TestModel(t *testing.T) {
	checkpoints := 0
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newModel(t, seed, &checkpoints)
			for range 300 {
				m.step(schema.ShardID{Table: table, Start: 1e6 * (1 + m.Int64N(2))})
			}
			m.finishSnapshots()
			m.replicas[0].close()
			m.replicas[1].close()
		})
	}
	require.Positive(t, checkpoints)
}

func (m *model) open(fs *store.CrashableFS) *testOwner {
	o := openOwner(m.t, fs, 8<<10<<m.IntN(7), func(applied int) map[schema.ShardID]ShardInfo {
		if applied == 0 {
			return nil
		}
		return m.log[applied-1].infos
	})
	for _, isOff := range []*bool{&o.s.noRowCache, &o.s.noEnds, &o.s.noTop, &o.s.noGaps} {
		*isOff = m.IntN(4) == 0
	}
	return o
}

func (m *model) now() schema.Timestamp { return schema.Timestamp(len(m.history) - 1) }

func (m *model) tick() schema.Timestamp {
	m.history = append(m.history, maps.Clone(m.history[m.now()]))
	return m.now()
}

func (m *model) somePast() schema.Timestamp {
	return max(m.oldest, m.now()-min(m.now(), schema.Timestamp(m.IntN(2)*m.IntN(6))))
}

func (m *model) append(change func(*testOwner) error) {
	m.log = append(m.log, entry{change, maps.Clone(m.infos)})
}

// current returns a replica that has applied the whole log.
func (m *model) current(i int) *testOwner {
	o := m.replicas[i]
	for _, e := range m.log[o.applied:] {
		o.apply(e)
	}
	return o
}

func (m *model) finishSnapshots() {
	for ; len(m.finish) > 0; m.finish = m.finish[1:] {
		m.finish[0]()
	}
}

func (m *model) step(id schema.ShardID) {
	which := m.IntN(4) / 3 // the follower lags, and is seldom read
	switch m.IntN(35) {
	default:
		m.commit(id, m.tick(), nil)
	case 0: // a commit arrives after a newer one
		late, written := m.tick(), map[cell]bool{}
		m.commit(id, m.tick(), written)
		m.commit(id, late, written)
	case 1, 2, 3, 4, 5:
		m.collect()
	case 6, 7:
		m.current(0).makeBusy(id)
		m.current(1).makeBusy(id)
	case 8:
		m.finish = append(m.finish, m.snapshot(m.current(0), id))
		m.pack(id)
		m.mayFindGaps(id)
	case 9:
		if m.drop(id); m.IntN(3) == 0 {
			m.load(id)
		}
	case 10:
		m.forget(func(c cell) bool { return c.shard == id && c.isEntry })
		m.append(func(o *testOwner) error { return o.DropIndex([]schema.ShardID{id}, modelIndex) })
	case 11:
		m.moveAwayAndBack(id)
	case 12:
		if m.IntN(2) == 0 { // the copy has rows where the follower knows of none
			m.drop(id)
			m.commit(id, m.tick(), nil)
		}
		m.replaceFollower()
		which = 1
	case 13:
		m.finishSnapshots()
		old := m.replicas[which]
		m.replicas[which] = m.open(old.fs.CrashClone(store.CrashCloneCfg{}))
		old.close()
	case 14:
		require.NoError(m.t, m.replicas[which].data.Flush())
	case 15:
		o := m.replicas[which]
		o.ends.reset()
		o.rows.age()
	case 16:
		view, err := m.replicas[which].Export([]schema.ShardID{id})
		require.NoError(m.t, err)
		require.NoError(m.t, view.Close())
	case 19: // a queue runs undisturbed, which is when its leader sends checkpoints
		m.finishSnapshots()
		m.drop(id)
		m.current(0).makeBusy(id)
		m.current(1).makeBusy(id)
		time.Sleep(time.Millisecond) // the shard is loaded in the background
		for range 20 {
			m.commit(id, m.tick(), nil)
			m.collect()
		}
	case 20, 21, 22: // a consumer's commit, which may share its entry with an earlier one
		first := len(m.log)
		if m.IntN(2) == 0 {
			m.commit(id, m.tick(), nil)
		}
		m.append(func(o *testOwner) error { return o.BeginSet(setOf(rowsOf(mvcc.Delete, minConsumedRows, id))) })
		m.commit(id, m.tick(), nil)
		parts := slices.Clone(m.log[first:])
		m.log = m.log[:first]
		m.append(func(o *testOwner) error { return each(parts, func(e entry) error { return e.change(o) }) })
	case 17, 18:
		m.finishSnapshots()
		m.finish = append(m.finish, m.snapshot(m.current(which), id))
	}
	m.lookUp(m.current(which), id)
	m.snapshot(m.current(which), id)()
}

// encode returns an encoder with all rows of a shard, and the positions of those that exist.
func (m *model) encode(id schema.ShardID, at schema.Timestamp) (e *mvcc.Encoder, live []uint16) {
	b := vector.NewBuilder(vector.Int64, vector.Int64, vector.Bytes)
	for row := range modelRows {
		body := m.history[at][cell{id, row, false}]
		if body != "" {
			live = append(live, uint16(row))
		}
		require.NoError(m.t, b.AppendDatums([]vector.Datum{vector.IntDatum(int64(row / 8)), vector.IntDatum(id.Start + int64(row%8)), vector.StringDatum(body)}))
	}
	e = mvcc.NewEncoder(m.codec)
	e.Load(b.Batch())
	return e, live
}

// commit writes some neighbouring rows. written is nil unless two commits are out of order, and then
// collects the cells of the newer one.
func (m *model) commit(id schema.ShardID, ts schema.Timestamp, written map[cell]bool) {
	first, body := m.IntN(modelRows), ""
	if m.IntN(3) > 0 {
		body = fmt.Sprintf("%*d", 8+m.IntN(100)+m.IntN(12)/11*maxCachedValue, ts)
	}
	var cells []cell
	for row, end := first, min(first+1+m.IntN(12), modelRows); row < end; row++ {
		cells = append(cells, cell{id, row, false}, cell{id, row, true})
	}
	for _, c := range cells {
		if m.history[ts][c] = body; written != nil && !written[c] {
			m.history[m.now()][c], written[c] = body, true
		}
	}
	e, live := m.encode(id, ts)
	var writes []mvcc.Write
	for _, c := range cells {
		w := mvcc.Write{Shard: id, Kind: mvcc.Replace, Key: bytes.Clone(e.Key(c.row)), Value: valueOf(e, c.row)}
		if c.isEntry {
			w.Index, w.Key, w.Value = true, []byte{0, 0, 0, modelIndex, byte(c.row)}, []byte(body)
		}
		if body == "" {
			w.Kind, w.Value = mvcc.Delete, nil
		} else if written == nil && m.history[ts-1][c] == "" {
			w.Kind = mvcc.Insert
		}
		writes = append(writes, w)
	}
	m.infos[id] = ShardInfo{Rows: int64(len(live)), Newest: m.now(), Superseded: m.now()}
	setBytes := smallSet * max(1, m.IntN(8)-4)
	m.append(func(o *testOwner) error { return o.write(writes, ts, setBytes) })
}

func (m *model) collect() {
	m.oldest = m.somePast()
	if o := m.replicas[0]; m.IntN(4) == 0 { // as if the list had been full
		o.lock.Lock()
		for _, i := range o.collector.list.items {
			o.collector.miss(i.by, 0, o.collector.list.key(i))
		}
		o.collector.list = superseded{}
		o.lock.Unlock()
	}
	m.current(0).collect(Horizons{All: m.oldest}, func(piece []byte) bool {
		m.append(func(o *testOwner) (err error) {
			if o == m.replicas[1] {
				if err = o.ApplyCheckpoint(piece); o.NeedsRebuild() {
					*m.checkpoints++
				}
			}
			return err
		})
		return true
	})
	m.current(1).collect(Horizons{All: m.oldest}, nil)
}

func rangesOf(id schema.ShardID) (ranges []Range) {
	for _, kind := range []keys.Kind{keys.KindRow, keys.KindIndex, keys.KindPart} {
		from, to := keys.Bounds(keys.AppendShard(keys.AppendPrefix(nil, group, kind), id))
		ranges = append(ranges, Range{from, to})
	}
	return ranges
}

// parts returns the rows of a shard as one part, or as none.
func (m *model) parts(id schema.ShardID) []mvcc.Write {
	e, live := m.encode(id, m.now())
	if len(live) == 0 {
		return nil
	}
	return []mvcc.Write{{Shard: id, Kind: mvcc.Pack, Key: bytes.Clone(e.Key(int(live[0]))), Value: e.AppendPart(nil, live, nil)}}
}

func (m *model) pack(id schema.ShardID) {
	parts, newest := m.parts(id), m.infos[id].Newest
	m.oldest = m.now()
	m.append(func(o *testOwner) error {
		return errors.Join(o.Replace([]schema.ShardID{id}, rangesOf(id)[:1]), o.ForgetPast(newest, table, newest), each(parts, func(w mvcc.Write) error {
			_, err := w.Put(o.batch, group, newest)
			return err
		}))
	})
}

// load commits a part to an empty shard, whose caches know that its rows are absent.
func (m *model) load(id schema.ShardID) {
	if m.lookUp(m.current(0), id); m.IntN(2) == 0 {
		m.current(0).makeBusy(id)
	}
	ts := m.tick()
	for row := range modelRows {
		m.history[ts][cell{id, row, false}] = "loaded"
	}
	parts := m.parts(id)
	m.infos[id] = ShardInfo{Rows: modelRows, Newest: ts}
	m.append(func(o *testOwner) error { return o.write(parts, ts, 1) })
}

func (m *model) forget(isGone func(cell) bool) {
	m.oldest = m.tick()
	maps.DeleteFunc(m.history[m.now()], func(c cell, _ string) bool { return isGone(c) })
}

func (m *model) drop(id schema.ShardID) {
	m.forget(func(c cell) bool { return c.shard == id })
	delete(m.infos, id)
	m.append(func(o *testOwner) error {
		delete(o.inUse, id)
		return o.Drop([]schema.ShardID{id}, rangesOf(id))
	})
	m.mayFindGaps(id)
}

// mayFindGaps sometimes lets both replicas learn that nothing precedes a shard's first row and first entry.
// A scan notices a gap only after passing far more removed keys than the model has, so this adds some.
func (m *model) mayFindGaps(id schema.ShardID) {
	if m.IntN(2) != 0 {
		m.findGaps(id)
	}
}

func (m *model) findGaps(id schema.ShardID) {
	for i := range m.replicas {
		o := m.current(i)
		for _, prefix := range [][]byte{keys.AppendRowPrefix(nil, group, id), keys.AppendIndexPrefix(nil, group, id)} {
			for n := range byte(150) {
				require.NoError(m.t, o.batch.Delete(keys.AppendVersion(append(prefix, 0, 0, 0, 0, n), 1), nil))
			}
			require.NoError(m.t, o.applyBatch())
			m.snapshot(o, id)()
		}
	}
}

func (m *model) pairs(r store.Reader, ranges ...Range) (pairs [][2][]byte) {
	for _, x := range ranges {
		it, err := r.NewIter(&store.IterOptions{LowerBound: x.From, UpperBound: x.To})
		require.NoError(m.t, err)
		for ok := it.First(); ok; ok = it.Next() {
			pairs = append(pairs, [2][]byte{bytes.Clone(it.Key()), bytes.Clone(it.Value())})
		}
		require.NoError(m.t, it.Close())
	}
	require.NoError(m.t, r.Close())
	return pairs
}

// moveAwayAndBack exports a shard, deletes some of its rows so that gaps form, and replaces it by the export.
func (m *model) moveAwayAndBack(id schema.ShardID) {
	view, err := m.current(0).Export([]schema.ShardID{id})
	require.NoError(m.t, err)
	pairs, rows, info := m.pairs(view, rangesOf(id)...), m.history[m.now()], m.infos[id]
	m.commit(id, m.tick(), nil)
	m.snapshot(m.current(0), id)()
	m.drop(id)
	info.Superseded, info.MayBeImported = m.now(), true
	m.history[m.now()], m.infos[id] = rows, info
	m.append(func(o *testOwner) error {
		// For a testOwner, a dropped shard exists and is empty, so it may have become busy again. A replica
		// also drops such a shard when a move begins.
		if err := o.Drop([]schema.ShardID{id}, nil); err != nil {
			return err
		}
		o.lock.Lock()
		defer o.lock.Unlock()
		o.Imported(id, info.Superseded)
		var all []Pair
		for _, p := range pairs {
			all = append(all, Pair{p[0], p[1]})
		}
		return o.ImportAll(all)
	})
}

// replaceFollower gives the follower a copy of the leader's keys, while it is open or closed.
func (m *model) replaceFollower() {
	m.finishSnapshots()
	from, to := keys.GroupBounds(group)
	leader, o := m.current(0), m.replicas[1]
	pairs := m.pairs(leader.data.NewSnapshot(), Range{from, to})
	replace := func() error {
		o.reset(leader.infos)
		o.applied = leader.applied
		files := o.data.NewImport()
		return errors.Join(each(pairs, func(p [2][]byte) error { return files.Set(p[0], p[1]) }), files.Install(m.t.Context(), from, to))
	}
	switch o.between(); {
	case len(pairs) == 0:
	case m.IntN(2) == 0:
		require.NoError(m.t, o.Install(replace))
	default:
		o.Close()
		require.NoError(m.t, errors.Join(replace(), o.s.Forget(group)))
		var err error
		o.Group, err = o.s.Open(group, o, &o.lock, o.batch)
		require.NoError(m.t, err)
	}
}

func (m *model) lookUp(o *testOwner, id schema.ShardID) {
	at := m.somePast()
	e, live := m.encode(id, at)
	for row := range modelRows {
		v, _ := o.get(append(keys.AppendRowPrefix(nil, group, id), e.Key(row)...), mvcc.Query{At: at, Since: at}, Access(m.IntN(2)))
		require.Equal(m.t, slices.Contains(live, uint16(row)), len(v.Value) > 0, "row %d at %d", row, at)
		if len(v.Value) > 0 && !mvcc.InPart(v.Value) {
			require.Equal(m.t, valueOf(e, row), v.Value, "row %d at %d", row, at)
		}
	}
}

// snapshot opens a snapshot, and returns the function that scans a shard in it and closes it.
func (m *model) snapshot(o *testOwner, id schema.ShardID) func() {
	at := m.somePast()
	view := o.s.Snapshot(o.data.Mark(), nil, table, at)
	return func() {
		defer o.between()
		defer view.Close()
		s, err := mvcc.NewScanner(view, m.codec, at, true)
		require.NoError(m.t, err)
		defer s.Close()
		s.ExpectDeletions()
		want, got, ranges := maps.Clone(m.history[at]), map[cell]string{}, rangesOf(id)
		maps.DeleteFunc(want, func(c cell, body string) bool { return c.shard != id || body == "" })
		s.Seek(ranges[0].From, ranges[0].To, nil)
		for more := true; more; {
			var rows mvcc.Morsel
			var columns [3]vector.Vector
			more, err = s.Fill(&rows)
			require.NoError(m.t, err)
			for i := 0; i < len(columns) && rows.Rows() > 0; i++ {
				require.NoError(m.t, rows.Decode(i, 0, rows.Rows(), &columns[i]))
			}
			for i := range rows.Rows() {
				got[cell{id, int(8*vector.At(&columns[0], i).I + vector.At(&columns[1], i).I - id.Start), false}] = vector.At(&columns[2], i).S
			}
		}
		s.Seek(ranges[1].From, ranges[1].To, nil)
		for {
			key, value, ok, err := s.NextEntry()
			if require.NoError(m.t, err); !ok {
				break
			}
			got[cell{id, int(key[len(key)-1]), true}] = string(value)
		}
		require.Equal(m.t, want, got, "at %d", at)
	}
}

func valueOf(e *mvcc.Encoder, row int) []byte {
	var set mvcc.WriteSet
	set.Begin(regular, 0)
	rows := []uint16{uint16(row)}
	_, size := e.Fit(rows, 1<<20)
	e.AppendWrites(&set, mvcc.Insert, mvcc.None, rows, size, nil)
	it := mvcc.ReadWrites(set.Bytes())
	it.Next()
	return it.Write.Value
}
