package etcd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/storage/datadir"

	"github.com/dejaq/fasti/meta/etcd/etcdserver"
)

// A salvage has the writes that are only in the log, and a store made from it continues above the
// given revision.
func TestSalvage(t *testing.T) {
	ctx, o := t.Context(), Options{Program: etcdserver.Program{}, Dir: filepath.Join(t.TempDir(), "old"), NoSync: true, RequestTimeout: patience}
	write := func(txn Txn) TxnResult {
		s, err := Open(ctx, o)
		require.NoError(t, err)
		res, err := s.Txn(ctx, txn)
		require.NoError(t, err)
		require.True(t, res.OK)
		require.NoError(t, s.Close())
		return res
	}
	first := write(Txn{Then: []Op{Put("/a", []byte("1")), Put("/gone", nil), Put(managerKey, []byte("1/9"))}})
	stale, err := os.ReadFile(datadir.ToBackendFileName(o.Dir))
	require.NoError(t, err)
	second := write(Txn{If: []Cond{{Key: "/a", ModRev: first.Rev}}, Then: []Op{Put("/a", []byte("2")), Delete("/gone")}})
	require.NoError(t, os.WriteFile(datadir.ToBackendFileName(o.Dir), stale, 0o600))

	salvage, err := etcdserver.ReadSalvage(ctx, o.Dir)
	require.NoError(t, err)
	require.Equal(t, second.Rev, salvage.Revision)
	require.Equal(t, []uint64{salvage.Member}, salvage.Voters)

	fresh := Options{Program: etcdserver.Program{}, Dir: filepath.Join(t.TempDir(), "new"), NoSync: true}
	require.NoError(t, Create(ctx, fresh, salvage.KVs, 1<<32))
	s, err := Open(ctx, fresh)
	require.NoError(t, err)
	kvs, _, err := s.List(ctx, "/")
	require.NoError(t, err)
	require.NoError(t, s.Close())
	require.Equal(t, []KV{{Key: "/a", Value: []byte("2"), ModRev: 1<<32 + 1, CreateRev: 1<<32 + 1}}, kvs)

	require.NoError(t, os.WriteFile(datadir.ToBackendFileName(o.Dir), []byte("not a database"), 0o600))
	_, err = etcdserver.ReadSalvage(ctx, o.Dir)
	require.ErrorContains(t, err, "read the store in "+o.Dir)
}
