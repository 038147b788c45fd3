package dump

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/protocol/copyio"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/rollup"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// checkMayRestore refuses a transaction in which tables cannot be filled without a limit.
func (s *Session) checkMayRestore() error {
	switch {
	case s.Tx.IsReadOnly():
		return sqlerr.New(sqlerr.ReadOnlySQLTransaction, "cannot restore in a read-only transaction")
	case s.Tx.KeepsSnapshot() || s.Tx.HasChangedCatalog():
		return errBackupProtocol("a restore needs a READ COMMITTED transaction of its own")
	}
	return nil
}

// planRestore reads the catalog of a backup and keeps the plan for restoring it in the session.
func (s *Session) planRestore(ctx context.Context, user schema.ObjectID, w *pgwire.Writer) error {
	s.restorePlan = nil
	if err := s.checkMayRestore(); err != nil {
		return err
	}
	in, err := w.CopyIn(ctx, 1, false)
	if err != nil {
		return err
	}
	var data []byte
	for {
		piece, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		if data = append(data, piece...); int64(len(data)) > backup.MaxDefinitionBytes {
			return sqlerr.New(sqlerr.ProgramLimitExceeded, "the catalog of the backup exceeds %d bytes", backup.MaxDefinitionBytes)
		}
	}
	var def backup.Definition
	if json.Unmarshal(data, &def) != nil {
		return errBackupProtocol("the definition is malformed")
	}
	view, nodes := s.Tx.View(), s.Engine.Cluster.View()
	s.restorePlan, err = backup.PlanRestore(def, backup.Target{
		Catalog: view, Level: nodes.Level(), UntilLevelRises: nodes.UntilLevelRises(), User: user, Now: s.Engine.Clock(),
		ReserveIDs: func(n int) (schema.ObjectID, error) { return s.Engine.Catalog.ReserveIDs(ctx, n) },
	})
	return err
}

// defineRestored applies the next part of the restore to the transaction's catalog.
func (s *Session) defineRestored(ctx context.Context) (*backup.Defined, error) {
	if err := s.checkMayRestore(); err != nil {
		return nil, err
	}
	restore := s.restorePlan
	if restore != nil && len(restore.Parts) == 0 && len(restore.LateIndexes) > 0 {
		s.restorePlan = nil
		notes, err := s.Indexes.BuildLate(ctx, s.Engine, restore.LateIndexes)
		return &backup.Defined{Notes: notes}, s.Translate(err)
	}
	if restore == nil || len(restore.Parts) == 0 {
		return nil, errBackupProtocol("there is no plan")
	}
	part := restore.Parts[0]
	answer := &backup.Defined{Tables: slices.Sorted(maps.Keys(part.Tables)), More: len(restore.Parts)+len(restore.LateIndexes) > 1, Notes: restore.Notes}
	restore.Parts, restore.Notes = restore.Parts[1:], nil

	t := s.Tx.Txn()
	changed := s.Tx.BeginRestore() // the descriptors name their databases
	for _, storage := range statement.ChangedStorages(&physical.Change{Change: &part.Change}, s.Tx.View().All()) {
		if err := t.ChangeTable(ctx, storage); err != nil {
			return nil, err
		}
	}
	if err := s.Tx.RefreshCatalog(ctx); err != nil {
		return nil, err
	}
	// The plan was made before the locks were held, and perhaps several transactions ago.
	if err := part.Rebase(s.Tx.View().All()); err != nil {
		return nil, err
	}
	before := s.Tx.View().All()
	if err := changed.ApplyReserved(ctx, &part.Change); err != nil {
		return nil, restoreError(err)
	}
	if err := cmp.Or(s.prepareSlots(ctx, before, part), s.Tx.OpenDrafts(ctx)); err != nil {
		return nil, err
	}
	for _, state := range part.Sequences {
		// A sequence may stand outside its bounds after ALTER SEQUENCE, which setval would refuse.
		o := s.Tx.View().All().ObjectByID(state.ID)
		last := min(max(state.Last, o.Sequence.Min), o.Sequence.Max)
		leave := s.VisitDatabase(o.Database)
		err := s.Sequences.Restore(ctx, o, last, state.Called || last != state.Last)
		leave()
		if err != nil {
			return nil, err
		}
	}
	for _, state := range part.Borrowed {
		o := s.Tx.View().All().ObjectByID(state.ID)
		if o == nil {
			return nil, sqlerr.New(sqlerr.UndefinedTable, "a sequence of the table has been dropped during the restore")
		}
		if hasMoved, err := s.Sequences.CatchUp(ctx, o, catalog.Counter{Last: state.Last, Used: state.Called}); err != nil {
			return nil, err
		} else if hasMoved {
			answer.Notes = append(answer.Notes, fmt.Sprintf("sequence %q was behind the backup, and was moved forward to %d", o.Name, state.Last))
		}
	}
	for _, f := range part.Frozen {
		t, err := s.Tx.TxnAtSnapshot(ctx)
		if err != nil {
			return nil, err
		}
		all := s.Tx.View().All()
		if err := s.Engine.Rollups.RestoreFrozen(ctx, t, all.In(all.ObjectByID(f.Rollup).Database), rollup.FrozenRange(f)); err != nil {
			return nil, err
		}
	}
	s.Tx.BackupState().Restoring = part
	s.AuditRestore(part.Changes(before))
	return answer, nil
}

func restoreError(err error) error {
	switch {
	case errors.Is(err, catalog.ErrTableExists), errors.Is(err, catalog.ErrObjectExists):
		return sqlerr.New(sqlerr.DuplicateObject, "%v", err)
	case errors.Is(err, schema.ErrInvalid), errors.Is(err, catalog.ErrNoNamespace):
		return sqlerr.New(sqlerr.InvalidParameterValue, "%v", err)
	}
	return err
}

// loadRestored fills a restored table with the client's rows. It computes only the entries of indexes:
// the rows have passed their constraints already, and have the values of their generated columns.
func (s *Session) loadRestored(ctx context.Context, id schema.TableID, jobs int, w *pgwire.Writer) (int64, error) {
	if jobs < 1 || jobs > txn.MaxFillJobs {
		return 0, errBackupProtocol("the number of jobs is out of range")
	}
	part := s.Tx.BackupState().Restoring
	if part == nil || part.Tables[id] == 0 {
		return 0, errBackupProtocol("the table is not being restored")
	}
	table := s.Tx.View().All().TableByID(part.Tables[id])
	if delete(part.Tables, id); table == nil {
		return 0, errBackupProtocol("the table has been dropped")
	}
	defer s.VisitDatabase(table.Database)()
	deriver, err := part.Deriver(table.ID)
	if err != nil {
		return 0, err
	}
	t, err := s.Tx.TxnAtSnapshot(ctx)
	if err != nil {
		return 0, err
	}
	q, err := s.NewContext(ctx, nil)
	if err != nil {
		return 0, err
	}
	defer q.Close()
	options, err := copyio.ParseOptions(nil, true, s.Vars.Values().ClientEncoding)
	if err != nil {
		return 0, err
	}
	options.Compact = true
	values := *s.ValuesNow()
	values.Restoring = true
	values.Names = &backup.LenientNames{
		Names: s.Engine.System.Names(func() *catalog.View { return part.Final.In(table.Database) }, s.Identity.SearchPath(), s.Identity.UserName()),
		Unresolved: func(cause error) (schema.ObjectID, error) {
			note := sqlerr.New(sqlerr.Warning, "a value in table %q was restored as a number that names nothing: %v", table.Name, cause)
			note.Severity = "WARNING"
			s.Notice(note)
			return s.Engine.Catalog.ReserveIDs(ctx, 1)
		},
	}
	reader, err := receiveRows(ctx, table, options, &values, w)
	if err != nil {
		return 0, err
	}
	defer reader.Close()
	reader.AllowLines(backup.MaxLineBytes)
	reader.LimitBatches(vector.MaxRows, lookaheadBytes) // a batch must fit into one transaction
	rows := newLookahead(table, reader)
	loaded, err := t.Restore(ctx, backup.WithoutLateIndexes(table), jobs, func() (*vector.Batch, error) {
		if err := q.Check(); err != nil {
			return nil, err
		}
		b, err := rows.next(ctx, t)
		if b != nil && err == nil && s.followed[table.DatabaseID()] {
			err = t.RecordInserts(table, b)
		}
		if err != nil {
			return nil, err
		}
		return deriver.Derive(q, b)
	})
	if err != nil {
		return loaded, err
	}
	return loaded, s.Engine.Cluster.InheritCreation(ctx, table, table, part.Created[id])
}

// lookaheadRows and lookaheadBytes bound the rows that a lookahead holds.
const (
	lookaheadRows  = 16 * vector.MaxRows
	lookaheadBytes = 8 << 20
)

// lookahead reads several batches ahead and creates their shards together. Creating shards costs a
// write to etcd, and nearly every batch of a restore reaches new slices.
type lookahead struct {
	table    *schema.Table
	reader   *copyio.Reader
	rows     *vector.Builder
	window   vector.Window
	returned int // rows
	atEnd    bool
}

func newLookahead(table *schema.Table, reader *copyio.Reader) *lookahead {
	var kinds []vector.Kind
	for _, c := range table.Columns {
		kinds = append(kinds, vector.KindOf(c.Type))
	}
	return &lookahead{table: table, reader: reader, rows: vector.NewBuilder(kinds...)}
}

// next returns the next batch, or nil at the end.
func (l *lookahead) next(ctx context.Context, t *txn.Txn) (*vector.Batch, error) {
	if !l.table.Sliced() {
		return l.reader.Next()
	}
	if l.returned >= l.rows.Len() {
		if err := l.refill(ctx, t); err != nil || l.rows.Len() == 0 {
			return nil, err
		}
	}
	l.returned += vector.MaxRows
	return l.batchAt(l.returned - vector.MaxRows), nil
}

func (l *lookahead) batchAt(from int) *vector.Batch {
	return l.window.Slice(l.rows.Columns(), from, min(from+vector.MaxRows, l.rows.Len()))
}

func (l *lookahead) refill(ctx context.Context, t *txn.Txn) error {
	l.rows.Reset()
	l.returned = 0
	for !l.atEnd && l.rows.Len() < lookaheadRows && l.rows.Used() < lookaheadBytes {
		b, err := l.reader.Next()
		if l.atEnd = b == nil; err == nil && b != nil {
			err = l.rows.Append(b)
		}
		if err != nil {
			return err
		}
	}
	return t.Expect(ctx, l.table, func(yield func(*vector.Batch) bool) {
		for from := 0; from < l.rows.Len(); from += vector.MaxRows {
			if !yield(l.batchAt(from)) {
				return
			}
		}
	})
}
