package colscan

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/head"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/scan/readtest"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// fixture scans a shard of package readtest.
type fixture struct {
	*readtest.Shard
	t   *testing.T
	env Env
	// own has the uncommitted writes of the scans. A row whose N is 0 is a deletion.
	own []readtest.Row
}

// The values of Env.SearchRows with which the shard counts as large or as small.
const asLargeShard, asSmallShard = 1, 1 << 20

func newFixture(t *testing.T, s *readtest.Shard, searchRows int) *fixture {
	env := Env{Facts: s, Changes: NewChangeCache(s.Data), SearchRows: searchRows}
	t.Cleanup(env.Changes.Close)
	return &fixture{Shard: s, t: t, env: env}
}

// withHeads makes the first scan of some series load a head, which freezes at eight times so many rows.
func (f *fixture) withHeads(freezeRows int) *fixture {
	f.env.Heads = head.New(f.Data.Cache(), f.Shard, head.Options{IsEager: true, FreezeRows: freezeRows, GroupRows: readtest.GroupRows})
	f.t.Cleanup(f.env.Heads.Close)
	return f
}

// versions implements Versions. It is its own morsel.
type versions struct {
	read.NoSummary
	*read.Origin
	mvcc.Morsel
	scanner *mvcc.Scanner
	hasMore bool
	own     *mvcc.Overlay
	columns []int
}

func (v *versions) Decode(col, from, to int, out *vector.Vector) error {
	return v.Morsel.Decode(v.columns[col], from, to, out)
}

func (v *versions) Begin(*read.Unit) (*mvcc.Overlay, error) { return v.own, nil }
func (v *versions) Close() error                            { return v.scanner.Close() }

func (v *versions) SeekRange(from, to []byte, own *mvcc.Overlay, withParts bool) error {
	if v.hasMore = true; withParts {
		v.scanner.Seek(from, to, own)
	} else {
		v.scanner.SeekVersionsUnder(from, to, own)
	}
	return nil
}

func (v *versions) Next() (_ read.Morsel, err error) {
	for v.Reset(); v.hasMore && v.Rows() == 0 && err == nil; {
		v.hasMore, err = v.scanner.Fill(&v.Morsel)
	}
	if v.Rows() == 0 || err != nil {
		return nil, err
	}
	return v, nil
}

// origins counts the rows that a scan has returned, by where they came from.
type origins struct{ segment, run, recent, others int }

// query is a scan of some hosts, or all, from a time on.
type query struct {
	at    schema.Timestamp
	since int64
	hosts []int64
	// isDesc asks for the latest rows first, in pieces. endsOnly wants only the latest row of each host.
	isDesc, endsOnly, withLocators bool
	// between, if set, runs after each morsel.
	between func()
}

func (f *fixture) check(at schema.Timestamp, since int64, hosts ...int64) origins {
	f.t.Helper()
	return f.run(query{at: at, since: since, hosts: hosts})
}

// open begins a query. One host of a table with a key is asked for by that key.
func (f *fixture) open(q *query) *Source {
	spec, snap := read.Whole(f.Table), f.Snapshot()
	if spec.Lo, spec.Order.Desc = max(q.since, readtest.Start), q.isDesc; q.withLocators {
		spec.Columns = append(spec.Columns, read.Locator)
	}
	for _, host := range q.hosts {
		spec.Leads = append(spec.Leads, vector.IntDatum(host))
	}
	if !f.Codec.RowID() && len(q.hosts) == 1 {
		spec.Key, spec.Leads = spec.Leads, nil
	}
	scanner, err := mvcc.NewScanner(snap, f.Codec, q.at, true)
	require.NoError(f.t, err)
	origin := &read.Origin{Table: f.Table, First: f.ID, Last: f.ID}
	scan := Scan{Env: &f.env, Spec: &spec, Codec: f.Codec, At: q.at, Snap: snap, Progress: new(Progress), IsSeries: IsSeries(&spec, f.Codec)}
	source := New(scan, &versions{Origin: origin, scanner: scanner, own: f.overlay(), columns: spec.Columns}, origin)
	if q.isDesc {
		source.BestFirst()
	}
	if q.endsOnly {
		source.KeepEnds(true)
	}
	unit := read.Unit{Group: readtest.Group, First: f.ID, Last: f.ID, Count: 1, Block: f.Segment().Block, Shards: []schema.ShardID{f.ID}}
	unit.From, unit.To = keys.ShardBounds(readtest.Group, f.ID)
	require.NoError(f.t, source.Seek([]read.Unit{unit}))
	return source
}

func (f *fixture) locatorOf(r readtest.Row) []byte {
	return append(keys.AppendRowPrefix(nil, readtest.Group, f.ID), f.KeyOf(r)...)
}

func (f *fixture) overlay() *mvcc.Overlay {
	var entries []mvcc.OverlayEntry
	for _, r := range f.own {
		e := mvcc.OverlayEntry{Key: f.locatorOf(r)}
		if r.N != 0 {
			e.Value = f.Writes(mvcc.Replace, mvcc.None, []readtest.Row{r})[0].Value
		}
		entries = append(entries, e)
	}
	if entries == nil {
		return nil
	}
	slices.SortFunc(entries, func(a, b mvcc.OverlayEntry) int { return bytes.Compare(a.Key, b.Key) })
	return mvcc.NewOverlay(entries)
}

// run compares the wanted rows of a query with the model.
func (f *fixture) run(q query) (from origins) {
	f.t.Helper()
	source := f.open(&q)
	defer func() { require.NoError(f.t, source.Close()) }()
	var got []readtest.Row
	for {
		m, err := source.Next()
		if require.NoError(f.t, err); m == nil {
			break
		}
		columns := make([]vector.Vector, len(source.scan.Spec.Columns))
		for i := range columns {
			require.NoError(f.t, m.Decode(i, 0, m.Rows(), &columns[i]))
		}
		for i := range m.Rows() {
			time := columns[0].Int(i)
			r := readtest.Row{ID: uint64(time-readtest.Start) ^ f.Jitter, Time: time, Host: columns[1].Int(i), N: columns[2].Int(i)}
			if got = append(got, r); q.withLocators {
				require.Equal(f.t, f.locatorOf(r), columns[3].Bytes(i))
			}
			require.True(f.t, !source.scan.IsSeries || r.Host == q.hosts[0], "a scan by key returns only its series")
		}
		own, isOwn := m.(*morsel)
		if _, ok := m.Segment(); ok {
			from.segment += m.Rows()
		} else if isOwn && own.window.extent.run != nil {
			from.run += m.Rows()
		} else if isOwn && own.window.extent.kind == fromParts && own.window.extent.from == nil {
			from.recent += m.Rows()
		} else {
			from.others += m.Rows()
		}
		if q.between != nil {
			q.between()
		}
	}
	want := f.Rows(q.at)
	for _, r := range f.own {
		if want = slices.DeleteFunc(want, func(old readtest.Row) bool { return old.ID == r.ID }); r.N != 0 {
			want = append(want, r)
		}
	}
	require.Equal(f.t, q.wanted(want), q.wanted(got), "%+v, now %d", q, f.Now())
	return from
}

// wanted returns those of some rows that the query asks for, by host and latest first.
func (q *query) wanted(rows []readtest.Row) []readtest.Row {
	rows = slices.DeleteFunc(rows, func(r readtest.Row) bool {
		return r.Time < q.since || q.hosts != nil && !slices.Contains(q.hosts, r.Host)
	})
	slices.SortFunc(rows, func(a, b readtest.Row) int { return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(b.Time, a.Time)) })
	if q.endsOnly {
		rows = slices.CompactFunc(rows, func(a, b readtest.Row) bool { return a.Host == b.Host })
	}
	return append([]readtest.Row{}, rows...)
}

// change updates the i-th of the newest rows.
func (f *fixture) change(i int) {
	row := f.Rows(f.Now())[i]
	row.N += 1000
	f.Update(row)
}

// A segment serves the scans that see its commit, and later changes are laid over it. Older scans read the parts.
func TestSegmentAsCopy(t *testing.T) {
	f := newFixture(t, readtest.New(t), asLargeShard)
	f.Insert(100)
	f.Insert(100)
	require.Equal(t, origins{others: 200}, f.check(f.Now(), 0))
	f.Copy()
	require.Equal(t, origins{segment: 200}, f.check(f.Now(), 0))
	require.Equal(t, origins{segment: 40}, f.check(f.Now(), 0, 3), "one series is found by searching")
	require.Equal(t, origins{others: 100}, f.check(f.Now()-1, 0))
	f.change(7)
	require.Equal(t, origins{segment: 199, others: 1}, f.check(f.Now(), 0))
	f.change(8)
	require.Equal(t, origins{segment: 198, others: 2}, f.check(f.Now(), 0), "the cached changes are outdated")
	require.Equal(t, origins{others: 200}, f.check(f.Now()-1, 0))
}

// A scan finds the rows of its series in each sorted run of a shard, but for the deleted ones.
func TestShardInRuns(t *testing.T) {
	f := newFixture(t, readtest.New(t), asLargeShard)
	f.RunRows = 320
	f.Insert(960)
	f.Release()
	require.Equal(t, origins{segment: 192}, f.check(f.Now(), 0, 3))
	f.Delete(f.Rows(f.Now())[:10]...)
	require.Equal(t, origins{segment: 380}, f.check(f.Now(), 0, 1, 3))
}

// A released shard gets a patch, which only the scans that see the newest commit share.
func TestPatches(t *testing.T) {
	f := newFixture(t, readtest.New(t), asLargeShard)
	f.Insert(200)
	f.Release()
	f.change(7)
	require.Equal(t, origins{segment: 199, others: 1}, f.check(f.Now(), 0))
	cached := f.env.Changes.patches[f.ID]
	require.NotNil(t, cached)
	require.Equal(t, origins{segment: 200}, f.check(f.Now()-1, 0))
	f.check(f.Now(), 0)
	require.Same(t, cached, f.env.Changes.patches[f.ID])
	f.Delete(f.Rows(f.Now())[:3]...)
	f.Insert(10)
	require.Equal(t, origins{segment: 196, others: 11}, f.check(f.Now(), 0))
}

// Random writes alternate with all ways of copying the shard. After each step, scans at new and old
// timestamps, for all or some series and times, must agree with the model.
func TestScansAgainstModel(t *testing.T) {
	for seed := range uint64(29) {
		open := []func(*testing.T) *readtest.Shard{readtest.New, readtest.NewKeyed}[seed/2%2]
		f, random := newFixture(t, open(t), []int{asLargeShard, asSmallShard}[seed%2]), rand.New(rand.NewPCG(seed, 0))
		if f.Jitter = seed % 3 * 21; seed >= 8 && seed != 24 {
			f.withHeads([]int{2, 1000}[seed/4%2])
		}
		if seed >= 24 && f.Codec.RowID() {
			f.RunRows = 45
		}
		f.Insert(100)
		oldest, isReleased := f.Now(), false
		for range 30 {
			rows := f.Rows(f.Now())
			i := random.IntN(len(rows))
			if random.IntN(2) == 0 { // the same rows change again
				i = len(rows) - 1 - i%3
			}
			switch step := random.IntN(24); {
			case step < 9:
				f.Insert(1 + random.IntN(40))
			case step < 17:
				f.change(i)
			case step < 21:
				f.Delete(rows[i])
			case step < 22 && !isReleased:
				f.Copy()
			default:
				f.Release()
				oldest, isReleased = f.Now(), true
			}
			for _, at := range []schema.Timestamp{f.Now(), max(oldest, f.Now()-1), oldest + schema.Timestamp(random.Uint64N(uint64(f.Now()-oldest+1)))} {
				f.checkQueries(at, random)
			}
		}
	}
}

// checkQueries runs a query of each kind, sometimes in a transaction that has written.
func (f *fixture) checkQueries(at schema.Timestamp, random *rand.Rand) {
	rows := f.Rows(at)
	some := func() readtest.Row { return rows[random.IntN(len(rows))] }
	if f.own = nil; random.IntN(4) == 0 {
		changed := some()
		changed.N = random.Int64N(2) * 5000
		f.own = append(f.NewRows(1), changed)
	}
	f.check(at, 0)
	f.check(at, 0, some().Host)
	f.check(at, some().Time)
	f.check(at, some().Time, 1, 3)
	f.run(query{at: at, since: some().Time, hosts: []int64{some().Host}, isDesc: true, withLocators: f.Codec.RowID() && random.IntN(8) == 0})
	f.run(query{at: at, hosts: []int64{0, 1, 4}[:1+2*random.IntN(2)], endsOnly: true})
}
