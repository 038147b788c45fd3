package session

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
)

// A transaction that has changed nothing in the catalog, only set a savepoint, leaves the
// plans of prepared statements as they are.
func TestPlansOutliveSavepoints(t *testing.T) {
	store, err := etcd.Open(t.Context(), etcd.Options{Dir: t.TempDir(), NoSync: true})
	require.NoError(t, err)
	defer func() { require.NoError(t, store.Close()) }()
	c, err := catalog.Open(t.Context(), store, catalog.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close()) }()
	var s Session
	s.giveUp(c.Begin())
	require.Zero(t, s.epoch)
}
