package migrate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file takes the snapshot of the source, and the locks without which the rows of hypertables
// could vanish from it.

// maxSnapshotAttempts bounds the attempts to take the locks. Attempt n waits n times lockWait for each
// lock. That starts below the usual deadlock_timeout, because pg_dump outlives a killed command.
const (
	maxSnapshotAttempts = 10
	lockWait            = 500 * time.Millisecond
)

// takeSnapshot starts the source's transactions, and returns the schema at their snapshot.
// A failed attempt releases all locks, which lets the DDL finish that was in its way.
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
		patience := time.Duration(attempt) * lockWait
		snapshot, err := m.lockAndExport(ctx, patience)
		if err == nil {
			entries, err = m.dumpSchema(ctx, snapshot, patience)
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

func isSnapshotConflict(err error) bool {
	return errors.Is(err, errDumpBlocked) || errors.Is(err, errTableReplaced) || errors.Is(err, errGaveWay) ||
		hasState(err, sqlerr.LockNotAvailable, sqlerr.DeadlockDetected, sqlerr.UndefinedTable)
}

// fromTables lists the tables that we may read as c, with their schemas as n.
const fromTables = ` FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
	WHERE relkind IN ('r', 'p') AND nspname !~ '^(pg_|information_schema$|_timescaledb_(catalog|config|cache)$)'
		AND has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') IS NOT FALSE`

// isTimescaleTable holds for hypertables, their chunks and their compressed batches.
const isTimescaleTable = `(nspname = '_timescaledb_internal' OR (nspname, relname) IN (SELECT schema_name, table_name FROM _timescaledb_catalog.hypertable)
	OR c.oid IN (SELECT c.oid` + fromChunks + "))"

// lockAndExport gives all workers one snapshot, and returns its name.
//
// Hypertables are locked first, because compression hides rows from older snapshots. Each worker takes
// those locks, or it could later queue behind a job that waits for another worker.
//
// The snapshot of a stream must precede the locks. It waits for open transactions, and those might
// wait for our locks. So we check afterwards that no chunk has been replaced in between.
func (m *migration) lockAndExport(ctx context.Context, patience time.Duration) (snapshot string, err error) {
	if m.usesSlot {
		var release func()
		if snapshot, release, err = m.exportSnapshot(ctx); err != nil {
			return "", err
		}
		defer release()
	}
	isLocked := "false"
	if m.guard.PgConn != nil {
		isLocked = isTimescaleTable
	}
	// A running compression may take long, and waiting for it is safe while the workers hold no locks.
	if err := m.lockChunks(ctx, "BEGIN ISOLATION LEVEL READ COMMITTED;", 0); err != nil {
		return "", err
	}
	lock, err := m.workers[0].source.value(ctx, `SELECT 'LOCK TABLE ' || string_agg(format('%I.%I', nspname, relname), ', ' ORDER BY c.oid) || ' IN ACCESS SHARE MODE;'`+
		fromTables+" AND "+isLocked)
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
		err := m.workers[0].failIfAnyTable(ctx, isLocked+" AND "+isReplaced)
		if err == nil { // the first export is about to end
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
