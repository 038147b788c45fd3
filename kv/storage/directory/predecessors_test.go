package directory_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// newLargePair returns two replicas of a large shard with stored rows. Only the leader has looked them up.
func newLargePair(t *testing.T, count int) *pair {
	t.Helper()
	p := &pair{leader: newModel(t, all), follower: newModel(t, all)}
	for _, m := range p.both() {
		m.size = largeShard
		m.commit(0, count, "waiting")
		m.collect(m.now)
		m.admit(shards[0])
	}
	p.leader.lookUpRows(0, count)
	return p
}

// name returns the leader's lists of predecessors.
func (p *pair) name(horizon schema.Timestamp) (lists [][]byte) {
	p.leader.journal.NamePredecessors(func(schema.TableID) schema.Timestamp { return horizon }, func(list []byte) bool {
		lists = append(lists, list)
		return true
	})
	return lists
}

func (m *model) applyNames(lists [][]byte) {
	for _, list := range lists {
		require.NoError(m.t, m.journal.ApplyPredecessors(list))
	}
}

// A follower deletes the stored rows of acknowledged messages without searching for them.
func TestNamedPredecessorsNeedNoSearch(t *testing.T) {
	const count, batch = 10_000, 100
	p := newLargePair(t, count)
	for _, m := range p.both() {
		for from := 0; from < count; from += batch {
			m.commit(from, from+batch, "leased")
			m.commit(from, from+batch, "")
		}
	}
	m, lists := p.follower, p.name(p.leader.now)
	require.Len(t, lists, 2)
	require.Empty(t, p.name(m.now), "each version is named once")
	m.applyNames(lists)
	s := m.journal.Shard(shards[0])
	s.Searches()
	m.collect(m.now)
	s.Begin(1, 1)
	m.steps(s, all)
	require.Less(t, s.Searches(), count/10, "a few notes of lookups may have displaced each other")
	require.Zero(t, m.count(keys.KindRow))
	m.checkNothingIsLeft()
}

// If the follower has stored a version and has got it again, a name must not hide that copy.
func TestNameOfRepeatedVersion(t *testing.T) {
	p := newLargePair(t, 1)
	for _, m := range p.both() {
		m.commit(0, 1, "leased")
	}
	m := p.follower
	s := m.journal.Shard(shards[0])
	s.Begin(2, 1)
	m.steps(s, all)
	m.write(shards[0], false, 0, "leased", m.now)
	require.NoError(t, m.journal.Flush())
	m.applyNames(p.name(m.now))
	m.commit(0, 1, "")
	m.checkNothingIsLeft()
}

// Whatever each replica has stored, evicted or collected, and however late the names arrive, no deleted row comes back.
func TestPredecessorModel(t *testing.T) {
	named := 0
	for seed := range *seeds {
		t.Run(strconv.Itoa(seed), func(t *testing.T) { named += runNamingPair(t, seed) })
	}
	require.Positive(t, named)
}

func runNamingPair(t *testing.T, seed int) (named int) {
	t.Helper()
	const size = 12
	r, id, p := rand.New(rand.NewPCG(uint64(seed), 4)), shards[0], newLargePair(t, size)
	if seed%2 == 0 {
		p.follower.size.Bytes = 0 // it defers no deletion
	}
	between := func(from, to schema.Timestamp) schema.Timestamp {
		return from + schema.Timestamp(r.Uint64N(uint64(to-from)+1))
	}
	var lists [][]byte
	for step := range 500 {
		switch m, op := p.both()[r.IntN(2)], r.IntN(40); {
		case op < 16:
			var late schema.Timestamp
			if op == 0 {
				late = between(p.leader.horizon, m.now) + 1
			}
			p.leader.lookUp(m.now)
			index, key, value := r.IntN(3) == 0, r.IntN(size), []string{"", fmt.Sprint(step), "same"}[r.IntN(3)]
			p.commit(late, func(m *model, ts schema.Timestamp) { m.write(id, index, key, value, ts) })
		case op < 22:
			horizon := between(p.leader.horizon, m.now)
			lists = append(lists, p.name(horizon)...)
			p.leader.collect(horizon)
		case op < 29:
			p.follower.applyNames(lists)
			named, lists = named+len(lists), nil
		case op < 33:
			p.follower.collect(between(p.follower.horizon, p.leader.horizon))
			p.follower.lookUp(m.now)
		case op < 39:
			m.admit(id).Begin(min(r.IntN(5), 2), min(1.5*r.Float64(), 1))
			m.steps(m.admit(id), 1+r.IntN(6))
		default:
			m.restart(all)
			m.admit(id)
		}
	}
	p.follower.checkNothingIsLeft()
	return named
}

// No list makes a replica panic, or changes what it reads.
func FuzzPredecessors(f *testing.F) {
	const page = "\x01\x08\x00\x00\x00\x01\x00\x00\x00\x00\x05\x0800000\x01\x00\x00\x00\x00\x00\x00\x00"
	whole := append(append(keys.AppendShard(nil, shards[0]), byte(len(page))), page...)
	for n := range len(whole) + 1 {
		f.Add(whole[:n])
	}
	f.Fuzz(func(t *testing.T, list []byte) {
		m, _ := newLargeQueue(t, 1)
		m.commit(0, 1, "leased")
		err := m.journal.ApplyPredecessors(list)
		if len(list) > 0 && len(list) <= len(whole) && string(list) == string(whole[:len(list)]) {
			require.Equal(t, len(list) < len(whole), err != nil, "only a truncated list is refused")
		}
		m.lookUp(m.now)
	})
}

// A record with a deferred deletion knows which version the follower has stored. A late name must not replace that.
func TestNameOfDeferredVersion(t *testing.T) {
	p := newLargePair(t, 1)
	for _, m := range p.both() {
		m.commit(0, 1, "leased")
	}
	m := p.follower
	m.applyNames(p.name(m.now))

	// Only the leader stores the lease, so it names the lease as the tombstone's predecessor.
	led := p.leader.journal.Shard(shards[0])
	led.Begin(1, 1)
	p.leader.steps(led, all)
	for _, m := range p.both() {
		m.commit(0, 1, "")
	}
	lists := p.name(m.now)
	require.Len(t, lists, 1)

	m.collect(m.now)
	require.Equal(t, 1, m.count(keys.KindRow), "the deletion is deferred")
	m.applyNames(lists)
	s := m.journal.Shard(shards[0])
	s.Searches()
	s.Begin(1, 1)
	m.steps(s, all)
	require.Zero(t, s.Searches())
	require.Zero(t, m.count(keys.KindRow))
	m.checkNothingIsLeft()
}
