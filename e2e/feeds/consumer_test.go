package feeds

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"
)

// change is a decoded message, without the OIDs that differ between servers.
type change struct {
	// op is B, I, U, D, T or C, as in the protocol.
	op       byte
	position pglogrepl.LSN
	// length is that of the message, in bytes.
	length int
	// table lists several names for T. definition has the replica identity and the columns.
	table, definition string
	// before and after are the rows as they were sent. The keys have only their identity columns.
	before, after, oldKey, newKey string
}

func (c change) String() string {
	return strings.Join(slices.DeleteFunc([]string{string(c.op), c.table, c.before, c.after}, func(s string) bool { return s == "" }), " ")
}

// consumer reads a slot through pglogrepl.
type consumer struct {
	client
	relations map[uint32]relation
	types     map[uint32]string
	// end is the end of the last transaction that has been read.
	end pglogrepl.LSN
}

type relation struct {
	*pglogrepl.RelationMessage
	definition string
}

const pluginOptions = "proto_version '1', publication_names 'p'"

func startCommand(slot string) string {
	return "START_REPLICATION SLOT " + slot + " LOGICAL 0/0 (" + pluginOptions + ")"
}

// follow streams the publication p on a new connection.
func (c client) follow(slot string) *consumer {
	c.t.Helper()
	return c.replication().stream(slot, 0)
}

// stream starts streaming on a replication connection.
func (c client) stream(slot string, from pglogrepl.LSN, options ...string) *consumer {
	c.t.Helper()
	require.NoError(c.t, pglogrepl.StartReplication(c.t.Context(), c.PgConn, slot, from, pglogrepl.StartReplicationOptions{PluginArgs: append(options, pluginOptions)}))
	return &consumer{client: c, relations: map[uint32]relation{}, types: map[uint32]string{}}
}

// receive returns the next CopyData message of a kind, without its first byte.
func (c *consumer) receive(kind byte) ([]byte, error) {
	if err := c.Conn().SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		return nil, err
	}
	for ctx := context.WithoutCancel(c.t.Context()); ; { // watching a context for each message is slow
		message, err := c.ReceiveMessage(ctx)
		switch m := message.(type) {
		case nil:
			return nil, err
		case *pgproto3.ErrorResponse:
			return nil, pgconn.ErrorResponseToPgError(m)
		case *pgproto3.CopyData:
			if m.Data[0] == kind {
				return m.Data[1:], nil
			}
		}
	}
}

// endsWith reads until the stream fails, and checks the SQLSTATE.
func (c *consumer) endsWith(code string) {
	c.t.Helper()
	_, err := c.receive(0)
	require.ErrorContains(c.t, err, "SQLSTATE "+code)
}

func (c *consumer) keepalive() pglogrepl.PrimaryKeepaliveMessage {
	data, err := c.receive(pglogrepl.PrimaryKeepaliveMessageByteID)
	require.NoError(c.t, err)
	message, err := pglogrepl.ParsePrimaryKeepaliveMessage(data)
	require.NoError(c.t, err)
	return message
}

func (c *consumer) confirm(position pglogrepl.LSN) {
	require.NoError(c.t, pglogrepl.SendStandbyStatusUpdate(c.t.Context(), c.PgConn, pglogrepl.StandbyStatusUpdate{WALWritePosition: position}))
}

// stop ends the stream with CopyDone.
func (c *consumer) stop() {
	_, err := pglogrepl.SendStandbyCopyDone(c.t.Context(), c.PgConn)
	require.NoError(c.t, err)
}

func (c *consumer) next() change {
	for {
		data, err := c.receive(pglogrepl.XLogDataByteID)
		require.NoError(c.t, err)
		frame, err := pglogrepl.ParseXLogData(data)
		require.NoError(c.t, err)
		message, err := pglogrepl.Parse(frame.WALData)
		require.NoError(c.t, err)
		result := change{op: frame.WALData[0], position: frame.WALStart, length: len(frame.WALData)}
		switch m := message.(type) {
		case *pglogrepl.TypeMessage:
			c.types[m.DataType] = m.Namespace + "." + m.Name
			continue
		case *pglogrepl.RelationMessage:
			parts := []string{m.Namespace, string(m.ReplicaIdentity)}
			for _, column := range m.Columns {
				parts = append(parts, fmt.Sprint(column.Name, ":", cmp.Or(c.types[column.DataType], fmt.Sprint(column.DataType)), ":", column.TypeModifier, ":", column.Flags))
			}
			c.relations[m.RelationID] = relation{m, strings.Join(parts, " ")}
			continue
		case *pglogrepl.InsertMessage:
			result.setRows(c.relations[m.RelationID], 0, nil, m.Tuple)
		case *pglogrepl.UpdateMessage:
			result.setRows(c.relations[m.RelationID], m.OldTupleType, m.OldTuple, m.NewTuple)
		case *pglogrepl.DeleteMessage:
			result.setRows(c.relations[m.RelationID], m.OldTupleType, m.OldTuple, nil)
		case *pglogrepl.TruncateMessage:
			var names []string
			for _, id := range m.RelationIDs {
				names = append(names, c.relations[id].RelationName)
			}
			slices.Sort(names)
			result.table, result.after = strings.Join(names, ","), fmt.Sprint(m.Option)
		case *pglogrepl.CommitMessage:
			require.Greater(c.t, m.TransactionEndLSN, c.end, "commits must arrive in order")
			c.end = m.TransactionEndLSN
		}
		return result
	}
}

func (c *change) setRows(r relation, oldKind byte, before, after *pglogrepl.TupleData) {
	format := func(tuple *pglogrepl.TupleData) (row, key string) {
		var cells, keys []string
		for i, column := range tuple.Columns {
			if cells = append(cells, cellText(column.Data)); r.Columns[i].Flags == 1 {
				keys = append(keys, cells[i])
			}
		}
		return strings.Join(cells, "|"), strings.Join(keys, "|")
	}
	c.table, c.definition = r.RelationName, r.definition
	if after != nil {
		c.after, c.newKey = format(after)
	}
	if c.oldKey = c.newKey; before != nil {
		c.before, c.oldKey = format(before)
		c.before = string(oldKind) + ":" + c.before
	}
}

// untilMark returns the transactions before the next mark, without their Begin and Commit.
func (c *consumer) untilMark() (transactions [][]change) {
	for {
		require.Equal(c.t, "B", c.next().String())
		var changes []change
		for next := c.next(); next.op != 'C'; next = c.next() {
			changes = append(changes, next)
		}
		if len(changes) == 1 && changes[0].table == "marks" {
			return transactions
		}
		transactions = append(transactions, changes)
	}
}

// expectChanges lets db set a mark, and compares the transactions before it.
func (c *consumer) expectChanges(db client, want string) {
	c.t.Helper()
	db.mark()
	require.Equal(c.t, want, fmt.Sprint(c.untilMark()))
}

// mirror has rows by their table and key. Like a subscriber, it applies one change at a time, and refuses
// a duplicate key. It also refuses a change of a missing row.
type mirror map[string]map[string]string

// catchUp applies all changes so far, and compares some tables with those of db.
func (m mirror) catchUp(c *consumer, db client, tables ...string) {
	c.t.Helper()
	db.mark()
	for _, next := range slices.Concat(c.untilMark()...) {
		if m[next.table] == nil {
			m[next.table] = map[string]string{}
		}
		rows := m[next.table]
		if next.op != 'I' {
			require.NotEmpty(c.t, rows[next.oldKey], "no row for %s", next)
			delete(rows, next.oldKey)
		}
		if next.op != 'D' {
			require.Empty(c.t, rows[next.newKey], "duplicate key in %s", next)
			rows[next.newKey] = next.after
		}
	}
	for _, table := range tables {
		want, err := db.try("TABLE " + table)
		require.NoError(c.t, err)
		slices.Sort(want)
		requireSameLines(c.t, want, slices.Sorted(maps.Values(m[table])), table)
	}
}

// requireSameLines reports only the first difference, because the lists can be long.
func requireSameLines(t require.TestingT, want, got []string, subject string) {
	for i := range min(len(want), len(got)) {
		require.Equal(t, want[i], got[i], "line %d of %s", i, subject)
	}
	require.Zero(t, len(got)-len(want), "surplus lines of %s, where %d are wanted", subject, len(want))
}
