package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file reads the source's tables. A plain table is locked only during a read, so DDL on all
// other tables goes on. Each read must therefore check that the table is still that of the snapshot:
// TRUNCATE and rewrites hide the rows from older snapshots, without an error.

// lockPatience is how long a read waits for DDL to release its table.
const lockPatience = 5 * time.Second

var errTableReplaced = errors.New("the source has locked, truncated, altered or dropped a table since our snapshot")

// These conditions on a table c in the schema n compare the catalogs, which show the snapshot, with
// functions that look at the present.
const (
	isRenamed  = "to_regclass(format('%I.%I', nspname, relname)) IS DISTINCT FROM c.oid"
	isReplaced = "(pg_relation_filenode(c.oid) <> relfilenode OR " + isRenamed + ")"
	// A dropped column gets another name too.
	hasRenamedColumn = `EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND CASE WHEN attnum > 0 AND NOT attisdropped
		THEN (pg_identify_object_as_address(c.tableoid, c.oid, attnum)).object_names[3] IS DISTINCT FROM attname::text END)`
)

// failIfAnyTable returns errTableReplaced if a table meets the condition.
func (w *worker) failIfAnyTable(ctx context.Context, condition string) error {
	name, err := w.source.value(ctx, "SELECT relname"+fromTables+" AND "+condition+" LIMIT 1")
	if name != "" {
		return fmt.Errorf("%w: %s", errTableReplaced, name)
	}
	return err
}

// inSavepoint calls read, and then releases the locks and settings that it has taken on the source.
func (w *worker) inSavepoint(ctx context.Context, read func() error) error {
	if err := w.source.exec(ctx, "SAVEPOINT read"); err != nil {
		return err
	}
	err := read()
	undoErr := w.source.exec(ctx, "ROLLBACK TO read; RELEASE read")
	return cmp.Or(err, undoErr)
}

// readTable calls read while the table is locked, and shows the rows of the snapshot.
func (w *worker) readTable(ctx context.Context, t *table, read func() error) error {
	return w.inSavepoint(ctx, func() error {
		if !t.isHypertable { // those were locked together with the snapshot
			if err := w.lockTable(ctx, t); err != nil {
				return err
			}
		}
		return read()
	})
}

// lockTable does not join the lock's queue, where it would be in the way of the next DDL.
func (w *worker) lockTable(ctx context.Context, t *table) error {
	for began := time.Now(); ; {
		err := w.source.exec(ctx, "ROLLBACK TO read; LOCK TABLE ONLY "+t.name+" IN ACCESS SHARE MODE NOWAIT")
		switch {
		case err == nil:
			return w.failIfAnyTable(ctx, fmt.Sprintf("c.oid = %d AND CASE WHEN c.oid = %[1]d THEN %s OR %s END", t.oid, isReplaced, hasRenamedColumn))
		case hasState(err, sqlerr.LockNotAvailable) && time.Since(began) < lockPatience:
			if err := sleep(ctx, 50*time.Millisecond); err != nil {
				return err
			}
		case hasState(err, sqlerr.LockNotAvailable, sqlerr.UndefinedTable, sqlerr.InvalidSchemaName):
			return fmt.Errorf("%w: %s", errTableReplaced, t.name)
		default:
			return err
		}
	}
}

// readPiece calls visit with each row that the source has in a piece.
func (w *worker) readPiece(ctx context.Context, p *piece, visit func(line []byte) error) error {
	return w.readTable(ctx, p.table, func() error { return w.source.eachRow(ctx, p.sourceQuery(), visit) })
}

// unlessPostponed calls read. If the table can no longer be read at the snapshot, --follow leaves it to
// the next round, so that a table which is truncated every minute does not keep the others from moving.
func (m *migration) unlessPostponed(t *table, read func() error) error {
	if t.isPostponed.Load() {
		return nil
	}
	err := read()
	if !m.Follow || m.Verify || !errors.Is(err, errTableReplaced) {
		return err
	}
	if m.hasPostponed.Store(true); !t.isPostponed.Swap(true) {
		fmt.Fprintf(m.Progress, "%v; it is read later\n", err)
	}
	return nil
}
