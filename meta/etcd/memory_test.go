package etcd

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

type directLink struct{}

func (directLink) Call(_ context.Context, apply func()) error { apply(); return nil }
func (directLink) AwaitEvents(context.Context)                {}

func openMemory(t *testing.T) *Store {
	s, err := NewMemory().Connect(directLink{}, Options{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// A Memory gives the same answers as a real server to random transactions.
func TestMemoryMatchesServer(t *testing.T) {
	server, memory := open(t), openMemory(t)
	mirror, err := NewMirror(t.Context(), memory, counting("/"))
	require.NoError(t, err)
	defer mirror.Close()
	rng := rand.New(rand.NewPCG(1, 1))
	var stored []KV
	for i := range 200 {
		prefix := fmt.Sprintf("/%d/", rng.IntN(2))
		key := fmt.Sprint(prefix, rng.IntN(3))
		some := KV{Key: key, ModRev: 1}
		if len(stored) > 0 {
			some = stored[rng.IntN(len(stored))]
		}
		conds := []Cond{
			{Key: key},
			{Key: key, ModRev: Exists},
			{Key: some.Key, ModRev: some.ModRev},
			{Key: some.Key, CreateRev: some.ModRev},
			{Key: prefix, Prefix: true},
			{Key: prefix, Prefix: true, ModRev: some.ModRev, AtMost: true},
		}
		write := Put(key, fmt.Append(nil, i))
		ops := []Op{write, write, write, write, Delete(key), DeletePrefix(prefix)}
		txn := Txn{If: []Cond{conds[rng.IntN(len(conds))]}, Then: []Op{ops[rng.IntN(len(ops))]}}

		want, err := server.Txn(t.Context(), txn)
		require.NoError(t, err)
		got, err := memory.Txn(t.Context(), txn)
		require.NoError(t, err)
		require.Equal(t, want, got, "%+v", txn)

		stored, _, err = server.List(t.Context(), "/")
		require.NoError(t, err)
		kept, _, err := memory.List(t.Context(), "/")
		require.NoError(t, err)
		require.Equal(t, stored, kept)
		view, err := mirror.Wait(t.Context(), got.Rev)
		require.NoError(t, err)
		require.Len(t, view.values, len(stored))
	}
}

func TestMemoryLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openMemory(t)
		lease, err := s.Grant(t.Context(), 10*time.Second)
		require.NoError(t, err)
		put(t, s, PutLeased("/a", nil, lease))
		existsAfter := func(d time.Duration) bool {
			time.Sleep(d)
			_, ok, _, err := s.Get(t.Context(), "/a")
			require.NoError(t, err)
			return ok
		}
		require.True(t, existsAfter(9*time.Second))
		require.NoError(t, s.Renew(t.Context(), lease))
		require.True(t, existsAfter(9*time.Second))
		require.False(t, existsAfter(2*time.Second))
		require.ErrorIs(t, s.Renew(t.Context(), lease), ErrLeaseExpired)
	})
}
