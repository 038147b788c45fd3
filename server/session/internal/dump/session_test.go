package dump

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// publicNames has a relation of every name in the schema public. The one named daily is a continuous aggregate.
type publicNames struct{}

func (publicNames) Relation(namespace, _ string) schema.ObjectID {
	return map[string]schema.ObjectID{"public": 1}[namespace]
}

func (publicNames) Object(_ schema.ObjectKind, _, name string) *schema.Object {
	return map[string]*schema.Object{"daily": {View: &schema.View{Rollup: &schema.Rollup{}}}}[name]
}

// A user's table stays usable if it has the name of one of the package's relations.
func TestHandles(t *testing.T) {
	handles := func(sql string) bool {
		list, err := parse.Parse(sql, parse.Options{})
		require.NoError(t, err)
		st, ok := list[0].AST.(*ast.Copy)
		require.True(t, ok)
		return Handles(st, publicNames{})
	}
	for _, name := range []string{backup.Relation, syscat.FrozenRows, syscat.DumpedJobs} {
		require.True(t, handles("COPY pg_catalog."+name+" FROM STDIN"), name)
		require.False(t, handles("COPY public."+name+" FROM STDIN"), name)
		require.False(t, handles("COPY "+name+" FROM STDIN"), name)
	}
	require.True(t, handles("COPY other."+syscat.FrozenRows+" TO STDOUT"))
	const columns = " (view_schema, view_name, range_first, range_last, row_values) TO STDOUT"
	require.True(t, handles("COPY public.daily"+columns))
	require.False(t, handles("COPY public.mine"+columns))
	require.False(t, handles("COPY public.daily TO STDOUT"))
	require.False(t, handles("COPY (SELECT 1) TO STDOUT"))
}
