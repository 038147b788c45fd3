package colscan

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/internal/reading/readtest"
	"github.com/dejaq/fasti/kv/internal/reading/sortcache"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// fixture scans a shard of package readtest.
type fixture struct {
	*readtest.Shard
	t   *testing.T
	env Env
}

// The values of Env.SearchRows with which the shard counts as large or as small.
const asLargeShard, asSmallShard = 1, 1 << 20

func newFixture(t *testing.T, searchRows int) *fixture {
	s := readtest.New(t)
	env := Env{Facts: s, Changes: NewChangeCache(s.Data), Sorted: sortcache.New(s.Data, sortcache.Options{MinParts: 2}), SearchRows: searchRows}
	t.Cleanup(env.Changes.Close)
	t.Cleanup(env.Sorted.Close)
	return &fixture{s, t, env}
}

// versions implements Versions for a transaction that has written nothing. It is its own morsel.
type versions struct {
	read.NoSummary
	*read.Origin
	mvcc.Morsel
	scanner *mvcc.Scanner
	hasMore bool
}

func (v *versions) Begin(*read.Unit) (*mvcc.Overlay, error) { return nil, nil }
func (v *versions) Close() error                            { return v.scanner.Close() }

func (v *versions) SeekRange(from, to []byte, own *mvcc.Overlay, withParts bool) {
	if v.hasMore = true; withParts {
		v.scanner.Seek(from, to, own)
	} else {
		v.scanner.SeekVersionsUnder(from, to, own)
	}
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
type origins struct{ segment, run, others int }

// check scans some hosts, or all, from a time on, and compares the wanted rows with the model.
func (f *fixture) check(at schema.Timestamp, since int64, hosts ...int64) (from origins) {
	f.t.Helper()
	spec, snap := read.Whole(f.Table), f.Snapshot()
	spec.Lo = max(since, readtest.Start)
	for _, host := range hosts {
		spec.Leads = append(spec.Leads, vector.IntDatum(host))
	}
	scanner, err := mvcc.NewScanner(snap, f.Codec, at, false)
	require.NoError(f.t, err)
	origin := &read.Origin{Table: f.Table, First: f.ID, Last: f.ID}
	scan := Scan{Env: &f.env, Spec: &spec, Codec: f.Codec, At: at, Snap: snap, Progress: new(Progress)}
	source, err := New(scan, &versions{Origin: origin, scanner: scanner}, origin)
	require.NoError(f.t, err)
	defer func() { require.NoError(f.t, source.Close()) }()
	unit := read.Unit{Group: readtest.Group, First: f.ID, Last: f.ID, Count: 1, Block: f.Segment().Block, Shards: []schema.ShardID{f.ID}}
	unit.From, unit.To = keys.ShardBounds(readtest.Group, f.ID)
	require.NoError(f.t, source.Seek([]read.Unit{unit}))

	var got []readtest.Row
	for {
		m, err := source.Next()
		if require.NoError(f.t, err); m == nil {
			break
		}
		var columns [3]vector.Vector
		for i := range columns {
			require.NoError(f.t, m.Decode(i, 0, m.Rows(), &columns[i]))
		}
		for i := range m.Rows() {
			time := vector.At(&columns[0], i).I
			got = append(got, readtest.Row{ID: uint64(time - readtest.Start), Time: time, Host: vector.At(&columns[1], i).I, N: vector.At(&columns[2], i).I})
		}
		if _, ok := m.Segment(); ok {
			from.segment += m.Rows()
		} else if own, ok := m.(*morsel); ok && own.window.extent.run != nil {
			from.run += m.Rows()
		} else {
			from.others += m.Rows()
		}
	}
	slices.SortFunc(got, func(a, b readtest.Row) int { return cmp.Compare(a.ID, b.ID) })
	wanted := func(rows []readtest.Row) []readtest.Row {
		return append([]readtest.Row{}, slices.DeleteFunc(rows, func(r readtest.Row) bool { return r.Time < since || hosts != nil && !slices.Contains(hosts, r.Host) })...)
	}
	require.Equal(f.t, wanted(f.Rows(at)), wanted(got), "at %d of %d, since %d, hosts %v", at, f.Now(), since, hosts)
	return from
}

// change updates the i-th of the newest rows.
func (f *fixture) change(i int) {
	row := f.Rows(f.Now())[i]
	row.N += 1000
	f.Update(row)
}

// sort makes the runs that scans have asked for, as the sealer does.
func (f *fixture) sort() {
	for _, key := range f.env.Sorted.Due() {
		watch, snap := f.Watch(), f.Snapshot()
		rows, err := mvcc.NewScanner(snap, f.Codec, f.Now(), true)
		require.NoError(f.t, err)
		parts, err := mvcc.NewParts(snap, f.Now())
		require.NoError(f.t, err)
		_, err = f.env.Sorted.Extend(key, &sortcache.Source{
			Watch: watch, To: watch.To, AsOf: f.Now(), Codec: f.Codec, Rows: rows, Parts: parts, Morsel: new(mvcc.Morsel),
			GroupRows: readtest.GroupRows, Pace: func() error { return nil },
		})
		require.NoError(f.t, cmp.Or(err, rows.Close(), parts.Close()))
	}
}

// A segment serves the scans that see its commit, and later changes are laid over it. Older scans read the parts.
func TestSegmentAsCopy(t *testing.T) {
	f := newFixture(t, asLargeShard)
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

// A released shard gets a patch, which only the scans that see the newest commit share.
func TestPatches(t *testing.T) {
	f := newFixture(t, asLargeShard)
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

// A scan for one series asks for a sorted run, and uses it until one of its rows changes.
func TestSortedRuns(t *testing.T) {
	f := newFixture(t, asLargeShard)
	for range 4 {
		f.Insert(50)
	}
	require.Zero(t, f.check(f.Now(), 0, 3).run)
	f.sort()
	require.Equal(t, origins{run: 40}, f.check(f.Now(), 0, 3))
	require.Zero(t, f.check(f.Now()-1, 0, 3).run)
	f.Insert(50)
	require.Equal(t, 40, f.check(f.Now(), 0, 3).run)
	f.change(2)
	require.Zero(t, f.check(f.Now(), 0, 3).run)
}

// Random writes alternate with all ways of copying the shard. After each step, scans at new and old
// timestamps, for all or some series and times, must agree with the model.
func TestScansAgainstModel(t *testing.T) {
	for seed := range uint64(12) {
		f, random := newFixture(t, []int{asLargeShard, asSmallShard}[seed%2]), rand.New(rand.NewPCG(seed, 0))
		f.Insert(100)
		oldest, isReleased := f.Now(), false
		for range 30 {
			rows := f.Rows(f.Now())
			switch step, i := random.IntN(12), random.IntN(len(rows)); {
			case step < 4:
				f.Insert(1 + random.IntN(40))
			case step < 6:
				f.change(i)
			case step < 7:
				f.Delete(rows[i])
			case step < 10:
				f.sort()
			case step < 11 && !isReleased:
				f.Copy()
			default:
				f.Release()
				oldest, isReleased = f.Now(), true
			}
			for _, at := range []schema.Timestamp{f.Now(), oldest + schema.Timestamp(random.Uint64N(uint64(f.Now()-oldest+1)))} {
				f.check(at, 0)
				f.check(at, 0, random.Int64N(readtest.Hosts))
				f.check(at, rows[random.IntN(len(rows))].Time)
				f.check(at, rows[random.IntN(len(rows))].Time, 1, 3)
			}
		}
	}
}
