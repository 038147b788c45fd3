package statement

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/service/statistics"
)

// The key of plans changes with each thing that they depend on, returns with it, and is computed
// without allocating. A savepoint alone does not change it.
func TestPlanKeyFollowsItsInputs(t *testing.T) {
	store, err := etcd.Open(t.Context(), etcd.Options{Program: etcdserver.Program{}, Dir: t.TempDir(), NoSync: true})
	require.NoError(t, err)
	defer func() { require.NoError(t, store.Close()) }()
	_, err = store.Claim(t.Context(), etcd.Manager{Node: 1, Epoch: 1})
	require.NoError(t, err)
	c, err := catalog.Open(t.Context(), store, catalog.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close()) }()
	r := &Runner{Engine: &Engine{Catalog: c, Statistics: &statistics.Store{}}, Vars: settings.NewRegistry("test", 1).NewVariables()}
	r.linkParts()
	key := func() planKey { return r.Plans.planKeyOf(r.Tx.View()) }
	first := key()
	require.Zero(t, testing.AllocsPerRun(10, func() { key() }))
	// require.Equal would compare what the pointers in a key point to.
	isFirst := func() bool { return key() == first }

	for _, name := range []string{"role", "search_path", "app.tenant"} {
		saved := r.Vars.Save()
		require.NoError(t, r.Vars.Set(settings.Local, name, "other"))
		require.False(t, isFirst(), name)
		r.Vars.Restore(saved)
		require.True(t, isFirst(), name)
	}

	r.Tx.catalog = c.Begin()
	require.True(t, isFirst())
	point := r.Tx.catalog.Point
	namespace := &schema.Object{ID: schema.NewID, Kind: schema.NamespaceObject, Name: "app"}
	_, err = r.Tx.catalog.Apply(t.Context(), &schema.Change{At: schema.ByVersions, Objects: []*schema.Object{namespace}})
	require.NoError(t, err)
	require.False(t, isFirst())
	r.Tx.catalog.Rewind(point)
	require.True(t, isFirst())
}
