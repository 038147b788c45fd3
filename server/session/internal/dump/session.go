package dump

import (
	"context"
	"iter"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/protocol/copyio"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/sequence"
	"github.com/dejaq/fasti/server/session/foreignkey"
	"github.com/dejaq/fasti/server/session/internal/timescale"
	"github.com/dejaq/fasti/server/session/maintenance"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// RowSender sends the rows of a plan as the data of a COPY TO, and returns their number.
type RowSender func(ctx context.Context, p *statement.Plan, params []vector.Datum, options copyio.Options, w *pgwire.Writer) (int64, error)

// Session is the part of a session that serves backups, restores and dumps.
type Session struct {
	Runner
	Tx        Transaction
	Identity  Identity
	Plans     Plans
	Engine    *statement.Engine
	Vars      *settings.Variables
	Sequences *sequence.Session
	Task      *admission.Task
	Advisory  *txn.Advisory
	// Timescale is the same session, for adding restored jobs.
	Timescale timescale.Session
	// Indexes gets the indexes that a restore fails to complete.
	Indexes  *maintenance.LeftIndexes
	SendRows RowSender
	// AuditRestore gets the result of backup.Part.Changes.
	AuditRestore func(iter.Seq2[string, string])
	// restorePlan is the plan of fasti restore, which may take several transactions.
	restorePlan *backup.Restore
	// followed has the databases whose change feeds get the rows of the current part.
	followed map[schema.ObjectID]bool
	// protected is the last state in which ProtectLoaded has left nothing to do.
	protected loadedTable
}

// Runner is the part of statement.Runner that this package uses.
type Runner interface {
	CopyOptions(st *ast.Copy) (copyio.Options, error)
	CurrentDatabase() schema.ObjectID
	DetachedContext(limit time.Duration) (context.Context, context.CancelFunc)
	NewContext(ctx context.Context, params []vector.Datum) (*op.Context, error)
	NewContextWithoutPlan(ctx context.Context) (*op.Context, error)
	Notice(e *sqlerr.Error)
	PlanAtSnapshot(ctx context.Context, st *statement.Statement) (*statement.Plan, error)
	RunInternalPlan(ctx context.Context, p *statement.Plan, sql foreignkey.Statement, each func(*vector.Batch)) error
	Translate(err error) error
	ValuesNow() *value.Settings
	VisitDatabase(id schema.ObjectID) (leave func())
}

// Transaction is the part of statement.Transaction that this package uses.
type Transaction interface {
	AfterNextCatalogCommit(f func())
	BackupState() *statement.BackupState
	BeginRestore() *catalog.Tx
	BeginWrite(command string) error
	CurrentTxn() *txn.Txn
	HasChangedCatalog() bool
	HasSavepoints() bool
	IsReadOnly() bool
	KeepsSnapshot() bool
	LockEagerly()
	OpenDrafts(ctx context.Context) error
	QueryCount() int
	RefreshCatalog(ctx context.Context) error
	Status() statement.Status
	SyncCatalog(ctx context.Context) error
	Txn() *txn.Txn
	TxnAtSnapshot(ctx context.Context) (*txn.Txn, error)
	View() *catalog.View
}

// Identity is the part of statement.Identity that this package uses.
type Identity interface {
	Authority() (*statement.Authority, error)
	Authorize(plan *planner.Prepared) error
	SearchPath() []string
	UserName() string
}

// Plans is the part of statement.Plans that this package uses.
type Plans interface {
	Options(view *catalog.View, given []types.Type, values *value.Settings) planner.Options
}

// Names is the part of catalog.View that Handles uses.
type Names interface {
	Relation(namespace, name string) schema.ObjectID
	Object(kind schema.ObjectKind, namespace, name string) *schema.Object
}

// Handles reports whether a COPY names one of the relations that this package serves.
func Handles(st *ast.Copy, view Names) bool {
	return namesBackup(st) || restoresJobs(st) || namesFrozenRows(st, view)
}

// Copy runs a COPY for which Handles holds, and returns the number of its rows. It does not commit.
func (s *Session) Copy(ctx context.Context, st *ast.Copy, w *pgwire.Writer) (int64, error) {
	if namesBackup(st) {
		return s.backupStep(ctx, st, w)
	}
	options, err := s.CopyOptions(st)
	if err != nil {
		return 0, err
	}
	if restoresJobs(st) {
		return s.restoreJobs(ctx, st, options, w)
	}
	return s.copyFrozenRows(ctx, st, options, w)
}

// receiveRows asks the client for the data of a COPY into t, and returns its reader, which the caller closes.
func receiveRows(ctx context.Context, t *schema.Table, options copyio.Options, values *value.Settings, w *pgwire.Writer) (*copyio.Reader, error) {
	columns := make([]copyio.Column, len(t.Columns))
	for i, c := range t.Columns {
		columns[i] = copyio.Column{Name: c.Name, Type: c.Type}
	}
	// The reader comes first, because the client is not asked for data if the options are wrong.
	var in *pgwire.CopyIn
	reader, err := copyio.NewReader(func() ([]byte, error) { return in.Next() }, options, t.Name, columns, values)
	if err != nil {
		return nil, err
	}
	if in, err = w.CopyIn(ctx, len(columns), options.Binary()); err != nil {
		reader.Close()
		return nil, err
	}
	return reader, nil
}
