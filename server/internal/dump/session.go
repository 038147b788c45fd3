package dump

import (
	"context"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/backup"
	"github.com/dejaq/fasti/server/copyio"
	"github.com/dejaq/fasti/server/internal/maintenance"
	"github.com/dejaq/fasti/server/internal/statement"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/value"
)

// RowSender sends the rows of a plan as the data of a COPY TO, and returns their number.
type RowSender func(ctx context.Context, p *statement.Plan, params []vector.Datum, options copyio.Options, w *pgwire.Writer) (int64, error)

// Session is the part of a session that serves backups, restores and dumps.
type Session struct {
	*statement.Runner
	indexes  *maintenance.LeftIndexes
	sendRows RowSender
	// restorePlan is the plan of fasti restore, which may take several transactions.
	restorePlan *backup.Restore
}

// NewSession returns the Session of a Runner. indexes gets the indexes that a restore fails to complete.
func NewSession(r *statement.Runner, indexes *maintenance.LeftIndexes, sendRows RowSender) *Session {
	return &Session{Runner: r, indexes: indexes, sendRows: sendRows}
}

// Handles reports whether a COPY names one of the relations that this package serves.
func Handles(st *ast.Copy) bool {
	return namesBackup(st) || restoresJobs(st) || namesFrozenRows(st)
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
