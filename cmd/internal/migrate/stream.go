package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// This file receives the source's changes, and gathers them into batches.

const (
	// A batch ends with a transaction once it has half of maxChangeBytes, and within one at the full
	// size. One batch is gathered while another is applied.
	maxChangeBytes = 16 << 20
	// batchDelay is how long changes are gathered if the target keeps up.
	batchDelay = 200 * time.Millisecond
	// idleDelay is how often the position is stored while only other databases or tables change.
	idleDelay = time.Second
	// Each heartbeat makes the source answer with its position, which also wakes the receiver up.
	heartbeatInterval = 100 * time.Millisecond

	noLimit = pglogrepl.LSN(math.MaxUint64)
)

var (
	// errStream marks an error with which the source has ended the stream, for example for a lost slot.
	errStream      = errors.New("the source has ended the stream of changes")
	errRedefined   = errors.New("the source has altered its name, columns or replica identity")
	errUnknownData = errors.New("the source has sent a message that fasti migrate does not understand")
)

// A row has a value for each column of its followedTable.
type row = []*pglogrepl.TupleDataColumn

// A change is an insert, an update, a delete or a truncation of one table.
type change struct {
	table *followedTable
	kind  pglogrepl.MessageType
	// before has at least the key of the old row. It is nil for an update that keeps the key.
	before, after row
	// end is the position after the change.
	end position
}

type batch struct {
	changes []change
	end     position
	// bytes estimates the memory of the changes.
	bytes int
}

// stream applies the source's transactions from the stored position to an end.
func (r *round) stream(ctx context.Context, end streamEnd) error {
	conn, err := r.startReplication(ctx)
	if err != nil {
		return err
	}
	defer conn.close(ctx)
	receiving, cancel := context.WithCancel(ctx)
	defer cancel()
	// Closing the socket interrupts the receiver, which is cheaper than watching a context for each message.
	socket := conn.Conn()
	context.AfterFunc(receiving, func() { _ = socket.Close() })

	var stored atomic.Uint64
	stored.Store(uint64(r.state.position.lsn))
	batches := make(chan batch)
	in := &receiver{tables: r.state.tables, start: r.state.position, end: end, relations: map[uint32]*relation{}, pending: batch{end: r.state.position}}
	var receiveErr error
	var group sync.WaitGroup
	group.Go(func() {
		defer close(batches)
		receiveErr = in.run(receiving, conn, batches)
	})
	group.Go(func() {
		// If a heartbeat fails, the receiver learns the reason.
		for err := error(nil); err == nil; err = cmp.Or(err, sleep(receiving, heartbeatInterval)) {
			err = pglogrepl.SendStandbyStatusUpdate(receiving, conn.PgConn,
				pglogrepl.StandbyStatusUpdate{WALWritePosition: pglogrepl.LSN(stored.Load()), ReplyRequested: true})
		}
	})
	for b := range batches {
		if err = r.applyBatch(ctx, b); err != nil {
			break
		}
		stored.Store(uint64(r.state.position.lsn))
	}
	cancel()
	group.Wait()
	return cmp.Or(err, receiveErr)
}

func (r *round) startReplication(ctx context.Context) (conn connection, err error) {
	options := pglogrepl.StartReplicationOptions{
		Mode: pglogrepl.LogicalReplication, PluginArgs: []string{"proto_version '1'", "publication_names " + literal(r.state.slot)},
	}
	err = whileInUse(ctx, func() error {
		if conn, err = connectForReplication(ctx, r.source); err != nil {
			return err
		}
		if err := pglogrepl.StartReplication(ctx, conn.PgConn, r.state.slot, r.state.position.lsn, options); err != nil {
			conn.close(ctx)
			return fmt.Errorf("%w: %w", errStream, err)
		}
		return nil
	})
	return conn, err
}

// A receiver turns the messages of one stream into batches.
type receiver struct {
	tables map[uint32]*followedTable
	start  position
	end    streamEnd
	// received is how far the stream has come. After the first transaction that the snapshot does not
	// see, isPastSnapshot is set, and the batches stay at that position.
	received       pglogrepl.LSN
	isPastSnapshot bool
	// relations has an entry for each table that the stream has described. That of a stale table is nil.
	relations map[uint32]*relation
	// current is the position within the open transaction. Its lsn is 0 between transactions.
	current position
	pending batch
}

// A relation says which values of a message belong to a followed table's columns.
type relation struct {
	table   *followedTable
	width   int
	columns []int
}

// run sends batches until it has reached the limit or the deadline.
func (in *receiver) run(ctx context.Context, conn connection, batches chan<- batch) error {
	sent, sentAt := in.start, time.Now()
	for {
		if err := in.receive(conn); err != nil {
			return err
		}
		if in.current.lsn != 0 && in.pending.bytes < maxChangeBytes {
			continue
		}
		now := time.Now()
		isLast := in.current.lsn == 0 && (in.received >= in.end.lsn || !in.end.deadline.IsZero() && now.After(in.end.deadline))
		switch age := now.Sub(sentAt); {
		case isLast || in.pending.bytes >= maxChangeBytes/2:
			select {
			case batches <- in.pending:
			case <-ctx.Done():
				return ctx.Err()
			}
		case in.pending.end == sent || age < batchDelay || age < idleDelay && len(in.pending.changes) == 0:
			continue
		default:
			select {
			case batches <- in.pending:
			default: // the target is busy, and a larger batch costs it less for each change
				continue
			}
		}
		if isLast {
			return nil
		}
		sent, sentAt, in.pending = in.pending.end, now, batch{end: in.pending.end}
	}
}

// receive handles the next message of the connection.
func (in *receiver) receive(conn connection) error {
	// After an error, ReceiveMessage would write to the connection, concurrently with the heartbeats.
	message, err := conn.Frontend().Receive()
	if err != nil {
		return fmt.Errorf("%w: %w", errStream, err)
	}
	switch message := message.(type) {
	case *pgproto3.CopyData:
		return in.handleData(message.Data)
	case *pgproto3.NoticeResponse, *pgproto3.ParameterStatus:
		return nil
	case *pgproto3.ErrorResponse:
		return fmt.Errorf("%w: %w", errStream, pgconn.ErrorResponseToPgError(message))
	case *pgproto3.CopyDone, *pgproto3.CommandComplete: // the source shuts down
		return errStream
	}
	return fmt.Errorf("%w: %T", errUnknownData, message)
}

func (in *receiver) handleData(data []byte) error {
	if len(data) > 0 && data[0] == pglogrepl.PrimaryKeepaliveMessageByteID {
		keepalive, err := pglogrepl.ParsePrimaryKeepaliveMessage(data[1:])
		if err == nil && in.current.lsn == 0 {
			in.advance(keepalive.ServerWALEnd)
		}
		return err
	}
	if len(data) == 0 || data[0] != pglogrepl.XLogDataByteID {
		return errUnknownData
	}
	record, err := pglogrepl.ParseXLogData(data[1:])
	if err != nil || len(record.WALData) == 0 {
		return errUnknownData
	}
	// pglogrepl takes the insert into a table without columns for a message that is one byte short.
	if len(record.WALData) == 8 && record.WALData[0] == byte(pglogrepl.MessageTypeInsert) {
		record.WALData = append(slices.Clone(record.WALData), 0)
	}
	message, err := pglogrepl.Parse(record.WALData)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnknownData, err)
	}
	return in.handle(message, len(data))
}

// advance notes that all transactions which commit before lsn have arrived.
func (in *receiver) advance(lsn pglogrepl.LSN) {
	in.received = max(in.received, lsn)
	if lsn = min(lsn, in.end.lsn); lsn > in.pending.end.lsn && !in.isPastSnapshot {
		in.pending.end = position{lsn: lsn}
	}
}

func (in *receiver) begin(message *pglogrepl.BeginMessage) error {
	in.advance(message.FinalLSN)
	switch {
	case message.FinalLSN >= in.end.lsn:
	case in.end.snapshot != nil && !in.end.snapshot.sees(message.Xid):
		in.isPastSnapshot = true
	case in.isPastSnapshot:
		return errCommitOrder
	default:
		in.current = position{lsn: message.FinalLSN}
	}
	return nil
}

func (in *receiver) handle(message pglogrepl.Message, size int) error {
	if begin, ok := message.(*pglogrepl.BeginMessage); ok {
		return in.begin(begin)
	}
	if in.isPastSnapshot {
		return nil
	}
	switch message := message.(type) {
	case *pglogrepl.CommitMessage:
		in.current = position{}
		in.advance(message.TransactionEndLSN)
	case *pglogrepl.RelationMessage:
		return in.describe(message)
	case *pglogrepl.InsertMessage:
		return in.add(message.RelationID, pglogrepl.MessageTypeInsert, nil, message.Tuple, size)
	case *pglogrepl.UpdateMessage:
		return in.add(message.RelationID, pglogrepl.MessageTypeUpdate, message.OldTuple, message.NewTuple, size)
	case *pglogrepl.DeleteMessage:
		return in.add(message.RelationID, pglogrepl.MessageTypeDelete, message.OldTuple, nil, size)
	case *pglogrepl.TruncateMessage:
		for _, oid := range message.RelationIDs {
			if err := in.add(oid, pglogrepl.MessageTypeTruncate, nil, nil, 0); err != nil {
				return err
			}
		}
	case *pglogrepl.TypeMessage, *pglogrepl.OriginMessage:
	default:
		return fmt.Errorf("%w: %T", errUnknownData, message)
	}
	return nil
}

// describe checks that the stream's table is still the one that was copied.
func (in *receiver) describe(message *pglogrepl.RelationMessage) error {
	t := in.tables[message.RelationID]
	if in.relations[message.RelationID] = nil; t == nil || t.IgnoresStream {
		return nil
	}
	r := &relation{table: t, width: len(message.Columns)}
	for i, c := range message.Columns {
		if !slices.Contains(t.Generated, c.Name) {
			r.columns = append(r.columns, i)
		}
	}
	isSame := message.Namespace == t.Schema && message.RelationName == t.Table && (message.ReplicaIdentity == 'f') == t.IsFull &&
		slices.EqualFunc(r.columns, t.Columns, func(i int, want column) bool {
			c := message.Columns[i]
			return c.Name == want.Name && c.DataType == want.Type && c.TypeModifier == want.Modifier && (t.IsFull || (c.Flags&1 != 0) == want.IsKey)
		})
	if !isSame {
		// The next round compares the schema, and creates the table again if it has changed for good.
		return &staleError{table: t, cause: errRedefined, isExpected: true}
	}
	in.relations[message.RelationID] = r
	return nil
}

// add counts a change, and appends it to the batch unless its table is stale or an earlier run has applied it.
func (in *receiver) add(oid uint32, kind pglogrepl.MessageType, before, after *pglogrepl.TupleData, size int) error {
	r, isDescribed := in.relations[oid]
	if !isDescribed || in.current.lsn == 0 {
		return fmt.Errorf("%w: a change without its table or its transaction", errUnknownData)
	}
	if in.end.isEmpty {
		return errStillChanging
	}
	in.current.changes++
	if r == nil || in.current.lsn == in.start.lsn && in.current.changes <= in.start.changes {
		return nil
	}
	// Truncating the target's table would remove the rows of other chunks. The next settle sees the chunk's new file.
	if kind == pglogrepl.MessageTypeTruncate && r.table.isChunk() {
		return nil
	}
	c := change{table: r.table, kind: kind, end: in.current}
	var beforeErr, afterErr error
	c.before, beforeErr = r.project(before)
	c.after, afterErr = r.project(after)
	const changeOverhead, valueOverhead = 128, 48
	in.pending.bytes += size + changeOverhead + valueOverhead*(len(c.before)+len(c.after))
	in.pending.changes, in.pending.end = append(in.pending.changes, c), in.current
	return cmp.Or(beforeErr, afterErr)
}

// project leaves out the generated columns.
func (r *relation) project(tuple *pglogrepl.TupleData) (row, error) {
	if tuple == nil {
		return nil, nil
	}
	if len(tuple.Columns) != r.width {
		return nil, fmt.Errorf("%w: a row of %s with %d values", errUnknownData, r.table.Name, len(tuple.Columns))
	}
	values := tuple.Columns[:0]
	for _, i := range r.columns {
		v := tuple.Columns[i]
		if v.DataType != pglogrepl.TupleDataTypeText && !isNull(v) && !isOmitted(v) {
			return nil, fmt.Errorf("%w: a value of the kind %q", errUnknownData, v.DataType)
		}
		values = append(values, v)
	}
	return values, nil
}
