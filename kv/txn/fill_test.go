package txn

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Fill takes more rows than one transaction may hold; they are there when the draft
// is published, and gone when it is discarded or swept after an error.
func TestFill(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.MaxTxnBytes = 20000 })
	draft := schema.Table{Namespace: "public", Name: "f", Time: -1, Columns: []schema.Column{
		{ID: 1, Name: "ts", Type: types.Of(types.Timestamp)},
		{ID: 2, Name: "id", Type: types.Of(types.Int8)},
		{ID: 3, Name: "host", Type: types.Of(types.Text)},
		{ID: 4, Name: "v", Type: types.Of(types.Int8)},
	}}
	batches := func(n int, last error) func() (*vector.Batch, error) {
		return func() (*vector.Batch, error) {
			if n--; n < 0 {
				return nil, last
			}
			rows := make([]row, 100)
			for i := range rows {
				rows[i] = row{id: int64(n*100 + i), host: "host"}
			}
			return batchOf(rows), nil
		}
	}
	change := e.catalog.Begin()
	tbl, err := change.Draft(bg, &draft)
	require.NoError(t, err)
	n, err := e.db.Fill(bg, tbl, batches(50, nil))
	require.NoError(t, err)
	require.EqualValues(t, 5000, n)
	require.Nil(t, e.catalog.View().TableByID(tbl.ID))
	_, err = change.Apply(bg, &schema.Change{At: change.View().DefinitionsRev(), Tables: []*schema.Table{tbl}})
	require.NoError(t, err)
	require.Nil(t, e.catalog.View().TableByID(tbl.ID))
	gone, err := change.Commit(bg, catalog.Rows{})
	require.NoError(t, err)
	require.Empty(t, gone)
	require.Same(t, e.catalog.View().Table("public", "f"), e.catalog.View().TableByID(tbl.ID))
	require.Len(t, scan(t, e.begin(ReadCommitted), read.Spec{Table: tbl}), 5000)

	failed := errors.New("no more")
	for name, end := range map[string]func(*catalog.Tx) error{
		"discard": func(change *catalog.Tx) error {
			gone, err := change.Rollback(bg)
			return errors.Join(err, e.db.Shards.DropTable(bg, gone[0]))
		},
		"sweep": func(*catalog.Tx) error {
			exists := func(id schema.TableID) bool { return e.catalog.View().TableByID(id) != nil }
			return errors.Join(e.catalog.SweepDrafts(bg), e.db.Recover(bg, exists))
		},
	} {
		t.Run(name, func(t *testing.T) {
			change := e.catalog.Begin()
			tbl, err := change.Draft(bg, &draft)
			require.NoError(t, err)
			_, err = e.db.Fill(bg, tbl, batches(50, failed))
			require.ErrorIs(t, err, failed)
			require.NotEmpty(t, e.cluster.View().AllShards(tbl.ID))
			require.NoError(t, end(change))
			require.Empty(t, e.cluster.View().AllShards(tbl.ID))
			_, err = e.db.Fill(bg, tbl, batches(1, nil))
			require.Error(t, err, "a table without a descriptor takes no rows")
		})
	}
}

// versions refuses commits of tables that have changed.
type versions struct{ *catalog.Catalog }

func (versions) CheckBasis(context.Context, int64, *replica.Basis) error { return nil }

func (versions) CheckReferences(context.Context, [][]byte, schema.Timestamp) []bool { return nil }

func (v versions) Check(_ context.Context, _ int64, _ replica.TxnID, tables []replica.TableVersion, _ []replica.HeldLocks) error {
	for _, t := range tables {
		if now := v.View().TableByID(t.Table); now == nil || now.Version != t.Version {
			return replica.ErrSchemaChanged
		}
	}
	return nil
}

// A table that is written anew has the rows of its new storage, under its own id, for who
// reads after the change. Who has planned before, or reads an older snapshot, gets
// ErrTableGone and never an empty table; who waited to write cannot commit.
func TestNewStorage(t *testing.T) {
	e := newEnv(t, nil)
	e.host.SetGuard(versions{e.catalog})
	old := e.table(func(t *schema.Table) { t.Key = []int{1} })
	e.insert(old, row{0, 1, "a", 1}, row{5e6, 2, "b", 2})
	before := e.begin(RepeatableRead)
	require.Len(t, scan(t, before, read.Spec{Table: old}), 2)

	late := e.begin(ReadCommitted)
	waited := make(chan error, 1)
	anew, change := e.begin(ReadCommitted), e.catalog.Begin()
	require.NoError(t, anew.ChangeTable(bg, old.Storage()))
	go func() { waited <- late.Insert(bg, old, batchOf([]row{{0, 3, "late", 3}})) }()
	require.Len(t, scan(t, anew, read.Spec{Table: old}), 2)
	draft, err := change.Draft(bg, old)
	require.NoError(t, err)
	rows := []*vector.Batch{batchOf([]row{{0, 1, "new", 1}}), nil}
	_, err = anew.Fill(bg, draft, func() (*vector.Batch, error) {
		b := rows[0]
		rows = rows[1:]
		return b, nil
	})
	require.NoError(t, err)
	moved := old.Clone()
	moved.StorageID = draft.ID
	_, err = change.Apply(bg, &schema.Change{At: schema.ByVersions, Tables: []*schema.Table{moved}})
	require.NoError(t, err)
	require.NoError(t, anew.CommitWith(bg, func(ctx context.Context, with With) error {
		gone, err := change.Commit(ctx, catalog.Rows(with))
		require.Equal(t, []schema.TableID{old.Storage()}, gone)
		e.db.Shards.Retire(gone...)
		return err
	}))
	if err := <-waited; err == nil {
		require.ErrorIs(t, late.Commit(bg), ErrTableGone)
	} else {
		require.ErrorIs(t, err, ErrTableGone)
		require.NoError(t, late.Rollback(bg))
	}
	tbl := e.catalog.View().TableByID(old.ID)
	require.Len(t, scan(t, e.begin(ReadCommitted), read.Spec{Table: tbl}), 1)
	_, err = before.Scan(bg, read.Spec{Table: tbl})
	require.ErrorIs(t, err, ErrTableGone)

	require.NoError(t, e.db.Recover(bg, e.catalog.View().Stores))
	require.Empty(t, e.cluster.View().AllShards(old.Storage()))
	require.Len(t, scan(t, e.begin(ReadCommitted), read.Spec{Table: tbl}), 1)
	_, err = e.begin(ReadCommitted).Scan(bg, read.Spec{Table: old})
	require.ErrorIs(t, err, ErrTableGone)
}
