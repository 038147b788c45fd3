package rowlock

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/txnid"
)

// A large request blocks and is blocked like a small one, respects the queues and takes over the
// locks of its transaction, although its hashes never enter the hash table.
func TestLargeRequests(t *testing.T) {
	table := NewTable()
	request := func(id byte, from, count uint64) *Owner {
		o := &Owner{Txn: txnid.ID{id}, Strength: NoKeyUpdate}
		for h := range count {
			o.Hashes = append(o.Hashes, from+h)
		}
		return o
	}
	blockedBy := func(o *Owner, w *Waiter) uint64 {
		hash, _ := table.Take(o, w)
		return hash
	}
	first, second, small := request(1, 1, largeLocks), request(2, largeLocks, largeLocks), request(3, 7, 1)
	table.Keep(&Owner{Txn: first.Txn, Strength: Update, Lasting: true}, 5)
	require.Zero(t, blockedBy(small, nil))
	require.EqualValues(t, 7, blockedBy(first, nil))
	table.Release(small)
	require.Zero(t, blockedBy(first, nil))
	table.Unlock(first.Txn, 0)
	require.Zero(t, table.holders.Len())
	require.Equal(t, largeLocks, table.Held())

	require.EqualValues(t, 7, blockedBy(small, nil))
	require.EqualValues(t, largeLocks, blockedBy(second, nil))
	require.True(t, table.Free(&Owner{Strength: KeyShare, Lasting: true}, 9, nil))
	require.False(t, table.Free(&Owner{Strength: Share, Lasting: true}, 9, nil))
	waiter := table.Enqueue(second, largeLocks)
	holders, _ := table.Blockers(waiter)
	require.Equal(t, []*Owner{first}, holders)

	table.Release(first)
	require.True(t, waiter.Woken)
	require.EqualValues(t, largeLocks, blockedBy(first, nil), "the waiter comes first")
	require.Zero(t, blockedBy(second, waiter))
	table.Leave(waiter)
	require.False(t, table.Idle())
	table.Release(second)
	require.True(t, table.Idle())
}

// SortHashes agrees with the standard library on lists with duplicates.
func TestSortHashes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, count := range []int{1, 127, 128, 5000} {
		var hashes []uint64
		for range count {
			hashes = append(hashes, random.Uint64())
		}
		require.Equal(t, slices.Sorted(slices.Values(hashes)), SortHashes(slices.Repeat(hashes, 2)))
	}
}
