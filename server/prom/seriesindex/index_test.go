package seriesindex

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/value/json"
)

type row struct {
	id, time int64
	value    float64
}

func (r row) isHistogram() bool { return r.value > 0.9 }

// state is a Source that finds its changes by comparing itself with earlier states.
type state struct {
	earlier []*state
	rows    []row
	// dropped has the rows that have vanished with their shards, without a reported change.
	dropped []row
	pods    map[int64]string
	// forgets makes the changes of series unknown, and read counts the samples and series that were read.
	forgets bool
	read    int
}

func (s *state) next() *state {
	return &state{earlier: append(slices.Clone(s.earlier), s), rows: slices.Clone(s.rows), dropped: slices.Clone(s.dropped), pods: maps.Clone(s.pods)}
}

func (s *state) Tables() Tables              { return Tables{} }
func (s *state) Timestamp() schema.Timestamp { return schema.Timestamp(len(s.earlier) + 1) }
func (s *state) Shards() int64               { return int64(len(s.dropped)) }

func (s *state) StoredTimes(_ context.Context, r Range) ([]Range, error) { return []Range{r}, nil }

func (s *state) ChangedTimes(_ context.Context, r Range, since schema.Timestamp) (changed []Range, _ error) {
	if since == s.Timestamp() {
		return nil, nil
	}
	old := s.earlier[since-1]
	for _, x := range slices.Concat(old.rows, s.rows) {
		if r.has(x.time) && slices.Contains(old.rows, x) != slices.Contains(s.rows, x) && !slices.Contains(s.dropped, x) {
			changed = append(changed, Range{x.time, x.time})
		}
	}
	return changed, nil
}

func (s *state) ChangedSeries(_ context.Context, since schema.Timestamp) (ids []int64, areKnown bool, _ error) {
	for id := range int64(modelSeries) {
		if since < s.Timestamp() && !s.forgets && s.earlier[since-1].pods[id] != s.pods[id] {
			ids = append(ids, id)
		}
	}
	return ids, !s.forgets, nil
}

func (s *state) ScanSamples(_ context.Context, r Range, visit func(Samples) bool) error {
	batch := Samples{Numbers: make([]uint64, 1+len(s.rows)/64)}
	for _, x := range s.rows {
		if r.has(x.time) {
			if n := len(batch.IDs); !x.isHistogram() {
				batch.Numbers[n/64] |= 1 << (n % 64)
			}
			batch.IDs, batch.Times, batch.Values = append(batch.IDs, x.id), append(batch.Times, x.time), append(batch.Values, x.value)
		}
	}
	s.read += len(batch.IDs)
	visit(batch)
	return nil
}

func (s *state) ScanLabels(_ context.Context, ids []int64, visit func(int64, Labels) bool) error {
	s.read += len(ids)
	for _, id := range ids {
		var b json.Builder
		b.BeginObject()
		b.Key([]byte("pod"))
		b.String([]byte(s.pods[id]))
		b.Key([]byte("zone"))
		b.String(fmt.Append(nil, id%2))
		b.End()
		if labels, err := b.Append(nil); err != nil || s.pods[id] != "" && !visit(id, labels) {
			return err
		}
	}
	return nil
}

func (s *state) view(t *testing.T, x *Index, r Range, series int) *View {
	view, _, err := (&Snapshot{Index: x, Source: s}).View(t.Context(), r, series)
	require.NoError(t, err)
	return view
}

func (s *state) follow(t *testing.T, x *Index) {
	require.NoError(t, (&Snapshot{Index: x, Source: s}).Follow(t.Context()))
}

const modelSeries, manySeries = 30, 1 << 30

// TestHidesNothing changes samples and series at random, and reads at present and older snapshots. Every
// series with a sample must be found under its labels of that snapshot, and every proof must be true.
func TestHidesNothing(t *testing.T) {
	proofs := 0
	for seed := range uint64(30) {
		r, x, s := rand.New(rand.NewPCG(seed, 1)), New(1<<20, nil), &state{pods: map[int64]string{}}
		for id := range int64(modelSeries - 3) {
			s.pods[id] = fmt.Sprint(id % 3)
		}
		for range 200 {
			s = s.next()
			s.forgets = r.IntN(10) == 0
			switch id, kind := r.Int64N(modelSeries), r.IntN(20); {
			case kind == 0:
				s.pods[id] = []string{"", "0", "1"}[r.IntN(3)]
			case kind < 6 && len(s.rows) > 0:
				i := r.IntN(len(s.rows))
				if kind == 1 {
					s.dropped = append(s.dropped, s.rows[i])
				}
				s.rows = slices.Delete(s.rows, i, i+1)
			default:
				s.rows = append(s.rows, row{id, (r.Int64N(200) - 50) * minute, r.Float64()})
			}
			reader, first := s, (r.Int64N(200)-50)*minute+r.Int64N(2)
			if r.IntN(3) == 0 {
				reader = s.earlier[max(0, len(s.earlier)-1-r.IntN(8))]
			}
			if r.IntN(2) == 0 {
				reader.follow(t, x)
			}
			proofs += checkView(t, reader, reader.view(t, x, Range{first, first + r.Int64N(140)*minute}, manySeries))
		}
	}
	require.Greater(t, proofs, 1000)
}

func checkView(t *testing.T, s *state, view *View) (proofs int) {
	found, listed, last := map[int64]bool{}, map[int64]string{}, map[int64]row{}
	for _, x := range s.rows {
		require.True(t, !x.isHistogram() || !view.times.has(x.time) || view.MayHaveHistograms(x.id))
		if l, ok := last[x.id]; view.times.has(x.time) && (!ok || x.time > l.time) {
			last[x.id] = x
		}
	}
	for series := range view.Having(map[string]string{"pod": "1", "zone": "0"}) {
		found[series.ID] = true
	}
	view.EachText(nil, "pod", func(text string, series Series) bool { listed[series.ID] = text; return true })
	for id := range int64(modelSeries) {
		_, isAlive := last[id]
		if isAlive || found[id] {
			require.Equal(t, s.pods[id] == "1" && id%2 == 0, found[id])
			require.Equal(t, s.pods[id], listed[id])
		}
		require.True(t, isAlive || !view.Proves(id))
		if at, value, ok := view.LastSample(id); ok {
			require.Equal(t, row{id, at, value}, last[id])
			proofs++
		}
	}
	return proofs
}

// TestWorkAndMemory gives the index room for the live series only. It must read nothing of the ended ones,
// refuse their range without trying it again, and wait with an update until small selectors have paid for it.
func TestWorkAndMemory(t *testing.T) {
	const live, limit = 10, 50_000
	now, past := Range{1000 * minute, 1005 * minute}, Range{0, 5 * minute}
	x, s := New(limit, nil), &state{pods: map[int64]string{}}
	for id := range int64(500) {
		s.pods[id], s.rows = fmt.Sprint(id), append(s.rows, row{id: id})
		if id < live {
			s.rows[id].time = now.First
		}
	}
	lookups, postponed := 0, 0
	small := &Snapshot{Index: x, Source: s, Postpone: func(_ Range, series int) { postponed = series }}
	for ; postponed == 0; lookups++ {
		view, _, err := small.View(t.Context(), now, 0)
		require.NoError(t, err)
		require.Nil(t, view)
		require.Less(t, lookups, 50)
		small.Credit(now, 1)
	}
	require.Greater(t, lookups, 1)
	require.Zero(t, s.read)
	require.NotNil(t, s.view(t, x, now, postponed))
	require.Equal(t, 2*live, s.read)

	require.Nil(t, s.view(t, x, past, manySeries))
	require.LessOrEqual(t, x.Bytes(), int64(limit))
	s = s.next()
	s.rows = append(s.rows, row{id: 1, time: now.Last})
	require.Nil(t, s.view(t, x, past, manySeries))
	require.Len(t, slices.Collect(s.view(t, x, now, 0).Having(nil)), live)
	require.Equal(t, 1, s.read)

	for _, w := range x.windows {
		w.usedAt = w.usedAt.Add(-keepFor)
	}
	x.EvictIdle()
	require.Zero(t, x.Bytes())
}

// withPods returns a state in which each of so many series has one sample, at the second of its ID.
func withPods(count int64) *state {
	s := &state{pods: map[int64]string{}}
	for id := range count {
		s.pods[id], s.rows = fmt.Sprint(id), append(s.rows, row{id: id, time: id * minute / 60})
	}
	return s
}

// TestVersionsSharePages changes two of many pages. The older version must keep its samples.
func TestVersionsSharePages(t *testing.T) {
	x, old, hour := New(1<<20, nil), withPods(4*pageLives), Range{0, 60 * minute}
	before, s := old.view(t, x, hour, manySeries), old.next()
	s.rows = append(slices.Delete(s.rows, 2*pageLives-1, 2*pageLives), row{3 * pageLives, 50 * minute, 0.5})
	after := s.view(t, x, hour, manySeries)
	require.Same(t, before.version.pages[0], after.version.pages[0])
	require.True(t, before.Proves(2*pageLives-1))
	require.False(t, after.Proves(2*pageLives-1))
	for view, want := range map[*View]float64{before: 0, after: 0.5} {
		_, value, ok := view.LastSample(3 * pageLives)
		require.True(t, ok)
		require.InDelta(t, want, value, 0)
	}
}

// TestFollowsWrites adds scrapes between the queries of an alert. After Follow, a query must read nothing, also
// when its range has moved on. Follow must leave wide windows alone, and must not keep a window in use.
func TestFollowsWrites(t *testing.T) {
	const pods, start = 10, 10 * minute
	x, s, now := New(1<<20, nil), withPods(pods), start
	scrape := func() {
		s, now = s.next(), now+usualInterval
		for id := range int64(pods) {
			s.rows = append(s.rows, row{id, now, 0.5})
		}
		s.follow(t, x)
	}
	require.NotNil(t, s.view(t, x, Range{0, 10 * narrowestWindow}, manySeries))
	require.False(t, x.Follows(0))
	require.NotNil(t, s.view(t, x, Range{now - 5*minute, now}, manySeries))
	require.True(t, x.Follows(0))
	require.False(t, x.Follows(1))
	for range 12 {
		for range 4 {
			scrape()
			require.LessOrEqual(t, s.read, 2*pods) // their samples, and at first their labels
		}
		s.read = 0
		view := s.view(t, x, Range{now - 5*minute, now}, 0)
		require.Zero(t, s.read)
		require.Equal(t, pods, checkView(t, s, view))
	}
	usedAt := time.Now().Add(-followFor / 2)
	for _, w := range x.windows {
		w.usedAt = usedAt
	}
	scrape()
	for _, w := range x.windows {
		require.Equal(t, usedAt, w.usedAt)
		w.usedAt = usedAt.Add(-followFor)
	}
	require.False(t, x.Follows(0))
	scrape()
	require.Zero(t, s.read)
}

// TestYieldsToTheNode lets other work hold the node's memory. Queries must do without the index instead of
// failing, and the node must be charged for exactly what the index holds.
func TestYieldsToTheNode(t *testing.T) {
	const limit, others = 1 << 20, 800 << 10
	node, hour := op.NewAccount(nil, limit), Range{0, 60 * minute}
	x, s := New(limit, node), withPods(500)
	age := func(by time.Duration) {
		for _, w := range x.windows {
			w.usedAt, w.refusedUntil = w.usedAt.Add(-by), w.refusedUntil.Add(-by)
		}
	}
	require.True(t, node.Take(others))
	require.Nil(t, s.view(t, x, hour, manySeries))
	node.Release(others)
	require.Zero(t, node.Used())

	age(yieldFor)
	require.NotNil(t, s.view(t, x, hour, manySeries))
	require.Positive(t, x.Bytes())
	require.Equal(t, x.Bytes(), node.Used())
	age(keepFor)
	x.EvictIdle()
	require.Zero(t, node.Used())
}
