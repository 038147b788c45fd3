package expiry

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// A batch reads the option's index in order and up to the present, so its cost does not depend on
// the size of the table or of the backlog.
func TestBatchReadsIndex(t *testing.T) {
	for _, sql := range []string{
		"CREATE TABLE t (id text PRIMARY KEY, at timestamptz) WITH (ttl_column = 'at')",
		"CREATE TABLE t (id text PRIMARY KEY, at timestamp) WITH (ttl_column = 'at', ttl_zone = 'UTC')",
		"CREATE TABLE t (id text PRIMARY KEY, at int) WITH (ttl_column = 'at', ttl_unit = 's')",
		"CREATE TABLE t (id text PRIMARY KEY, at bigint) WITH (ttl_column = 'at', ttl_unit = 's')",
		"CREATE TABLE t (ts timestamptz NOT NULL, at timestamptz) WITH (ttl_column = 'at', time_column = 'ts')",
		"CREATE TABLE t (at timestamptz NOT NULL) WITH (ttl_column = 'at', time_column = 'at')",
	} {
		list, err := parse.Parse(sql, parse.Options{})
		require.NoError(t, err)
		created, err := planner.Plan(list[0].AST, planner.Options{Catalog: oneTable{&schema.Table{}}})
		require.NoError(t, err)
		var table *schema.Table
		switch n := created.Plan.(type) {
		case *physical.CreateTable:
			table = n.Table
		case *physical.Change:
			table = n.Change.Tables[0]
		}
		table.ID, table.Indexes[0].ID = 1, 2

		plan, err := planBatch(&catalog.View{}, table, time.Unix(1_700_000_000, 0))
		require.NoError(t, err)
		n := plan.Input
		for len(n.Inputs()) > 0 {
			n = n.Inputs()[0]
		}
		scan, ok := n.(*physical.Scan)
		require.True(t, ok)
		require.EqualValues(t, 2, scan.Index, sql)
		require.NotEmpty(t, scan.IndexSpans, sql)
		require.Equal(t, physical.IndexOrder, scan.Order.By, sql)
	}
}
