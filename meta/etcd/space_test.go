package etcd

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
)

// A store that is full of old revisions makes room for itself; one that is full of what is in
// use refuses what would make it grow, and takes writes again when something is deleted.
func TestQuota(t *testing.T) {
	gotest.Slow(t)
	s, err := Open(t.Context(), Options{Program: etcdserver.Program{}, Dir: t.TempDir(), NoSync: true, quota: 16 << 20, RequestTimeout: patience})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	put := func(key string) error {
		return s.Retry(t.Context(), func(ctx context.Context) error {
			_, err := s.Txn(ctx, Txn{Then: []Op{Put(key, make([]byte, 1<<20))}})
			return err
		})
	}
	for range 40 {
		require.NoError(t, put("/k/same"))
	}
	keys := 0
	for ; err == nil && keys < 100; keys++ {
		err = put(fmt.Sprintf("/k/%d", keys))
	}
	require.ErrorIs(t, err, ErrNoSpace)
	require.NotErrorIs(t, err, ErrUncertain, "a store that stays full refuses for certain")
	require.Greater(t, keys, 5)
	_, err = s.Txn(t.Context(), Txn{Then: []Op{DeletePrefix("/k/")}})
	require.NoError(t, err)
	require.NoError(t, put("/k/same"))
}

// etcd applies a transaction that passes the quota check on arrival and fails it at apply time, and
// still answers "no space". Concurrent writers get there. None may be told that nothing was written
// when its key is in the store.
func TestQuotaOutcome(t *testing.T) {
	gotest.Slow(t)
	s, err := Open(t.Context(), Options{Program: etcdserver.Program{}, Dir: t.TempDir(), NoSync: true, quota: 4 << 20, RequestTimeout: patience})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	var writers sync.WaitGroup
	for w := range 16 {
		writers.Go(func() {
			for i := range 30 {
				key := fmt.Sprintf("/k/%d/%d", w, i)
				// Deletes make etcd commit its file at once, so that the size moves between the checks.
				ops := []Op{Put(key, nil), Put("/ballast", make([]byte, 128<<10)), Delete(fmt.Sprintf("/k/%d/%d", w, i-1))}
				res, err := s.Txn(t.Context(), Txn{If: []Cond{{Key: key}}, Then: ops})
				if errors.Is(err, ErrUncertain) {
					continue
				}
				_, stored, _, getErr := s.Get(t.Context(), key)
				if getErr != nil || stored != res.OK {
					t.Errorf("%s: Txn returned %+v, %v; stored: %v, %v", key, res, err, stored, getErr)
				}
			}
		})
	}
	writers.Wait()
}

// Members that do not write shrink their files too. Otherwise they would raise the alarm again
// with every write.
func TestQuotaOfAllMembers(t *testing.T) {
	gotest.Slow(t)
	const quota = 4 << 20
	ca := makeCA(t)
	a, b := newMember(t, "a", ca), newMember(t, "b", ca)
	a.opts.quota, b.opts.quota = quota, quota
	a.opts.RetryFor = time.Minute
	a.found()
	b.join(a)
	write := func() {
		require.NoError(t, a.Retry(t.Context(), func(ctx context.Context) error {
			_, err := a.Txn(ctx, Txn{Then: []Op{Put("/k", make([]byte, quota/16))}})
			return err
		}))
		time.Sleep(10 * time.Millisecond) // etcd measures its file when it commits, ten times a second
	}
	for range 24 {
		write()
	}
	// The last write may have filled b's file again. Old revisions are removed only when a write is
	// refused, so the writes go on until the file has shrunk.
	fileBytes := func() int64 {
		size, _ := b.local.Load().server.FileBytes()
		return size
	}
	for deadline := time.Now().Add(time.Minute); fileBytes() >= quota; write() {
		require.True(t, time.Now().Before(deadline), "b's file stays above the quota")
	}
}
