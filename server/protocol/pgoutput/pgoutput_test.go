package pgoutput

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value"
)

// e2e/feeds compares the messages with those of PostgreSQL.

func testTable() *schema.Table {
	return &schema.Table{
		ID: 20000, Namespace: "public", Name: "t", Time: -1, Key: []int{0}, KeyName: "t_pkey",
		Columns: []schema.Column{{ID: 1, Name: "k", Type: types.Of(types.Int8)}, {ID: 2, Name: "v", Type: types.Of(types.Text)}},
		Feed:    schema.Feed{Publications: []schema.Published{{ID: 1, Name: "all", Operations: schema.AllOperations}, {ID: 2, Name: "inserts", Operations: schema.OpInsert}}},
	}
}

func batchOf(t testing.TB, text string, keys ...int64) *vector.Batch {
	b := vector.NewBuilder(vector.Int64, vector.Bytes)
	for _, k := range keys {
		require.NoError(t, b.AppendDatums([]vector.Datum{vector.IntDatum(k), vector.StringDatum(text)}))
	}
	return b.Batch()
}

// recordsOf returns the records of a transaction with one change, which begins at position 100.
func recordsOf(t testing.TB, op schema.Operations, old, now *vector.Batch) (records []feed.Record) {
	last := schema.Timestamp(100)
	require.NoError(t, Record(txn.Change{Table: testTable(), Operation: op, Rows: now.Rows().Selection(), Old: old.Cols, New: now.Cols}, func(n, _ int, data []byte) error {
		last += schema.Timestamp(n)
		records = append(records, feed.Record{Begin: 100, Last: last, Data: slices.Clone(data)})
		return nil
	}))
	for i := range records {
		records[i].End = last + 2
	}
	return records
}

// tagsOf returns the first byte of each message.
func tagsOf(t *testing.T, database schema.ObjectID, publication *schema.Object, records []feed.Record) (tags string) {
	s := NewStream(database, []*schema.Object{publication}, Style{}, func(_ schema.Timestamp, message []byte) error {
		tags += string(message[:1])
		return nil
	})
	for i := range records {
		require.NoError(t, s.Write(&records[i]))
	}
	return tags
}

// TestStoredFormat pins format 1, because records outlive upgrades.
func TestStoredFormat(t *testing.T) {
	const relation = "R\x00\x00N public\x00t\x00d\x00\x02\x01k\x00\x00\x00\x00\x14\xff\xff\xff\xff\x00v\x00\x00\x00\x00\x19\xff\xff\xff\xff"
	const deletion = "D\x00\x00N K\x00\x02t\x00\x00\x00\x017n"
	row := batchOf(t, "x", 7)
	require.Equal(t, "\x01\x05\x01\xa0\x9c\x01\x01\x01\x03all\x01\x27"+relation+"\x00\x00\x00\x00\x0f"+deletion, string(recordsOf(t, schema.OpDelete, row, row)[0].Data))
}

func TestOnlyWantedChanges(t *testing.T) {
	row := batchOf(t, "x", 1)
	twice := slices.Repeat(recordsOf(t, schema.OpUpdate, row, row), 2)
	require.Equal(t, "BRUCBUC", tagsOf(t, schema.FirstDatabase, &schema.Object{ID: 1, Name: "renamed"}, twice))
	require.Equal(t, "BRUCBUC", tagsOf(t, schema.FirstDatabase, &schema.Object{ID: 3, Name: "all"}, twice))
	require.Empty(t, tagsOf(t, schema.FirstDatabase, &schema.Object{ID: 2, Name: "inserts"}, twice))
	require.Empty(t, tagsOf(t, 30000, &schema.Object{ID: 3, Name: "all"}, twice))
}

// The rest of such a key could match other rows of a consumer.
func TestKeyWithGeneratedColumn(t *testing.T) {
	table := testTable()
	table.Columns = append(table.Columns, schema.Column{ID: 3, Name: "g", Type: types.Of(types.Int8), Generated: true})
	table.Key = []int{0, 2}
	identity, _, inIdentity := columnsOf(table)
	require.Equal(t, schema.ReplicaFull, identity)
	require.Equal(t, []int{0, 1}, inIdentity)
}

func TestPassedKeys(t *testing.T) {
	for want, keys := range map[string][]int64{"BRUUC": {0, 1}, "BRDDIIC": {2, 1}} {
		records := recordsOf(t, schema.OpUpdate, batchOf(t, "", 1, 2), batchOf(t, "", keys...))
		require.Equal(t, want, tagsOf(t, schema.FirstDatabase, &schema.Object{ID: 1}, records))
	}
}

// TestRandomRows covers plain, compressed and divided records.
func TestRandomRows(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	for range 50 {
		text := strings.Repeat("é", rng.IntN(1<<rng.IntN(17)))
		rows, next := batchOf(t, text, make([]int64, 1+rng.IntN(20))...), 101
		s := NewStream(schema.FirstDatabase, []*schema.Object{{ID: 2}}, Style{}, func(position schema.Timestamp, message []byte) error {
			if message[0] == 'I' {
				require.EqualValues(t, next, position)
				require.Equal(t, text, string(message[19:]))
				next++
			}
			return nil
		})
		for _, r := range recordsOf(t, schema.OpInsert, rows, rows) {
			require.NoError(t, s.Write(&r))
		}
		require.Equal(t, 101+rows.Len, next)
	}
}

func FuzzRecord(f *testing.F) {
	for _, length := range []int{1, compressFrom} {
		rows := batchOf(f, strings.Repeat("x", length), 1, 2)
		data := recordsOf(f, schema.OpUpdate, rows, rows)[0].Data
		for n := range min(len(data), 200) {
			f.Add(data[:len(data)-n])
		}
	}
	// The same record with an interval in the place of the key's type makes the stream print its values again.
	row := batchOf(f, "x", 1)
	asInterval := strings.Replace(string(recordsOf(f, schema.OpUpdate, row, row)[0].Data), "k\x00\x00\x00\x00\x14", "k\x00\x00\x00\x04\xa2", 1)
	for n := range asInterval {
		f.Add([]byte(asInterval[:len(asInterval)-n]))
	}
	style := Style{Settings: value.Default(), UserType: func(uint32) (types.Type, bool) { return types.Type{}, false }}
	style.Settings.IntervalStyle = "iso_8601"
	f.Fuzz(func(t *testing.T, data []byte) {
		s := NewStream(schema.FirstDatabase, []*schema.Object{{ID: 1}}, style, func(schema.Timestamp, []byte) error { return nil })
		if err := s.Write(&feed.Record{Data: data}); err != nil {
			require.ErrorIs(t, err, ErrCorrupt)
		}
	})
}
