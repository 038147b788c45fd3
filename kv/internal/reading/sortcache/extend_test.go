package sortcache

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/internal/reading/readtest"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// Runs grow with a shard and merge. A reader gets those that are not newer than it, up to the first changed row.
func TestExtend(t *testing.T) {
	s := readtest.New(t)
	c := New(s.Data, Options{})
	defer c.Close()
	key, columns := Key{readtest.Group, s.ID}, []schema.ColumnID{1, 2}
	from, _ := keys.ShardBounds(key.Group, key.Shard)
	c.Want(key, from, columns)
	extend := func(count int) {
		s.Insert(count)
		watch, snap := s.Watch(), s.Snapshot()
		rows, err := mvcc.NewScanner(snap, s.Codec, s.Now(), true)
		require.NoError(t, err)
		parts, err := mvcc.NewParts(snap, s.Now())
		require.NoError(t, err)
		_, err = c.Extend(key, &Source{
			Watch: watch, To: watch.To, AsOf: s.Now(), Codec: s.Codec, Rows: rows, Parts: parts, Morsel: new(mvcc.Morsel),
			GroupRows: readtest.GroupRows, Pace: func() error { return nil },
		})
		require.NoError(t, cmp.Or(err, rows.Close(), parts.Close()))
	}
	sizes := func(at schema.Timestamp) (rows []int) {
		for _, run := range c.Runs(key, from, columns, at) {
			rows = append(rows, run.Rows())
		}
		return rows
	}
	extend(500)
	extend(10)
	require.Equal(t, []int{500, 10}, sizes(s.Now()))
	extend(10)
	require.Equal(t, []int{500, 20}, sizes(s.Now()))
	require.Equal(t, []int{500}, sizes(s.Now()-1))
	require.Empty(t, c.Runs(key, from, []schema.ColumnID{3}, s.Now()))
	s.Delete(s.Rows(s.Now())[510])
	require.Equal(t, []int{500}, sizes(s.Now()))
	s.Delete(s.Rows(s.Now())[0])
	require.Empty(t, sizes(s.Now()))
}
