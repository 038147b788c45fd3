package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
)

// This file relates a snapshot to a position in the source's log.
//
// A new slot has such a snapshot, but waits for the open write transactions of all databases. So a round
// takes an ordinary snapshot, and applies the stream up to the first transaction that the snapshot does
// not see. That is exact unless the snapshot sees a later one, which happens if concurrent commits
// become visible in another order than they were logged. The command then resorts to temporary slots.

var errCommitOrder = errors.New("concurrent commits have kept the snapshot from matching a position in the source's log")

// A visibility says which committed transactions a snapshot sees, by the 32-bit IDs of the stream.
type visibility struct {
	// Next is the first ID from which on no transaction had ended, and Open lists the running ones below it.
	Next uint32
	Open []uint32
}

func (v *visibility) sees(xid uint32) bool {
	return int32(xid-v.Next) < 0 && !slices.Contains(v.Open, xid) // IDs wrap around
}

// A streamEnd says which transactions a stream applies.
type streamEnd struct {
	// lsn is a position before which all of them commit.
	lsn pglogrepl.LSN
	// If snapshot is set, the stream applies only the transactions that it sees.
	snapshot *visibility
	// With a deadline, the stream ends after the first transaction that arrives later.
	deadline time.Time
	// isEmpty makes any change fail with errStillChanging.
	isEmpty bool
}

// exportSnapshot takes a snapshot, and sets m.snapshotEnd. Others can import it until release is called.
func (m *migration) exportSnapshot(ctx context.Context) (name string, release func(), err error) {
	if m.usesTemporarySlot {
		slot, err := m.createSlot(ctx, newSlotName()+"_snapshot", true)
		if err != nil {
			return "", nil, err
		}
		m.snapshotEnd = streamEnd{lsn: slot.lsn}
		return slot.snapshot, func() { slot.drop(ctx) }, nil
	}
	// An open transaction may have written to a table before we published it. Or the stream has sent
	// its commit already, but it is not visible yet.
	if err := m.awaitWriters(ctx); err != nil {
		return "", nil, err
	}
	if err := m.control.exec(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ"); err != nil {
		return "", nil, err
	}
	rows, err := m.control.query(ctx, `SELECT pg_export_snapshot(), `+markLog+`, json_build_object('Next', txid_snapshot_xmax(s) % 4294967296,
		'Open', ARRAY(SELECT txid_snapshot_xip(s) % 4294967296)) FROM txid_current_snapshot() s`)
	if err != nil {
		return "", nil, fmt.Errorf("failed to take a snapshot of the source: %w", err)
	}
	m.snapshotEnd = streamEnd{snapshot: &visibility{}}
	if m.snapshotEnd.lsn, err = pglogrepl.ParseLSN(rows[0][1]); err != nil {
		return "", nil, err
	}
	// If the commit fails, the next use of the connection says so.
	return rows[0][0], func() { _ = m.control.exec(ctx, "COMMIT") }, json.Unmarshal([]byte(rows[0][2]), m.snapshotEnd.snapshot)
}

// markLog returns a position after all commits so far, even asynchronous ones. It logs an empty
// message, whose commit flushes the log, so that the stream is sure to reach that position.
const markLog = "pg_logical_emit_message(true, 'fasti migrate', ''::text)"

// awaitWriters waits until the write transactions that are now open in the source database have ended.
func (m *migration) awaitWriters(ctx context.Context) error {
	// Autovacuum has no user, and changes no rows.
	const writers = `SELECT array_agg(xid) FROM (SELECT backend_xid::text FROM pg_stat_activity WHERE datname = current_database() AND usesysid IS NOT NULL
		UNION ALL SELECT transaction::text FROM pg_prepared_xacts WHERE database = current_database()) w (xid) WHERE xid `
	defer m.announceWaiting().Stop()
	open, err := m.control.value(ctx, writers+"IS NOT NULL")
	for open != "" && err == nil {
		if err = sleep(ctx, 50*time.Millisecond); err == nil {
			open, err = m.control.value(ctx, writers+"= ANY ("+literal(open)+")")
		}
	}
	return err
}

func (m *migration) announceWaiting() *time.Timer {
	return time.AfterFunc(5*time.Second, func() {
		fmt.Fprintln(m.Progress, "waiting for the source's open write transactions to end; see pg_stat_activity and pg_prepared_xacts")
	})
}

func queryPosition(ctx context.Context, source connection, expression string) (pglogrepl.LSN, error) {
	text, err := source.value(ctx, "SELECT "+expression)
	if err != nil {
		return 0, err
	}
	return pglogrepl.ParseLSN(text)
}
