package route

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// roundTrip checks that whatever decodes from b survives being encoded and decoded again.
func roundTrip[T any](t *testing.T, b []byte, read func(*wire.Reader) T, write func(*wire.Writer, T)) (decoded bool) {
	r := wire.NewReader(b)
	value := read(r)
	if r.Done() != nil {
		return false
	}
	var w wire.Writer
	write(&w, value)
	r = wire.NewReader(w.B)
	require.Equal(t, value, read(r))
	require.NoError(t, r.Done())
	return true
}

func decodeAll(t *testing.T, b []byte) [5]bool {
	return [...]bool{
		roundTrip(t, b, readWrite, func(w *wire.Writer, x replica.Write) { writeWrite(w, &x) }),
		roundTrip(t, b, ReadLock, WriteLock),
		roundTrip(t, b, readDecide, func(w *wire.Writer, x replica.DecideRequest) { writeDecide(w, &x) }),
		roundTrip(t, b, ReadShardIDs, WriteShardIDs),
		roundTrip(t, b, readLocators, writeLocators),
	}
}

// samples returns one valid request for each decoder of decodeAll.
func samples() [5][]byte {
	var w [5]wire.Writer
	txn := replica.TxnID{1, 2, 3}
	writeWrite(&w[0], &replica.Write{Txn: txn, Tables: []replica.TableVersion{{Table: 4, Version: 5}}})
	WriteLock(&w[1], &replica.LockRequest{Txn: txn})
	writeDecide(&w[2], &replica.DecideRequest{Txn: txn, AttemptTS: 6, Held: []replica.HeldLocks{{Group: 7, Term: 8}}})
	WriteShardIDs(&w[3], []schema.ShardID{{Table: 9, Start: -10, Sequence: 11}})
	writeLocators(&w[4], [][]byte{{12, 13}, {14}})
	return [...][]byte{w[0].B, w[1].B, w[2].B, w[3].B, w[4].B}
}

func TestDamagedRequests(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for i, sample := range samples() {
		require.True(t, decodeAll(t, sample)[i])
		for n := range sample {
			require.False(t, decodeAll(t, sample[:n])[i], "request %d cut to %d bytes", i, n)
		}
		for range 500 {
			damaged := append([]byte(nil), sample...)
			damaged[rng.IntN(len(damaged))] = byte(rng.Uint32())
			decodeAll(t, damaged)
		}
	}
}

func FuzzRequests(f *testing.F) {
	for _, sample := range samples() {
		f.Add(sample)
	}
	f.Fuzz(func(t *testing.T, b []byte) { decodeAll(t, b) })
}
