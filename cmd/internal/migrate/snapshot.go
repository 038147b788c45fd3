package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file takes the snapshot of the source, and the locks without which rows could vanish from it.

// maxSnapshotAttempts bounds the attempts to take the locks. Attempt n waits n seconds for each lock.
const maxSnapshotAttempts = 10

// takeSnapshot starts the source's transactions, and returns the schema at their snapshot.
//
// A statement such as DROP TABLE may begin to wait for one of our connections. The next connection
// then queues behind that statement, and the source cannot see this as a deadlock. So a failed
// attempt releases all locks, which lets the statement finish.
func (m *migration) takeSnapshot(ctx context.Context) ([]entry, error) {
	needsGuard, err := hasTimescale(ctx, m.workers[0].source)
	if needsGuard {
		m.guard, err = connect(ctx, m.source, sourceSettings)
	}
	if err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	for attempt := 1; ; attempt++ {
		var entries []entry
		patience := time.Duration(attempt) * time.Second
		snapshot, err := m.lockAndExport(ctx, patience)
		if err == nil {
			entries, err = dumpSchema(ctx, m.PgDump, m.Source, m.source.Password, snapshot, patience)
		}
		if !isSnapshotConflict(err) || attempt == maxSnapshotAttempts {
			return entries, err
		}
		fmt.Fprintln(m.Progress, "DDL or a policy is in the way on the source; taking the locks again")
		if err := m.releaseLocks(ctx); err != nil {
			return nil, err
		}
	}
}

var errTableReplaced = errors.New("the source has truncated, rewritten or renamed a table since its snapshot")

func isSnapshotConflict(err error) bool {
	return errors.Is(err, errDumpBlocked) || errors.Is(err, errTableReplaced) ||
		hasState(err, sqlerr.LockNotAvailable, sqlerr.DeadlockDetected, sqlerr.UndefinedTable)
}

// fromLockedTables lists the tables that the workers lock as c, with their schemas as n.
const fromLockedTables = ` FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
	WHERE relkind IN ('r', 'p') AND nspname !~ '^(pg_|information_schema$|_timescaledb_(catalog|config|cache)$)'
		AND has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') IS NOT FALSE`

// lockAndExport gives all workers one snapshot, and returns its name.
//
// The locks come first, because TRUNCATE hides rows from older snapshots. Each worker takes them
// all, or it could later queue behind DDL that waits for another worker.
//
// A slot's snapshot must precede the locks. Creating the slot waits for all open transactions, and
// those might wait for our locks. So we check afterwards that no table has been replaced in between.
func (m *migration) lockAndExport(ctx context.Context, patience time.Duration) (snapshot string, err error) {
	if m.usesSlot {
		slot, err := m.createTemporarySlot(ctx)
		if err != nil {
			return "", err
		}
		defer slot.drop(ctx)
		snapshot, m.snapshotLSN = slot.snapshot, slot.lsn
	}
	// A running compression may take long, and waiting for it is safe while the workers hold no locks.
	if err := m.lockChunks(ctx, "BEGIN ISOLATION LEVEL READ COMMITTED;", 0); err != nil {
		return "", err
	}
	lock, err := m.workers[0].source.value(ctx, `SELECT 'LOCK TABLE ' || string_agg(format('%I.%I', nspname, relname), ', ' ORDER BY c.oid) || ' IN ACCESS SHARE MODE;'`+fromLockedTables)
	if err != nil {
		return "", err
	}
	for _, w := range m.workers {
		begin := "BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY;" + lockTimeout(patience) + lock + lockTimeout(time.Minute)
		if err := w.source.exec(ctx, begin); err != nil {
			return "", fmt.Errorf("failed to lock the source's tables against DDL: %w", err)
		}
		if snapshot == "" {
			snapshot, err = w.source.value(ctx, "SELECT pg_export_snapshot()")
		} else {
			err = w.source.exec(ctx, "SET TRANSACTION SNAPSHOT "+literal(snapshot))
		}
		if err != nil {
			return "", err
		}
	}
	if m.usesSlot {
		// The catalogs show the snapshot, whereas these functions look at the present.
		name, err := m.workers[0].source.value(ctx, "SELECT relname"+fromLockedTables+
			" AND (pg_relation_filenode(c.oid) <> relfilenode OR to_regclass(format('%I.%I', nspname, relname)) IS DISTINCT FROM c.oid) LIMIT 1")
		if err == nil && name != "" {
			err = fmt.Errorf("%w: %s", errTableReplaced, name)
		}
		if err == nil { // the slot's export ends with the slot
			snapshot, err = m.workers[0].source.value(ctx, "SELECT pg_export_snapshot()")
		}
		if err != nil {
			return "", err
		}
	}
	// Writers may have created chunks between the first locks and the snapshot.
	if err := m.lockChunks(ctx, "", patience); err != nil {
		return "", err
	}
	return snapshot, m.checkChunkStatuses(ctx)
}

// checkChunkStatuses fails if TimescaleDB has compressed rows between the snapshot and the guard's
// locks, because a query at the snapshot would miss them. In a status, 1 means that the chunk has
// compressed rows, and 8 that it has other rows too.
func (m *migration) checkChunkStatuses(ctx context.Context) error {
	if m.guard.PgConn == nil {
		return nil
	}
	ids, err := m.workers[0].source.value(ctx, "SELECT array_agg(id) FROM _timescaledb_catalog.chunk WHERE status & 9 <> 1")
	if err != nil || ids == "" {
		return err
	}
	id, err := m.guard.value(ctx, "SELECT id FROM _timescaledb_catalog.chunk WHERE status & 9 = 1 AND id = ANY ("+literal(ids)+") LIMIT 1")
	if id != "" {
		return fmt.Errorf("%w: chunk %s", errTableReplaced, id)
	}
	return err
}

// lockChunks runs begin on the guard, and then locks all chunks in ROW SHARE mode.
//
// TimescaleDB looks up outside the snapshot whether a chunk has compressed rows, uncompressed rows
// or both. If a policy compressed the late rows of a chunk, a query at our snapshot would miss them.
// That change of a chunk's status needs an EXCLUSIVE lock, which ROW SHARE prevents.
//
// A statement with a locking clause takes ROW SHARE when it is prepared. Unlike LOCK TABLE, that
// also works for a role that may only read. It would start a snapshot, so the workers cannot do it.
func (m *migration) lockChunks(ctx context.Context, begin string, patience time.Duration) error {
	if m.guard.PgConn == nil {
		return nil
	}
	chunks, err := m.guard.query(ctx, "SELECT c.oid::regclass"+fromChunks+" WHERE c.relkind = 'r' ORDER BY c.oid")
	if err != nil {
		return err
	}
	var sql strings.Builder
	sql.WriteString(begin + lockTimeout(patience))
	for _, chunk := range chunks {
		fmt.Fprintf(&sql, "PREPARE guard AS SELECT FROM ONLY %s FOR KEY SHARE; DEALLOCATE guard;", chunk[0])
	}
	if err := m.guard.exec(ctx, sql.String()); err != nil {
		return fmt.Errorf("failed to lock the source's chunks against compression: %w", err)
	}
	return nil
}

func lockTimeout(d time.Duration) string {
	return fmt.Sprintf("SET LOCAL lock_timeout = %d;", d.Milliseconds())
}

func (m *migration) releaseLocks(ctx context.Context) (err error) {
	for _, w := range m.workers {
		err = errors.Join(err, w.source.exec(ctx, "ROLLBACK"))
	}
	if m.guard.PgConn != nil {
		err = errors.Join(err, m.guard.exec(ctx, "ROLLBACK"))
	}
	return err
}

// inSavepoint calls read, and then releases the locks and settings that it has taken on the source.
//
// A query of a hypertable also locks the chunks that are newer than the snapshot. If it kept those
// locks, their compression would wait for this connection, and the other workers behind it.
func (w *worker) inSavepoint(ctx context.Context, read func() error) error {
	if err := w.source.exec(ctx, "SAVEPOINT read"); err != nil {
		return err
	}
	err := read()
	undoErr := w.source.exec(ctx, "ROLLBACK TO read; RELEASE read")
	return cmp.Or(err, undoErr)
}

// readPiece calls visit with each row that the source has in a piece.
func (w *worker) readPiece(ctx context.Context, p *piece, visit func(line []byte) error) error {
	return w.inSavepoint(ctx, func() error { return w.source.eachRow(ctx, p.sourceQuery(), visit) })
}
