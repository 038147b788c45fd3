package recovery

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
	"github.com/dejaq/fasti/meta/schema"
)

// TestKillDuringMigrations kills the server again and again while clients commit blocks that
// make a table, fill and index it, and note it in another table. Each block is wholly
// there afterwards or not at all, those that were acknowledged are there, and no
// statement ever sees a table without its note. In the end the metadata store has no
// draft and no shard of a table that there is not.
func TestKillDuringMigrations(t *testing.T) {
	gotest.Slow(t)
	inAllPlaces(t, testKillDuringMigrations)
}

func testKillDuringMigrations(t *testing.T, s place) {
	_, err := s.Connect(t).Exec(t.Context(), "CREATE TABLE note (id int8 PRIMARY KEY, made bool)")
	require.NoError(t, err)
	var next, looks atomic.Int64
	var acknowledged sync.Map
	step := func(ctx context.Context, c *pgx.Conn) error {
		id := next.Add(1)
		err := migrate(ctx, c, id)
		if err == nil {
			acknowledged.Store(id, true)
		}
		return unlessRefused(err)
	}
	look := func(ctx context.Context, c *pgx.Conn) error {
		var differ int64
		err := c.QueryRow(ctx, `SELECT (SELECT count(*) FROM note) - (SELECT count(*) FROM pg_class WHERE relname LIKE 'made%' AND relkind = 'r')`).Scan(&differ)
		if err == nil && differ != 0 {
			t.Errorf("%d more notes than tables", differ)
		}
		looks.Add(1)
		return err
	}
	storm(t, s, *stormFlag, *stormFlag/10, step, step, step, look)

	c := s.Connect(t)
	// One statement reads both lists, so that they come from one snapshot. A block whose client has gone may still commit.
	var ids, tables []int64
	require.NoError(t, c.QueryRow(t.Context(), `SELECT ARRAY(SELECT id FROM note),
		ARRAY(SELECT substr(relname, 5)::int8 FROM pg_class WHERE relname LIKE 'made%' AND relkind = 'r')`).Scan(&ids, &tables))
	require.ElementsMatch(t, ids, tables, "notes and tables")
	noted := map[int64]bool{}
	for _, id := range ids {
		noted[id] = true
	}
	for id := range noted {
		require.EqualValues(t, 1000, count(t, c, fmt.Sprintf("SELECT count(*) FROM made%d", id)))
		require.EqualValues(t, 100, count(t, c, fmt.Sprintf("SELECT count(*) FROM made%d WHERE b = 'x7'", id)))
	}
	acknowledged.Range(func(id, _ any) bool {
		require.True(t, noted[id.(int64)], "block %d was acknowledged", id)
		return true
	})
	t.Logf("%d blocks, %d looks at them", len(noted), looks.Load())
	if s, ok := s.(*server); ok {
		s.Stop(t)
		requireNothingLeft(t, s.dir)
	}
}

// migrate commits a block with DDL and rows of two tables.
func migrate(ctx context.Context, c *pgx.Conn, id int64) error {
	return pgx.BeginFunc(ctx, c, func(tx pgx.Tx) error {
		for _, sql := range []string{
			"CREATE TABLE made%d (a int PRIMARY KEY, b text)",
			"INSERT INTO made%[1]d SELECT n, 'x' || n %% 10 FROM generate_series(1, 1000) n",
			"CREATE INDEX ON made%d (b)",
			"INSERT INTO note VALUES (%d, true)",
		} {
			if _, err := tx.Exec(ctx, fmt.Sprintf(sql, id)); err != nil {
				return err
			}
		}
		return nil
	})
}

// requireNothingLeft looks into the metadata store of a server that has stopped.
func requireNothingLeft(t *testing.T, dir string) {
	meta, err := etcd.Open(t.Context(), etcd.Options{Program: etcdserver.Program{}, Dir: filepath.Join(dir, "etcd")})
	require.NoError(t, err)
	defer func() { require.NoError(t, meta.Close()) }()
	tables, _, err := meta.List(t.Context(), "/t/")
	require.NoError(t, err)
	storages := map[string]bool{}
	for _, kv := range tables {
		d, err := schema.DecodeTable(kv.Value)
		require.NoError(t, err)
		storages[fmt.Sprint(d.Storage())] = true
	}
	left, _, err := meta.List(t.Context(), "/td/", "/s/")
	require.NoError(t, err)
	for _, kv := range left {
		storage, _, _ := strings.Cut(strings.TrimPrefix(kv.Key, "/s/"), "/")
		require.True(t, storages[storage], "%s is left", kv.Key)
	}
}
