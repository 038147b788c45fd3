package txn

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// A table that may have lost entries of unique keys can be read, but not written until it is verified.
func TestUnverifiedTableRefusesWrites(t *testing.T) {
	e := newEnv(t, nil)
	damaged, sound := e.table(nil), e.table(nil)
	insert := func(tbl *schema.Table, id int64) error {
		tx := e.begin(ReadCommitted)
		if err := tx.Insert(bg, tbl, batchOf([]row{{id: id}})); err != nil {
			require.NoError(t, tx.Rollback(bg))
			return err
		}
		return tx.Commit(bg)
	}
	require.NoError(t, insert(damaged, 1))

	c := e.cluster
	g := c.View().Group(c.View().AllGroups(damaged.Storage())[0])
	rescue := cluster.Rescue{Group: g.ID, Replica: g.Replicas[0].ID, Unverified: []schema.TableID{damaged.Storage()}}
	require.NoError(t, c.BeginRescue(bg, c.View(), rescue))
	var refusal *UnverifiedError
	require.ErrorAs(t, insert(damaged, 2), &refusal)
	require.NoError(t, insert(sound, 2))
	require.Len(t, scan(t, e.begin(ReadCommitted), read.Spec{Table: damaged}), 1)

	require.NoError(t, c.MarkVerified(bg, c.View().Rescues(), damaged.Storage()))
	require.NoError(t, insert(damaged, 2))
}
