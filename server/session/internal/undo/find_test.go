package undo

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// TestChoose picks among kept tables of one name. e2e/undo tests the rest of this package.
func TestChoose(t *testing.T) {
	kept := func(id schema.TableID, namespace string, cause schema.KeepCause) *schema.Table {
		return &schema.Table{ID: id, Kept: &schema.Kept{Namespace: namespace, Cause: cause}}
	}
	all := []*schema.Table{
		kept(1, "a", schema.KeptByDrop), kept(2, "a", schema.KeptByDrop), kept(3, "b", schema.KeptByDrop), kept(4, "a", schema.KeptByTruncate),
	}
	got, err := choose(all, []string{"a"})
	require.NoError(t, err)
	require.Same(t, all[1], got)
	got, err = choose(all[:2], nil)
	require.NoError(t, err)
	require.Same(t, all[1], got)
	_, err = choose(all, []string{"c"})
	require.Equal(t, sqlerr.AmbiguousAlias, sqlerr.Code(err))
}
