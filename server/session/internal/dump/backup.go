package dump

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/protocol/copyio"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/session/foreignkey"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// namesBackup reports whether a COPY is a step of the protocol that package backup describes.
func namesBackup(st *ast.Copy) bool {
	return st.Table != nil && slices.Equal(st.Table.Parts, []string{"pg_catalog", backup.Relation})
}

func errBackupProtocol(problem string) error {
	return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "invalid use of %s: %s", backup.Relation, problem).
		WithHint("Use the commands fasti backup and fasti restore.")
}

// backupStep runs one step of a backup or a restore.
func (s *Session) backupStep(ctx context.Context, st *ast.Copy, w *pgwire.Writer) (int64, error) {
	s.Task.Continue() // each step is short, but together they are long work
	if err := s.Tx.SyncCatalog(ctx); err != nil {
		return 0, err
	}
	a, err := s.Identity.Authority()
	if err != nil {
		return 0, err
	}
	if !a.IsSuperuser {
		return 0, sqlerr.New(sqlerr.InsufficientPrivilege, "must be superuser to back up or restore")
	}
	var r backup.Request
	if len(st.Options) != 1 || st.Cols != nil || st.Where != nil {
		return 0, errBackupProtocol("a request is required")
	}
	if text, ok := st.Options[0].Value.(*ast.Const); !ok || json.Unmarshal([]byte(text.Raw), &r) != nil {
		return 0, errBackupProtocol("the request is malformed")
	}
	switch {
	case st.From != (r.Step == backup.StepPlan || r.Step == backup.StepLoad):
		return 0, errBackupProtocol("the step has the other direction")
	case s.Tx.Status() != statement.Block || s.Tx.HasSavepoints():
		return 0, errBackupProtocol("it needs a transaction block without savepoints")
	}
	var rows int64
	var answer any
	switch r.Step {
	case backup.StepSnapshot:
		answer, err = s.takeBackupSnapshot(ctx, r.Lock, r.Imported)
	case backup.StepSlices:
		answer, err = s.listBackupSlices(ctx, r.Table, r.ByKey)
	case backup.StepRead:
		rows, err = s.readBackupRows(ctx, r, w)
	case backup.StepRelease:
		var t *schema.Table
		if t, err = s.backupTable(r.Table); err == nil {
			s.Tx.CurrentTxn().UnlockRead(t.Storage())
			s.Tx.CurrentTxn().Snapshot.ReleaseHold(t.Storage())
		}
	case backup.StepPlan:
		err = s.planRestore(ctx, a.Current.ID, w)
	case backup.StepDescribe:
		if s.restorePlan == nil {
			return 0, errBackupProtocol("there is no plan")
		}
		answer = backup.Planned{Replaced: s.restorePlan.Replaced}
	case backup.StepDefine:
		answer, err = s.defineRestored(ctx)
	case backup.StepLoad:
		rows, err = s.loadRestored(ctx, r.Table, cmp.Or(r.Jobs, 1), w)
	default:
		return 0, sqlerr.NotSupported("the backup step %q", r.Step)
	}
	if err == nil && answer != nil {
		err = sendJSON(w, answer)
	}
	return rows, err
}

func sendJSON(w *pgwire.Writer, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	w.CopyOut(1, false)
	for piece := range slices.Chunk(data, 64<<10) {
		if err := w.CopyRow(piece); err != nil {
			return err
		}
	}
	w.CopyDone()
	return nil
}

func (s *Session) takeBackupSnapshot(ctx context.Context, lock, isImported bool) (*backup.Summary, error) {
	queries := 1
	if isImported {
		queries++ // SET TRANSACTION SNAPSHOT counts as one
	}
	if !s.Tx.KeepsSnapshot() || s.Tx.QueryCount() > queries {
		return nil, errBackupProtocol("the snapshot must be the first statement of a REPEATABLE READ transaction")
	}
	if lock {
		if err := backup.LockTables(ctx, s.Tx.Txn(), s.Engine.Catalog.View); err != nil {
			return nil, err
		}
	}
	// The catalog has no history. It is that of the snapshot if it is the same before and after.
	view := s.Tx.View().All()
	t, err := s.Tx.TxnAtSnapshot(ctx)
	if err == nil {
		err = t.CheckAllTables()
	}
	if err != nil {
		return nil, err
	}
	if s.Tx.View().DefinitionsRev() != view.DefinitionsRev() {
		return nil, backup.ErrChanged("the catalog")
	}
	snapshot := &backup.Snapshot{Timestamp: t.Snapshot.ReadTS(), Catalog: view, Cluster: s.Engine.Cluster.View(), Locked: lock}
	if snapshot.Frozen, err = s.Engine.Rollups.Frozen(ctx, t, view); err != nil {
		return nil, err
	}
	if snapshot.Created, err = s.Engine.Cluster.AllCreationTimes(ctx, view.All().Tables()); err != nil {
		return nil, err
	}
	s.Tx.BackupState().Snapshot = snapshot
	summary, err := snapshot.Summarize(func(id schema.ObjectID) (int64, bool, error) {
		defer s.VisitDatabase(view.ObjectByID(id).Database)()
		last, called, err := s.Sequences.State(ctx, uint32(id))
		if err != nil && s.Tx.View().ObjectByID(id) == nil {
			err = backup.ErrChanged("the catalog")
		}
		return last, called, err
	})
	if err != nil {
		return nil, err
	}
	// The exporter holds the tables for its importers, because the client releases them only there.
	var held []schema.TableID
	if !isImported {
		for _, name := range summary.Tables {
			held = append(held, view.TableByID(name.ID).Storage())
		}
	}
	summary.HoldsTables = t.Snapshot.HoldOnly(held...)
	return summary, nil
}

// backupTable returns a table as it was when the backup's snapshot was taken.
func (s *Session) backupTable(id schema.TableID) (*schema.Table, error) {
	if s.Tx.BackupState().Snapshot == nil {
		return nil, errBackupProtocol("there is no snapshot")
	}
	t := s.Tx.BackupState().Snapshot.Catalog.TableByID(id)
	if t == nil || schema.TemporaryNamespace(t.Namespace) {
		return nil, errBackupProtocol("the snapshot has no such table")
	}
	return t, nil
}

// hiddenTables is a planner.Catalog in which the tables of continuous aggregates can be named.
type hiddenTables struct{ view *catalog.View }

func (h hiddenTables) Table(namespace, name string) (t *schema.Table, virtual bool) {
	return h.view.Table(namespace, name), false
}

// planBackupQuery plans the query that build writes for the current names of a table.
func (s *Session) planBackupQuery(ctx context.Context, build func(*catalog.View) (backup.Query, error)) (*statement.Plan, []vector.Datum, error) {
	for {
		view := s.Tx.View()
		q, err := build(view)
		if err != nil {
			return nil, nil, err
		}
		list, err := parse.Parse(q.Text, parse.Options{})
		if err != nil {
			return nil, nil, err
		}
		p := &statement.Plan{}
		if q.ReadsRollups {
			options := s.Plans.Options(view, q.Types, s.ValuesNow())
			options.Catalog = hiddenTables{view}
			p.Prepared, err = planner.Plan(list[0].AST, options)
		} else {
			p, err = s.PlanAtSnapshot(ctx, &statement.Statement{Text: q.Text, AST: list[0].AST, ParamTypes: q.Types})
		}
		if s.Tx.View().DefinitionsRev() == view.DefinitionsRev() || ctx.Err() != nil {
			return p, q.Params, err
		}
	}
}

func (s *Session) listBackupSlices(ctx context.Context, id schema.TableID, byKey bool) (*backup.Listing, error) {
	t, err := s.backupTable(id)
	if err != nil {
		return nil, err
	}
	defer s.VisitDatabase(t.Database)()
	snapshot := s.Tx.BackupState().Snapshot
	listing := &backup.Listing{Signature: snapshot.Signature(t), Rows: -1}
	if t.Materialized != nil && !t.Materialized.Populated || t.Partitioning != nil {
		return listing, nil
	}
	if _, expires := t.TTL(); !expires && t.RollupID() == 0 {
		p, _, err := s.planBackupQuery(ctx, func(now *catalog.View) (backup.Query, error) { return backup.CountQuery(now, t) })
		if err == nil {
			err = s.RunInternalPlan(ctx, p, foreignkey.Statement{}, func(b *vector.Batch) { listing.Rows = vector.At(b.Cols[0], 0).I })
		}
		if err != nil {
			return nil, err
		}
	}
	changes, err := s.Tx.CurrentTxn().Snapshot.ChangedSince(ctx, t, math.MinInt64, math.MaxInt64, 0)
	if err != nil {
		return nil, err
	}
	// The sizes only guide the division into files, so the backup can do without them.
	sizes, _ := s.Engine.Monitor.Slices(ctx, t.Storage(), snapshot.Timestamp, false)
	listing.Slices = snapshot.Slices(t, changes, func(start int64) int64 { return sizes[start].Written })
	if byKey {
		if listing.Slices, err = backup.DivideByKey(ctx, s.Tx.CurrentTxn(), t, listing.Slices); err != nil {
			return nil, err
		}
	}
	return listing, s.checkStillStored(ctx, t, backup.AllTimes())
}

func (s *Session) readBackupRows(ctx context.Context, r backup.Request, w *pgwire.Writer) (int64, error) {
	t, err := s.backupTable(r.Table)
	if err != nil {
		return 0, err
	}
	defer s.VisitDatabase(t.Database)()
	options, err := copyio.ParseOptions(nil, false, s.Vars.Values().ClientEncoding)
	if err != nil {
		return 0, err
	}
	options.Compact = true
	p, params, err := s.planBackupQuery(ctx, func(now *catalog.View) (backup.Query, error) {
		return s.Tx.BackupState().Snapshot.RowsQuery(now, t, r.Range)
	})
	if err != nil {
		return 0, err
	}
	// The rows must have the enum labels of the snapshot, even if those have been renamed since.
	p = &statement.Plan{Prepared: new(*p.Prepared)}
	p.Fields = slices.Clone(p.Fields)
	for i := range p.Fields {
		p.Fields[i].Type.Def = t.Columns[i].Type.Def
	}
	rows, err := s.SendRows(ctx, p, params, options, w)
	if err != nil {
		return 0, err
	}
	return rows, s.checkStillStored(ctx, t, r.Range)
}

func (s *Session) checkStillStored(ctx context.Context, t *schema.Table, r backup.Range) error {
	if err := s.Tx.SyncCatalog(ctx); err != nil {
		return err
	}
	return s.Tx.BackupState().Snapshot.CheckStored(s.Engine.Cluster.View(), t, r)
}
