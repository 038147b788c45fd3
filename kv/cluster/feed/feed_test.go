package feed

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// The simulation (kv/cluster/sim) tests readers and trimming together with real groups.

type directLink struct{}

func (directLink) Call(_ context.Context, apply func()) error { apply(); return nil }
func (directLink) AwaitEvents(context.Context)                {}

type counter struct{ last schema.Timestamp }

func (c *counter) Now(context.Context, int) (schema.Timestamp, int64, error) {
	c.last++
	return c.last, 0, nil
}

func newSlotService(t *testing.T) (s *Service, register func() Holder) {
	store, err := etcd.NewMemory().Connect(directLink{}, etcd.Options{})
	require.NoError(t, err)
	registry, err := live.Open(t.Context(), store)
	require.NoError(t, err)
	tables, err := catalog.Open(t.Context(), store, catalog.Options{})
	require.NoError(t, err)
	t.Cleanup(func() {
		registry.Close()
		require.NoError(t, errors.Join(tables.Close(), store.Close()))
	})
	s = &Service{opts: Options{Meta: store, Registry: registry, HasDatabase: tables.HasDatabase, Oracle: new(counter), Logger: slog.New(slog.DiscardHandler)}}
	return s, func() Holder {
		session, err := registry.Register(t.Context(), 1, false)
		require.NoError(t, err)
		return Holder{Node: 1, Epoch: session.Epoch, PID: 7}
	}
}

func TestSlotOutlivesItsHolder(t *testing.T) {
	s, register := newSlotService(t)
	ctx, first := t.Context(), register()
	old, err := s.Create(ctx, Slot{Name: "a", Holder: first}, s.Now)
	require.NoError(t, err)
	_, err = s.Create(ctx, Slot{Name: "a", Holder: first}, s.Now)
	require.ErrorIs(t, err, ErrSlotExists)
	_, err = s.Create(ctx, Slot{Name: "b", Holder: first, IsTemporary: true}, s.Now)
	require.NoError(t, err)
	_, err = s.Acquire(ctx, "a", first)
	require.Equal(t, &ActiveError{7}, err)
	require.NoError(t, errors.Join(old.Confirm(ctx, 50), old.Confirm(ctx, 40)))

	second := register()
	_, err = s.Acquire(ctx, "b", second)
	require.ErrorIs(t, err, ErrNoSlot)
	h, err := s.Acquire(ctx, "a", second)
	require.NoError(t, err)
	require.EqualValues(t, 50, h.Slot().Position)
	require.ErrorIs(t, old.Confirm(ctx, 60), ErrNotHeld)
	old.Release(ctx)

	require.NoError(t, s.Invalidate(ctx, "of a test", AnySlot))
	require.Equal(t, &LostError{"of a test"}, h.Confirm(ctx, 60))
	require.NoError(t, h.Drop(ctx))
	slots, err := s.List(ctx)
	require.NoError(t, err)
	require.Empty(t, slots)
}

func TestFailedCreationLeavesNoSlot(t *testing.T) {
	s, register := newSlotService(t)
	holder := register()
	_, err := s.Create(t.Context(), Slot{Name: "0", Holder: holder}, func(context.Context) (schema.Timestamp, error) { return 0, context.Canceled })
	require.ErrorIs(t, err, context.Canceled)
	for i := range MaxSlots + 1 {
		_, err = s.Create(t.Context(), Slot{Name: strconv.Itoa(i), Holder: holder}, s.Now)
		require.Equal(t, i == MaxSlots, err != nil, i)
	}
	require.ErrorIs(t, err, ErrTooManySlots)
	slots, err := s.List(t.Context())
	require.NoError(t, err)
	require.Len(t, slots, MaxSlots)
}

// TestMerge sends the pieces of random transactions through the encoding of pages, which end anywhere.
func TestMerge(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var stored [3][]replica.FeedPiece
		var want, got []Record
		r := &Reader{cursors: []*cursor{{}, {}, {}}}
		for range 20 {
			group, changes, begin := rng.IntN(3), 1+rng.Uint32N(3), r.now+1
			r.now = begin + schema.Timestamp(changes) + replica.FeedFrame
			for n := range changes {
				data := []byte(strconv.Itoa(rng.IntN(200)))
				want = append(want, Record{begin, begin + schema.Timestamp(n+1), r.now, data})
				for i := range data {
					at := replica.FeedPosition{Commit: r.now, Key: mvcc.NewRecordKey(n+1, len(data)-1-i)}
					stored[group] = append(stored[group], replica.FeedPiece{FeedPosition: at, Changes: changes, Data: data[i : i+1]})
				}
			}
		}
		for ; r.Position() < r.now; got = r.merge(got) {
			require.Less(t, r.Position(), want[len(got)].End, "seed %d", seed)
			for i, c := range r.cursors {
				if n := min(len(stored[i]), 1+rng.IntN(4)); len(c.Pieces) == 0 {
					page := replica.FeedPage{Pieces: stored[i][:n], Next: replica.FeedAfter(r.now)}
					if stored[i] = stored[i][n:]; len(stored[i]) > 0 {
						page.Next = stored[i][0].FeedPosition
					}
					c.FeedPage = readPage(wire.NewReader(encodePage(page)))
				}
			}
		}
		require.Equal(t, want, got, "seed %d", seed)
	}
}

func encodePage(page replica.FeedPage) []byte {
	var w wire.Writer
	writePage(&w, page)
	return w.B
}

func FuzzPage(f *testing.F) {
	f.Add(encodePage(replica.FeedPage{Pieces: []replica.FeedPiece{{Changes: 2, Data: []byte("ab")}}, Next: replica.FeedAfter(9)}))
	f.Fuzz(func(t *testing.T, data []byte) {
		in := wire.NewReader(data)
		if page := readPage(in); in.Done() == nil {
			require.Equal(t, page, readPage(wire.NewReader(encodePage(page))))
		}
	})
}
