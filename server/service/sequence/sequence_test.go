package sequence

import (
	"context"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// memoryStore keeps the counters of one sequence by epoch.
type memoryStore struct {
	object   *schema.Object
	counters map[uint32]catalog.Counter
	writes   int
	// afterWrite is returned by a write that has taken effect.
	afterWrite error
}

func newStore(maxValue int64) *memoryStore {
	return &memoryStore{counters: map[uint32]catalog.Counter{}, object: &schema.Object{
		Kind: schema.SequenceObject, ID: 1, Version: 1, Name: "s",
		Sequence: &schema.Sequence{Increment: 1, Min: 1, Max: maxValue, Cache: 1, Restart: 1},
	}}
}

func (m *memoryStore) alter(change func(*schema.Sequence)) {
	o, s := *m.object, *m.object.Sequence
	change(&s)
	o.Version, o.Sequence = o.Version+1, &s
	m.object = &o
}

func (m *memoryStore) Object(schema.ObjectID) *schema.Object { return m.object }

func (m *memoryStore) Counter(_ context.Context, o *schema.Object) (catalog.Counter, bool, error) {
	n, ok := m.counters[o.Sequence.Epoch]
	return n, ok, nil
}

func (m *memoryStore) MoveCounter(_ context.Context, o *schema.Object, next func(catalog.Counter, bool) (catalog.Counter, error)) error {
	now, ok := m.counters[o.Sequence.Epoch]
	n, err := next(now, ok)
	if err != nil {
		return err
	}
	m.counters[o.Sequence.Epoch] = n
	m.writes++
	return m.afterWrite
}

func stoppedClock() time.Time { return time.Unix(1e9, 0) }

// Values always rise, and only a crash or a write of unknown outcome may leave a gap.
func TestHistories(t *testing.T) {
	for seed := range uint64(50) {
		random, store := rand.New(rand.NewPCG(seed, 0)), newStore(math.MaxInt64)
		a, first := newAllocator(store, stoppedClock), store.object
		last, mayJump := int64(0), true
		for range 300 {
			switch random.IntN(20) {
			case 0: // a crash
				a, mayJump = newAllocator(store, stoppedClock), true
			case 1:
				a.close(t.Context())
				_, err := a.next(t.Context(), first, 1)
				require.ErrorIs(t, err, replica.ErrNotLeader)
				a = newAllocator(store, stoppedClock)
			case 2:
				store.alter(func(s *schema.Sequence) { s.Increment = 1 + random.Int64N(5) })
			case 3:
				store.afterWrite, mayJump = etcd.ErrUncertain, true
			}
			// The caller always sends the first descriptor, as a node that lags would.
			values, err := a.next(t.Context(), first, 1+random.Int64N(40))
			if store.afterWrite = nil; err != nil {
				require.ErrorIs(t, err, etcd.ErrUncertain)
				continue
			}
			require.Greater(t, values.first, last, "seed %d", seed)
			if !mayJump {
				require.Equal(t, last+store.object.Sequence.Increment, values.first, "seed %d", seed)
			}
			last, mayJump = values.last(), false
			at, err := a.position(t.Context(), first)
			require.NoError(t, err)
			require.Equal(t, catalog.Counter{Last: last, Used: true}, at)
		}
	}
}

// An ALTER SEQUENCE under which the counter has gone backwards counts only if it commits.
func TestAlterThatIsRolledBack(t *testing.T) {
	for _, c := range []struct {
		change                        func(*schema.Sequence)
		during, ifCommitted, ifUndone int64
	}{
		{func(s *schema.Sequence) { s.Increment = -1 }, 4, 3, 6},
		{func(s *schema.Sequence) { s.Max, s.Cycle = 5, true }, 1, 2, 6},
	} {
		for isCommitted, want := range map[bool]int64{true: c.ifCommitted, false: c.ifUndone} {
			store := newStore(1000)
			a := newAllocator(store, stoppedClock)
			next := func(o *schema.Object, n int64) int64 {
				values, err := a.next(t.Context(), o, n)
				require.NoError(t, err)
				return values.first
			}
			next(store.object, 5)
			uncommitted := *store
			uncommitted.alter(c.change)
			require.Equal(t, c.during, next(uncommitted.object, 1))
			if isCommitted {
				store.object = uncommitted.object
			}
			require.Equal(t, want, next(store.object, 1))
		}
	}
}

func TestBlockSize(t *testing.T) {
	// lost takes values one by one, and returns how many a crash would lose and how many writes it took.
	lost := func(maxValue, values int64, pause time.Duration) (int64, int) {
		store, now := newStore(maxValue), stoppedClock()
		a := newAllocator(store, func() time.Time { now = now.Add(pause); return now })
		for range values {
			_, err := a.next(t.Context(), store.object, 1)
			require.NoError(t, err)
		}
		return store.counters[0].Last - values, store.writes
	}
	gap, writes := lost(math.MaxInt64, 30000, 0)
	require.Less(t, gap, int64(maxBlock))
	require.Less(t, writes, 20, "a busy sequence")
	_, writes = lost(math.MaxInt64, 5000, 5*time.Second)
	require.Less(t, writes, 20, "a sequence that uses a block in seconds")
	gap, _ = lost(math.MaxInt64, 5000, time.Minute)
	require.Less(t, gap, int64(minBlock), "a slow sequence")
	gap, _ = lost(math.MaxInt16, 5000, 0)
	require.Less(t, gap, int64(minBlock), "a smallserial")
}

// Any request that decodes can be executed, and its answer decodes.
func FuzzMessages(f *testing.F) {
	var seed wire.Writer
	request{op: opNext, object: newStore(100).object, count: 3}.write(&seed)
	f.Add(seed.B)
	f.Fuzz(func(t *testing.T, message []byte) {
		readAnswer(wire.NewReader(message), request{op: opNext, count: 1})
		in := wire.NewReader(message)
		r := readRequest(in, opNext)
		if in.Done() != nil {
			return
		}
		var again wire.Writer
		r.write(&again)
		require.Equal(t, r, readRequest(wire.NewReader(again.B), opNext))

		store := newStore(1)
		store.object = r.object
		values, err := newAllocator(store, stoppedClock).next(t.Context(), r.object, r.count)
		if err == nil {
			var out wire.Writer
			answer{values: values}.write(&out)
			in = wire.NewReader(out.B)
			require.Equal(t, values, readAnswer(in, r).values)
			require.NoError(t, in.Done())
		}
	})
}

func TestValuesBetween(t *testing.T) {
	used := func(last int64) catalog.Counter { return catalog.Counter{Last: last, Used: true} }
	next := func(value int64) catalog.Counter { return catalog.Counter{Last: value} }
	for _, c := range []struct {
		from, to        catalog.Counter
		increment, want int64
	}{
		{used(7), used(50), 1, 43},
		{next(7), used(50), 1, 44},
		{used(7), next(50), 1, 42},
		{next(7), used(7), 1, 1},
		{next(7), next(7), 1, 0},
		{used(7), used(7), 1, 0},
		{used(51), used(50), 1, 0},
		{used(7), used(50), 10, 4},
		{used(-7), used(-50), -10, 4},
		{used(-51), used(-50), -1, 0},
		{next(math.MinInt64), used(math.MaxInt64), 1, math.MaxInt64},
	} {
		require.Equal(t, c.want, valuesBetween(c.from, c.to, c.increment), "%+v", c)
	}
}
