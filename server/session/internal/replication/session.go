package replication

import (
	"cmp"
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/protocol/pgoutput"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// Session is the part of a session that uses replication slots.
type Session struct {
	r       runner
	tx      transaction
	engine  *statement.Engine
	vars    *settings.Variables
	backend monitor.Identity
	// role is the one that has logged in.
	role schema.ObjectID
	// exporter holds the snapshot of the slot that the last command has created, or is nil.
	exporter *txn.Txn

	// mu orders the calls of SQL functions, which the workers of a statement may make concurrently.
	mu sync.Mutex
	// held has the temporary slots, and those from which the running statement has consumed changes.
	held map[string]*feed.Handle
	// consumed has an entry for each such call, until the statement ends or commits.
	consumed []consumption
}

// runner is the part of statement.Runner that this package uses.
type runner interface {
	DetachedContext(limit time.Duration) (context.Context, context.CancelFunc)
	Translate(err error) error
}

// transaction is the part of statement.Transaction that this package uses.
type transaction interface {
	CurrentTxn() *txn.Txn
	KeepsSnapshot() bool
	SetTransaction(ctx context.Context, st *ast.SetTransaction) error
	Status() statement.Status
	SyncCatalog(ctx context.Context) error
	Txn() *txn.Txn
	View() *catalog.View
}

// NewSession returns the Session of a Runner. The caller must close it.
func NewSession(r *statement.Runner, role schema.ObjectID) *Session {
	return &Session{r: r, tx: &r.Tx, engine: r.Engine, vars: r.Vars, backend: r.Backend.Identity, role: role, held: map[string]*feed.Handle{}}
}

// Close drops the temporary slots.
func (s *Session) Close() {
	s.EndExport()
	for _, h := range s.held {
		h.Release(s.engine.DB.Halted())
	}
}

// EndExport withdraws the snapshot of a new slot. As in PostgreSQL, that lasts until the client's next statement.
func (s *Session) EndExport() {
	if s.exporter != nil {
		_ = s.exporter.Rollback(s.engine.DB.Halted()) // it has written nothing
		s.exporter = nil
	}
}

// Run runs a command, and sends everything before its CommandComplete.
func (s *Session) Run(ctx context.Context, c *Command, w *pgwire.Writer) error {
	err := s.tx.SyncCatalog(ctx)
	role := s.engine.Catalog.Object(s.role)
	if err = cmp.Or(err, checkRole(role)); err != nil {
		return err
	}
	switch c.Tag {
	case "IDENTIFY_SYSTEM":
		err = s.identify(ctx, w)
	case "CREATE_REPLICATION_SLOT":
		err = s.createWithSnapshot(ctx, c, w)
	case "DROP_REPLICATION_SLOT":
		err = s.drop(ctx, c, role)
	default:
		err = s.withSlot(ctx, c, false, func(h *feed.Handle) error { return s.stream(ctx, c, h, w) })
	}
	return slotError(c.slot, err)
}

func (s *Session) identify(ctx context.Context, w *pgwire.Writer) error {
	now, err := s.engine.Feeds.Now(ctx)
	if err == nil {
		columns := textColumns("systemid", "timeline", "xlogpos", "dbname")
		columns[1].Type = types.Of(types.Int4)
		w.TextRow(columns, strconv.FormatInt(s.engine.System.SystemID(), 10), "1", value.FormatLSN(now), s.backend.Database)
	}
	return err
}

func textColumns(names ...string) (columns []pgwire.Column) {
	for _, name := range names {
		columns = append(columns, pgwire.Column{Name: name, Type: types.Of(types.Text)})
	}
	return columns
}

func (s *Session) createWithSnapshot(ctx context.Context, c *Command, w *pgwire.Writer) error {
	mode, err := snapshotModeOf(c.options)
	switch inBlock := s.tx.Status() == statement.Block; {
	case err != nil:
		return err
	case mode == "export" && inBlock:
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "CREATE_REPLICATION_SLOT ... (SNAPSHOT 'export') must not be called inside a transaction")
	case mode == "use" && (!inBlock || !s.tx.KeepsSnapshot()):
		return sqlerr.New(sqlerr.NoActiveSQLTransaction, "CREATE_REPLICATION_SLOT ... (SNAPSHOT 'use') must be called inside a REPEATABLE READ transaction")
	}
	// The stream may still update an expired row, if a transaction has extended it in time. Otherwise it deletes
	// the row. So the copy has to include such rows, and the snapshot judges expiry as of long ago.
	showsExpiredRows := time.UnixMicro(0)
	var snapshot string
	position, err := s.create(ctx, c, func(ctx context.Context) (schema.Timestamp, error) {
		s.exporter = s.engine.DB.Begin(txn.RepeatableRead)
		err := s.exporter.Statement(ctx)
		if err == nil {
			snapshot, err = s.engine.ExportSnapshot(s.exporter, showsExpiredRows)
		}
		if err == nil && mode == "use" {
			err = s.tx.SetTransaction(ctx, &ast.SetTransaction{Snapshot: &snapshot})
		}
		return s.exporter.Snapshot.ReadTS(), err
	})
	if err != nil || mode != "export" {
		s.EndExport()
		snapshot = ""
	}
	if err == nil {
		w.TextRow(textColumns("slot_name", "consistent_point", "snapshot_name", "output_plugin"), c.slot, value.FormatLSN(position), snapshot, c.plugin)
	}
	return err
}

// publications returns the named publications of the session's database, as they are committed. Any goroutine may call it.
func (s *Session) publications(names []string) (list []*schema.Object, err error) {
	view := s.engine.Catalog.View().In(s.backend.DatabaseID)
	for _, name := range names {
		o := view.Object(schema.PublicationObject, "", name)
		if o == nil {
			return nil, sqlerr.New(sqlerr.UndefinedObject, "publication \"%s\" does not exist", name)
		}
		list = append(list, o)
	}
	return list, nil
}

// openOutput checks the options for pgoutput. It returns their stream and the names of its publications.
func (s *Session) openOutput(options map[string]string, send pgoutput.Send) (*pgoutput.Stream, []string, error) {
	if s.vars.Values().ClientEncoding != nil {
		return nil, nil, sqlerr.NotSupported("logical replication with a client_encoding other than UTF8")
	}
	names, err := publicationsOf(options)
	if err != nil {
		return nil, nil, err
	}
	publications, err := s.publications(names)
	style := pgoutput.Style{Settings: &s.vars.Values().Format, UserType: func(oid uint32) (types.Type, bool) {
		return s.engine.Catalog.View().In(s.backend.DatabaseID).TypeByOID(oid)
	}}
	output := pgoutput.NewStream(s.backend.DatabaseID, publications, style, send)
	output.WantsMessages, _ = value.ParseBool(cmp.Or(options["messages"], "false")) // publicationsOf has checked it
	return output, names, err
}
