package dump

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// A user's table stays usable if it has the name of one of the package's relations.
func TestHandles(t *testing.T) {
	handles := func(sql string) bool {
		list, err := parse.Parse(sql, parse.Options{})
		require.NoError(t, err)
		st, ok := list[0].AST.(*ast.Copy)
		require.True(t, ok)
		return Handles(st, func(namespace, _ string) bool { return namespace == "public" })
	}
	for _, name := range []string{backup.Relation, syscat.FrozenRows, syscat.DumpedJobs} {
		require.True(t, handles("COPY pg_catalog."+name+" FROM STDIN"), name)
		require.False(t, handles("COPY public."+name+" FROM STDIN"), name)
		require.False(t, handles("COPY "+name+" FROM STDIN"), name)
	}
	require.True(t, handles("COPY other."+syscat.FrozenRows+" TO STDOUT"))
	require.False(t, handles("COPY (SELECT 1) TO STDOUT"))
}
