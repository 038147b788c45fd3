package planner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// Earlier releases stored views whose pg_lsn columns were text.
func TestViewKeepsTextForLSN(t *testing.T) {
	view, err := new(catalog.View).With(&schema.Change{Objects: []*schema.Object{{
		ID: 20000, Kind: schema.ViewObject, Namespace: "public", Name: "old",
		View: &schema.View{Text: "SELECT pg_current_wal_lsn() AS at", Columns: []schema.Column{{ID: 1, Name: "at", Type: types.Of(types.Text)}}},
	}}})
	require.NoError(t, err)
	statements, err := parse.Parse("SELECT at FROM public.old", parse.Options{})
	require.NoError(t, err)
	st, err := bindStatement(statements[0].AST, Options{Catalog: newCatalog(t), View: view.In(schema.FirstDatabase)})
	require.NoError(t, err)
	require.Equal(t, types.Text, st.Out[0].T.ID)
}
