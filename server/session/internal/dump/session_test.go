package dump

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// The package takes a COPY only if it names pg_catalog, so a user's table of the same name stays usable.
func TestHandles(t *testing.T) {
	handles := func(sql string) bool {
		list, err := parse.Parse(sql, parse.Options{})
		require.NoError(t, err)
		st, ok := list[0].AST.(*ast.Copy)
		require.True(t, ok)
		return Handles(st)
	}
	for _, name := range []string{backup.Relation, syscat.FrozenRows, syscat.DumpedJobs} {
		require.True(t, handles("COPY pg_catalog."+name+" FROM STDIN"), name)
		require.False(t, handles("COPY public."+name+" FROM STDIN"), name)
		require.False(t, handles("COPY "+name+" FROM STDIN"), name)
	}
	require.False(t, handles("COPY (SELECT 1) TO STDOUT"))
}
