package check

import (
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// oneRow is a Source with a single row, which has the faults that its fields name.
type oneRow struct{ hasOtherKey, isMisplaced, hasOtherCopy, needsEntry bool }

func rowOf(value int64) *Row {
	return &Row{Columns: []*vector.Vector{{Kind: vector.Int64, Len: 1, I64: []int64{value}}}, Key: []byte("a")}
}

func (oneRow) EachStored(_ context.Context, f func(*Row) error) error { return f(rowOf(1)) }

func (s oneRow) EachCopied(_ context.Context, f func(*Row)) error {
	if s.hasOtherCopy {
		f(rowOf(2))
	} else {
		f(rowOf(1))
	}
	return nil
}

func (s oneRow) Place() (key []byte, isInShard bool) {
	if s.hasOtherKey {
		return []byte("b"), !s.isMisplaced
	}
	return []byte("a"), !s.isMisplaced
}

func (s oneRow) EachEntry(f func(schema.TableID, []byte, []byte)) {
	if s.needsEntry {
		f(7, append(keys.AppendIndexPrefix(nil, 1, schema.ShardID{Table: 1}), 0, 0, 0, 7), []byte("v"))
	}
}

// The store is empty here. Package txn tests the faults of stored keys.
func TestTable(t *testing.T) {
	data, err := store.Open(store.Options{Dir: "data", FS: store.MemFS()})
	require.NoError(t, err)
	node := Node{Data: data, Rows: rowstore.New(data, 0, slog.New(slog.DiscardHandler)), View: new(cluster.View)}
	t.Cleanup(func() {
		node.Rows.Close()
		require.NoError(t, data.Close())
	})
	table := &schema.Table{
		ID: 1, Time: -1, Partitions: 1, Columns: []schema.Column{{ID: 1, Type: types.Of(types.Int8)}},
		Indexes: []schema.Index{{ID: 7, Name: "x", Keys: []schema.IndexKey{{}}, State: schema.IndexReady}},
	}
	codec, err := mvcc.NewCodec(table)
	require.NoError(t, err)
	for source, want := range map[oneRow]string{
		{}:                   `^$`,
		{hasOtherKey: true}:  `^a row of .* under key 61, but its columns give key 62\n$`,
		{isMisplaced: true}:  `^the row at key 61 .* belongs to another shard\n$`,
		{hasOtherCopy: true}: `^the columnar copy of .* differs from its rows\n$`,
		{needsEntry: true}:   `^index x has 0 entries.*\nindex x: the row at key 61 .* has no entry.*\n$`,
	} {
		var findings string
		rows, err := Table(t.Context(), node, table, codec, source, func(err error) { findings += err.Error() + "\n" })
		require.NoError(t, err)
		require.EqualValues(t, 1, rows)
		require.Regexp(t, want, findings)
	}
}
