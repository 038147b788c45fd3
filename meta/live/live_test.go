package live

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func openRegistry(t *testing.T) *Registry {
	t.Helper()
	store, err := etcd.Open(t.Context(), etcd.Options{Program: etcdserver.Program{}, Dir: t.TempDir(), NoSync: true})
	require.NoError(t, err)
	r, err := Open(t.Context(), store)
	require.NoError(t, err)
	t.Cleanup(func() {
		r.Close()
		require.NoError(t, store.Close())
	})
	return r
}

// A restart ends the node's earlier coordinator together with its locks, and a late attempt to
// expire the old coordinator spares the new one.
func TestRestartEndsTheOldCoordinator(t *testing.T) {
	r, ctx := openRegistry(t), t.Context()
	before := r.View()
	old, err := r.Register(ctx, 3, false)
	require.NoError(t, err)
	require.False(t, before.Dead(old.Coordinator), "an older view cannot judge it")
	require.True(t, before.Dead(Coordinator{Node: 3, Epoch: 1 << 20}), "epochs of format 1 are dead")

	lock := Lock{LockID: LockID{old.Coordinator, 1}, Storage: 9, Mode: 7, Session: 1 << 63, Txn: [16]byte{1, 15: 2}}
	lock.Rev, err = r.PutLock(ctx, lock)
	require.NoError(t, err)
	v, err := r.WaitRev(ctx, lock.Rev)
	require.NoError(t, err)
	require.Equal(t, []Lock{lock}, v.Locks())

	next, err := r.Register(ctx, 3, false)
	require.NoError(t, err)
	rev, err := r.Expire(ctx, old.Coordinator)
	require.NoError(t, err)
	v, err = r.WaitRev(ctx, rev)
	require.NoError(t, err)
	require.True(t, v.Dead(old.Coordinator))
	require.Equal(t, []Coordinator{next.Coordinator}, v.Coordinators())
	require.Empty(t, v.Locks())
	require.Equal(t, []Lock{lock}, v.OrphanedLocks())
	_, err = r.PutLock(ctx, lock)
	require.ErrorIs(t, err, ErrDead)
}

// A coordinator that stops being alone keeps its epoch, and from then on has a lease to renew.
func TestShareKeepsTheEpoch(t *testing.T) {
	r, ctx := openRegistry(t), t.Context()
	s, err := r.Register(ctx, 1, true)
	require.NoError(t, err)
	require.True(t, r.View().Alone())
	require.NoError(t, s.Share(ctx))
	require.NoError(t, s.Renew(ctx))
	v, err := r.mirror.WaitNewest(ctx)
	require.NoError(t, err)
	require.False(t, v.Alone())
	require.False(t, v.Dead(s.Coordinator))
}

// A coordinator outlives a lease that etcd has revoked, and its next renewal takes a new one. A dead
// coordinator gets none.
func TestLostLeaseIsReplaced(t *testing.T) {
	r, ctx := openRegistry(t), t.Context()
	newest := func() *View {
		v, err := r.mirror.WaitNewest(ctx)
		require.NoError(t, err)
		return v
	}
	s, err := r.Register(ctx, 1, true)
	require.NoError(t, err)
	require.False(t, newest().Lapsed(s.Coordinator), "a coordinator that is alone needs no lease")
	require.NoError(t, s.Share(ctx))
	require.False(t, newest().Lapsed(s.Coordinator))

	_, err = r.write(ctx, etcd.Txn{Then: []etcd.Op{etcd.Delete(s.leaseKey())}}) // as a revocation does
	require.NoError(t, err)
	require.True(t, newest().Lapsed(s.Coordinator))
	require.NoError(t, s.Renew(ctx))
	require.False(t, newest().Lapsed(s.Coordinator))
	require.False(t, newest().Dead(s.Coordinator))

	_, err = r.Expire(ctx, s.Coordinator)
	require.NoError(t, err)
	s.lease.Add(1) // a lease that etcd does not know
	require.ErrorIs(t, s.Renew(ctx), ErrDead)
	require.Empty(t, newest().values)
}

// A lock that parses is written back as a key and a value that parse to the same lock.
func FuzzParseLock(f *testing.F) {
	seed := Lock{LockID: LockID{Coordinator{2, firstEpoch + 5}, 7}, Storage: 16384, Mode: 7, Session: 12}
	f.Add(seed.key(), seed.value())
	f.Fuzz(func(t *testing.T, key string, value []byte) {
		if l, err := parseLock(key, value); err == nil {
			again, err := parseLock(l.key(), l.value())
			require.NoError(t, err)
			require.Equal(t, l, again)
		}
	})
}

// During a rolling upgrade, a coordinator of level 2 has no lease key, and must not be expired for that.
func TestEarlierReleaseDoesNotLapse(t *testing.T) {
	v, err := newView(map[string]etcd.Event{"/live/2": {Value: []byte("shared"), CreateRev: 5}}, nil, 5)
	require.NoError(t, err)
	require.Len(t, v.Coordinators(), 1)
	require.False(t, v.Lapsed(v.Coordinators()[0]))
	require.False(t, v.Alone())
}
