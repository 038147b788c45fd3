package migrate

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// rowOf builds a row of the stream, in which "?" is an omitted value.
func rowOf(values ...string) (r row) {
	for _, v := range values {
		if v == "?" {
			r = append(r, &pglogrepl.TupleDataColumn{DataType: pglogrepl.TupleDataTypeToast})
		} else {
			r = append(r, &pglogrepl.TupleDataColumn{DataType: pglogrepl.TupleDataTypeText, Data: []byte(v)})
		}
	}
	return r
}

func keyedTable(t require.TestingT) *followedTable {
	table, err := newFollowedTable(1, `{"Schema": "s", "Table": "t", "Columns": [{"Name": "k", "IsKey": true}, {"Name": "v"}]}`)
	require.NoError(t, err)
	return table
}

// TestReduce changes a map one step at a time, with changed keys and omitted values. The net effect
// of those steps must turn the first map into the last.
func TestReduce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		table, keys, values := keyedTable(t), rapid.StringMatching("[a-e]"), rapid.StringMatching("[0-9]{2}")
		target := rapid.MapOf(keys, values).Draw(t, "rows")
		source := map[string]string{}
		maps.Copy(source, target)
		var changes []change
		for range rapid.IntRange(1, 30).Draw(t, "changes") {
			key, newKey, value, action := keys.Draw(t, "key"), keys.Draw(t, "new key"), values.Draw(t, "value"), rapid.IntRange(0, 20).Draw(t, "action")
			c, old := change{table: table, kind: pglogrepl.MessageTypeUpdate}, source[key]
			delete(source, key)
			switch {
			case action == 20:
				c.kind = pglogrepl.MessageTypeTruncate
				clear(source)
			case old == "":
				c.kind, c.after, source[key] = pglogrepl.MessageTypeInsert, rowOf(key, value), value
			case action < 4:
				c.kind, c.before = pglogrepl.MessageTypeDelete, rowOf(key, "")
			default:
				if source[newKey] == "" && newKey != key {
					c.before, key = rowOf(key, ""), newKey
				}
				if c.after, source[key] = rowOf(key, value), value; action%2 == 0 {
					c.after, source[key] = rowOf(key, "?"), old
				}
			}
			changes = append(changes, c)
		}
		tables, err := reduce(changes)
		require.NoError(t, err)
		if tables[0].isTruncated {
			clear(target)
		}
		for _, r := range tables[0].rows {
			if key := string(r.key[0].Data); r.removed > 0 {
				require.Contains(t, target, key)
				r.stored = rowOf(key, target[key])
				delete(target, key)
			}
		}
		for _, r := range tables[0].rows {
			for line := range bytes.Lines(r.appendInserts(nil)) {
				key, value, _ := strings.Cut(strings.TrimSpace(string(line)), "\t")
				require.NotContains(t, target, key)
				target[key] = value
			}
		}
		require.True(t, maps.Equal(source, target), "%v, %v", source, target)
	})
}

// TestReduceRefusesImpossibleChanges checks that changes which contradict each other are not hidden by their net effect.
func TestReduceRefusesImpossibleChanges(t *testing.T) {
	table := keyedTable(t)
	insert := change{table: table, kind: pglogrepl.MessageTypeInsert, after: rowOf("a", "1")}
	remove := change{table: table, kind: pglogrepl.MessageTypeDelete, before: rowOf("a", "")}
	for _, changes := range [][]change{
		{insert, insert},
		{remove, remove},
		{{table: table, kind: pglogrepl.MessageTypeInsert, after: rowOf("a", "?")}},
		{{table: table, kind: pglogrepl.MessageTypeUpdate, after: rowOf("?", "1")}},
	} {
		_, err := reduce(changes)
		require.ErrorIs(t, err, errInconsistent)
	}
}

// TestReceiverPositions resumes within a transaction, and stops before the first one at the limit.
func TestReceiverPositions(t *testing.T) {
	start := position{lsn: 100, changes: 2}
	in := &receiver{tables: map[uint32]*followedTable{1: keyedTable(t)}, start: start, end: streamEnd{lsn: 200}, relations: map[uint32]*relation{}, pending: batch{end: start}}
	described := &pglogrepl.RelationMessage{RelationID: 1, Namespace: "s", RelationName: "t", Columns: []*pglogrepl.RelationMessageColumn{{Name: "k", Flags: 1}, {Name: "v"}}}
	insert := func(oid uint32, key string) pglogrepl.Message {
		return &pglogrepl.InsertMessage{RelationID: oid, Tuple: &pglogrepl.TupleData{Columns: rowOf(key, "1")}}
	}
	for _, message := range []pglogrepl.Message{
		&pglogrepl.BeginMessage{FinalLSN: 100}, described, &pglogrepl.RelationMessage{RelationID: 2},
		insert(2, "stale"), insert(1, "applied"), insert(1, "new"),
	} {
		require.NoError(t, in.handle(message, 0))
	}
	// A keepalive within a transaction says nothing about that transaction.
	require.NoError(t, in.handleData(slices.Concat([]byte{'k', 0, 0, 0, 0, 0, 0, 0, 150}, make([]byte, 9))))
	require.Equal(t, position{100, 3}, in.pending.end)
	require.Len(t, in.pending.changes, 1)
	require.Equal(t, "new", string(in.pending.changes[0].after[0].Data))

	require.NoError(t, in.handle(&pglogrepl.CommitMessage{TransactionEndLSN: 110}, 0))
	require.Equal(t, position{lsn: 110}, in.pending.end)
	require.NoError(t, in.handle(&pglogrepl.BeginMessage{FinalLSN: 200}, 0))
	require.Equal(t, position{lsn: 200}, in.pending.end)
	require.Zero(t, in.current)

	require.ErrorIs(t, in.handle(&pglogrepl.LogicalDecodingMessage{}, 0), errUnknownData)
	require.ErrorIs(t, in.handleData([]byte("x")), errUnknownData)
	described.Columns[1].DataType++
	require.ErrorIs(t, in.handle(described, 0), errRedefined)
}

// TestReceiverStopsAtSnapshot ends the batches at the first transaction that the snapshot does not see,
// and fails if it sees a later one. The IDs wrap around.
func TestReceiverStopsAtSnapshot(t *testing.T) {
	const beforeWrap = 1<<32 - 1
	in := &receiver{end: streamEnd{lsn: 200, snapshot: &visibility{Next: 9, Open: []uint32{5}}}}
	for _, message := range []pglogrepl.Message{
		&pglogrepl.BeginMessage{FinalLSN: 100, Xid: beforeWrap}, &pglogrepl.CommitMessage{TransactionEndLSN: 110},
		&pglogrepl.BeginMessage{FinalLSN: 120, Xid: 5}, &pglogrepl.InsertMessage{}, &pglogrepl.CommitMessage{TransactionEndLSN: 130},
		&pglogrepl.BeginMessage{FinalLSN: 140, Xid: 9},
	} {
		require.NoError(t, in.handle(message, 0))
	}
	require.Equal(t, batch{end: position{lsn: 120}}, in.pending)
	require.ErrorIs(t, in.handle(&pglogrepl.BeginMessage{FinalLSN: 160, Xid: 6}, 0), errCommitOrder)
}
