package rowlock

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
)

// Locks are taken all or none, and lines are first come, first served: who is woken
// cannot be overtaken before it runs, and who leaves makes way for the next.
func TestLockTable(t *testing.T) {
	lt := NewTable()
	own := func(hashes ...uint64) *Owner { return &Owner{Strength: Update, Hashes: hashes} }
	woken := func(w *Waiter) bool {
		select {
		case <-w.Ready:
			return true
		default:
			return false
		}
	}
	a, b, c, d := own(1, 2), own(2, 3), own(2), own(2)
	_, ok := lt.Take(a, nil)
	require.True(t, ok)
	hash, ok := lt.Take(b, nil)
	require.False(t, ok)
	require.Equal(t, uint64(2), hash)
	require.Nil(t, maps.Collect(lt.holders.All())[3], "a request that waits holds nothing")
	wb, wc := lt.Enqueue(b, hash), lt.Enqueue(c, 2)
	lt.Release(a)
	require.True(t, woken(wb))
	require.False(t, woken(wc))
	_, ok = lt.Take(d, nil)
	require.False(t, ok, "the first in line was overtaken")
	_, ok = lt.Take(c, wc)
	require.False(t, ok)
	_, ok = lt.Take(b, wb)
	require.True(t, ok)
	lt.Leave(wb)
	require.False(t, woken(wc), "the key is taken")
	lt.Release(a) // it has nothing any more: b keeps its locks
	require.Equal(t, b, maps.Collect(lt.holders.All())[2])
	wd := lt.Enqueue(d, 2)
	lt.Release(b)
	require.True(t, woken(wc))
	lt.Leave(wc) // gave up
	require.True(t, woken(wd))
	_, ok = lt.Take(d, wd)
	require.True(t, ok)
	lt.Leave(wd)
	lt.Release(d)
	require.Empty(t, maps.Collect(lt.holders.All()))
	require.Empty(t, lt.queues)
}

// An owner that releases most of the table's locks leaves the locks of others intact, including
// shared ones, and wakes the waiters that can proceed.
func TestReleaseMany(t *testing.T) {
	lt := NewTable()
	early, late, large := &Owner{Hashes: []uint64{1}}, &Owner{Hashes: []uint64{2, 1 << 40}}, &Owner{}
	for h := range uint64(manyLocks) {
		large.Hashes = append(large.Hashes, h)
	}
	for _, o := range []*Owner{early, large, late} {
		_, ok := lt.Take(o, nil)
		require.True(t, ok)
	}
	shared, alone := lt.Enqueue(&Owner{Strength: Update}, 2), lt.Enqueue(&Owner{Strength: Update}, 3)
	lt.Release(large)
	require.Equal(t, map[uint64]*Owner{1: early, 2: late, 1 << 40: late}, maps.Collect(lt.holders.All()))
	require.Empty(t, lt.sharers)
	require.False(t, shared.Woken)
	require.True(t, alone.Woken)
}

// A request gives back only a lock that it has taken itself, and on which no other request relies.
func TestGiveBack(t *testing.T) {
	lt := NewTable()
	request := func() *Owner { return &Owner{Strength: Update, Lasting: true} }
	earlier, late, next := request(), request(), request()
	lt.Keep(earlier, 1)
	require.True(t, lt.Reuse(late, 1, false))
	lt.Keep(late, 2)
	lt.Keep(late, 3)
	lt.GiveBack(late, 1)
	lt.GiveBack(late, 2)
	require.Equal(t, 2, lt.Kept())
	require.False(t, lt.Reuse(late, 2, false))

	require.True(t, lt.Reuse(next, 3, false))
	lt.Keep(late, 4)
	lt.GiveBack(late, 3)
	require.Equal(t, 3, lt.Kept())
}
